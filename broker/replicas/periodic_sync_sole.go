package replicas

import (
	"context"
	"sync"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// soleReplicas lists the leaders of a log directory that are alone in their ISR and have unsynced records, in the order
// of their first such append. Its methods may be called from several goroutines at once.
type soleReplicas struct {
	added chan struct{}

	mu      sync.Mutex
	waiting []cluster.TopicPartition
}

func (s *soleReplicas) add(tp cluster.TopicPartition) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.waiting = append(s.waiting, tp)
	chans.Signal(s.added)
}

// await returns true once a replica waits, and false if ctx ends first.
func (s *soleReplicas) await(ctx context.Context) bool {
	for s.empty() {
		select {
		case <-s.added:
		case <-ctx.Done():
			return false
		}
	}
	return ctx.Err() == nil
}

func (s *soleReplicas) empty() bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	return len(s.waiting) == 0
}

// take removes the first replica, which must exist.
func (s *soleReplicas) take() cluster.TopicPartition {
	s.mu.Lock()
	defer s.mu.Unlock()
	first := s.waiting[0]
	s.waiting = s.waiting[1:]
	return first
}

// syncSoleReplicas starts up to count syncs of sole replicas until the round ends, one at a time. Each starts as soon
// as its replica asks, but so long after the last that the syncs suffice for the whole round.
func (a *ageSyncer) syncSoleReplicas(ctx context.Context, count int) {
	spacing := ageSyncRound / time.Duration(max(count, 1))
	ctx, cancel := context.WithTimeout(ctx, ageSyncRound)
	defer cancel()
	for count > 0 && a.sole.await(ctx) && chans.Sleep(ctx, time.Until(a.nextSoleSync)) {
		if a.lastSole.running() {
			a.nextSoleSync = time.Now().Add(ageSyncSpacing)
			continue
		}
		r := a.hosted.lookup(a.sole.take())
		if r == nil || r.p == nil {
			continue
		}
		log := unsyncedLog{r.p, r.p.UnsyncedSince()}
		if r.p.FlushSoleReplica() {
			a.lastSole = log
			a.nextSoleSync = time.Now().Add(spacing)
			count--
		}
	}
	if !a.lastSole.running() {
		a.lastSole = unsyncedLog{} // or it would keep a removed replica in memory
	}
}
