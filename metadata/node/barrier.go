package node

import (
	"sync"
	"sync/atomic"
	"time"

	"strandline/metadata/quorum"
)

// Every barrier goes to every node, so one for each heartbeat would cost the square of the brokers. With more
// than promptHeartbeatBrokersMax brokers, a heartbeat waits up to heartbeatBarrierDelay for others to share its
// barrier.
const (
	promptHeartbeatBrokersMax = 10
	heartbeatBarrierDelay     = 100 * time.Millisecond
)

// barrierBatcher commits empty Raft entries (barriers), sharing one entry among concurrent callers. Committing a
// barrier proves that this node is still the leader, and sends the commit index to the followers.
//
// Raft's VerifyLeader is not a sufficient proof, because it counts responses from observers and responses that were
// sent before the call.
type barrierBatcher struct {
	q      *quorum.Quorum
	wanted chan struct{} // capacity 1
	// slow counts the consecutive recent barriers that took at least slowAfter to commit.
	slow      atomic.Int32
	slowAfter time.Duration
	committed atomic.Pointer[time.Time] // when a barrier last committed

	mu      sync.Mutex
	pending *raftBarrier
}

// raftBarrier is one empty Raft entry whose commit callers wait for.
type raftBarrier struct {
	start func() // has it proposed; further calls do nothing
	done  chan struct{}
	term  uint64 // Raft's term after the commit, 0 after a failure
}

// request returns a barrier that will be proposed after this call, and that waits at most delay for further callers.
func (b *barrierBatcher) request(delay time.Duration) *raftBarrier {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.pending == nil {
		// The send never blocks: only the pending barrier can have a signal in the channel.
		b.pending = &raftBarrier{done: make(chan struct{}), start: sync.OnceFunc(func() { b.wanted <- struct{}{} })}
	}
	if delay == 0 {
		b.pending.start()
	} else {
		time.AfterFunc(delay, b.pending.start)
	}
	return b.pending
}

// lastCommit returns when a barrier last committed, or the zero time.
func (b *barrierBatcher) lastCommit() time.Time {
	if at := b.committed.Load(); at != nil {
		return *at
	}
	return time.Time{}
}

func (b *barrierBatcher) run(stop <-chan struct{}) {
	for {
		select {
		case <-stop:
			return
		case <-b.wanted:
		}
		// Detach the barrier before proposing it, so that later callers get the next one. An entry that was proposed before
		// a call cannot prove that this node led at the time of the call.
		b.mu.Lock()
		next := b.pending
		b.pending = nil
		b.mu.Unlock()
		began := time.Now()
		if b.q.Barrier() == nil {
			next.term = b.q.Term()
			b.committed.Store(new(time.Now()))
		}
		b.slow.Add(1)
		if time.Since(began) < b.slowAfter {
			b.slow.Store(0)
		}
		close(next.done)
	}
}
