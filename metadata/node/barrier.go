package node

import (
	"sync"
	"sync/atomic"
	"time"

	"strandline/metadata/quorum"
)

// barrierBatcher commits empty Raft entries, one for all callers that wait together. An
// entry carries the commit index to the followers, and proves that this node leads.
//
// Raft's VerifyLeader proves less: it counts observers, and answers that were sent
// before the call.
type barrierBatcher struct {
	q      *quorum.Quorum
	wanted chan struct{} // capacity 1
	// slow counts the consecutive recent barriers that took at least slowAfter to commit.
	slow      atomic.Int32
	slowAfter time.Duration

	mu      sync.Mutex
	pending *barrier
}

// barrier is one empty Raft entry whose commit callers wait for.
type barrier struct {
	done chan struct{}
	term uint64 // Raft's term after the commit, 0 after a failure
}

// request returns a barrier that has not started yet.
func (b *barrierBatcher) request() *barrier {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending == nil {
		b.pending = &barrier{done: make(chan struct{})}
		b.wanted <- struct{}{} // empty while none is pending
	}
	return b.pending
}

func (b *barrierBatcher) run(stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-b.wanted:
		}
		b.mu.Lock()
		next := b.pending
		b.pending = nil
		b.mu.Unlock()
		began := time.Now()
		if b.q.Barrier() == nil {
			next.term = b.q.Term()
		}
		if b.slow.Add(1); time.Since(began) < b.slowAfter {
			b.slow.Store(0)
		}
		close(next.done)
	}
}
