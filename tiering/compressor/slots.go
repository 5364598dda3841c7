package compressor

import (
	"sync"
	"time"
)

const (
	// busyMax is how long all encoders may be in use without a break. After that they count as the bottleneck, and for
	// overloadPeriod an object is compressed only if one is free at once.
	busyMax        = time.Minute
	overloadPeriod = 5 * time.Minute
	// waitCheckInterval is how often a waiting object checks whether it may still wait.
	waitCheckInterval = 100 * time.Millisecond
)

// slots bounds the objects that are compressed at a time. Patient jobs take none, but use the free ones (see line).
type slots struct {
	taken chan struct{}

	mu              sync.Mutex
	lastFree        time.Time // when an object last got a slot without waiting
	overloadedUntil time.Time
}

// acquire waits for a slot, until proceed fails or the encoders are overloaded.
func (s *slots) acquire(proceed func() error) error {
	if s.takeFree() {
		return nil
	}
	ticker := time.NewTicker(waitCheckInterval)
	defer ticker.Stop()
	for !s.overloaded(time.Now()) {
		if err := proceed(); err != nil {
			return err
		}
		select {
		case s.taken <- struct{}{}:
			return nil
		case <-ticker.C:
		}
	}
	return errBacklog
}

func (s *slots) takeFree() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	select {
	case s.taken <- struct{}{}:
		s.lastFree = time.Now()
		return true
	default:
		return false
	}
}

func (s *slots) overloaded(now time.Time) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	if now.Sub(s.lastFree) >= busyMax {
		s.overloadedUntil = now.Add(overloadPeriod)
	}
	return now.Before(s.overloadedUntil)
}

func (s *slots) release() { <-s.taken }

func (s *slots) free() int { return cap(s.taken) - len(s.taken) }
