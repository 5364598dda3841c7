package ratelimit

import (
	"context"
	"math"
	"slices"
	"sync"
	"time"
)

const (
	// sliceSeconds is how many seconds' worth of bytes a Slice has, and an idle limiter may save up.
	sliceSeconds = 0.1
	// timerMaxSeconds keeps a huge debt from overflowing a time.Duration.
	timerMaxSeconds = 3600
)

// Limiter shares a rate among concurrent callers. The zero value has no limit.
type Limiter struct {
	mu     sync.Mutex
	rate   float64   // bytes per second; 0: no limit
	debt   float64   // bytes granted ahead of the rate; negative after an idle time
	waited float64   // seconds spent waiting, summed over all turns
	at     time.Time // when debt and waited were last brought up to date
	queue  []*Turn
	timer  *time.Timer
}

// Turn is a place in a Limiter's queue, and then the right to move some bytes.
type Turn struct {
	limiter   *Limiter
	begun     chan struct{}
	bytes     int64
	divisible bool
	settled   bool
}

// SetRate sets the limit, which is at least 1. A new rate forgives the debt, so it
// applies at once, also to the turns that wait.
func (l *Limiter) SetRate(bytesPerSecond float64) {
	if bytesPerSecond < 1 || math.IsNaN(bytesPerSecond) {
		bytesPerSecond = 1
	}
	l.update(func() {
		if rate := min(bytesPerSecond, math.MaxInt64); rate != l.rate {
			l.rate, l.debt = rate, -rate*sliceSeconds
		}
	})
}

// WaitedSeconds returns how long all turns together have waited, up to now.
func (l *Limiter) WaitedSeconds() (seconds float64) {
	l.update(func() { seconds = l.waited })
	return seconds
}

// State returns the rate, which is 0 without a limit, and how many turns wait.
func (l *Limiter) State() (bytesPerSecond float64, waiting int) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.rate, len(l.queue)
}

// Take queues a turn for work that cannot be divided.
func (l *Limiter) Take(bytes int64) *Turn { return l.enqueue(bytes, false) }

// Slice returns a tenth of a second's worth of bytes. Turns of at most that size keep
// the flow smooth and the shares equal.
func (l *Limiter) Slice() int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.sliceLocked()
}

func (l *Limiter) sliceLocked() int64 {
	if l.rate == 0 {
		return math.MaxInt64
	}
	return int64(math.Ceil(l.rate * sliceSeconds))
}

// TakeSlice queues a turn for so many bytes, or for a Slice if that is less when the
// turn begins.
func (l *Limiter) TakeSlice(most int64) *Turn { return l.enqueue(most, true) }

func (l *Limiter) enqueue(bytes int64, divisible bool) *Turn {
	t := &Turn{limiter: l, begun: make(chan struct{}), bytes: bytes, divisible: divisible}
	l.update(func() { l.queue = append(l.queue, t) })
	return t
}

// update accounts for the time that has passed, applies a change, and begins the
// turns that are due.
func (l *Limiter) update(change func()) {
	l.mu.Lock()
	defer l.mu.Unlock()
	now := time.Now()
	passed := now.Sub(l.at).Seconds()
	l.at, l.debt, l.waited = now, max(l.debt-passed*l.rate, -l.rate*sliceSeconds), l.waited+passed*float64(len(l.queue))
	change()
	for len(l.queue) > 0 && (l.rate == 0 || l.debt <= 0) {
		t := l.queue[0]
		l.queue = slices.Delete(l.queue, 0, 1)
		if t.divisible {
			t.bytes = min(t.bytes, l.sliceLocked())
		}
		l.debt += float64(t.bytes)
		close(t.begun)
	}
	if l.timer != nil {
		l.timer.Stop()
	}
	if len(l.queue) > 0 {
		due := time.Duration(math.Ceil(min(l.debt/l.rate, timerMaxSeconds) * float64(time.Second)))
		l.timer = time.AfterFunc(due, func() { l.update(func() {}) })
	}
}

// Begun is closed when the turn begins.
func (t *Turn) Begun() <-chan struct{} { return t.begun }

// HasBegun reports whether the turn has begun.
func (t *Turn) HasBegun() bool {
	select {
	case <-t.begun:
		return true
	default:
		return false
	}
}

// Wait returns when the turn begins. If ctx ends first, it gives the turn up.
func (t *Turn) Wait(ctx context.Context) error {
	select {
	case <-t.begun:
	case <-ctx.Done():
	}
	err := ctx.Err()
	if err != nil {
		t.ChargeActual(0)
	}
	return err
}

// ChargeActual charges the bytes that were moved instead of those that the turn was taken
// for. A turn that still waits leaves the queue. Only the first call counts, and a turn
// that moved exactly its requested bytes needs no call.
func (t *Turn) ChargeActual(moved int64) {
	l := t.limiter
	l.update(func() {
		if t.settled {
			return
		}
		t.settled = true
		if t.HasBegun() {
			moved -= t.bytes
		}
		l.debt = max(l.debt+float64(moved), -l.rate*sliceSeconds)
		l.queue = slices.DeleteFunc(l.queue, func(q *Turn) bool { return q == t })
	})
}
