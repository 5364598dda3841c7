package quorum

import (
	"errors"
	"time"

	"github.com/hashicorp/raft"
)

const (
	// heartbeatEnqueueTimeout is how long a heartbeat waits for Raft's main loop.
	heartbeatEnqueueTimeout = time.Second
	// leaderHintTTL is how long a leaderHint is valid. A leader repeats an unanswered heartbeat within that time.
	leaderHintTTL = requestTimeout + 2*time.Second
)

var errWaitingForDisk = errors.New("the server is waiting for its disk")

// leaderHint identifies a leader known only from a heartbeat whose term this server has not yet persisted. It lets a
// node with a hung disk still forward requests to the new leader.
type leaderHint struct {
	id   string
	term uint64
	at   time.Time
}

// SetHeartbeatHandler installs Raft's fast-path heartbeat handler, but routes heartbeats that need a
// disk write through Raft's main loop. On the fast path they would run concurrently with that loop,
// and could store their terms out of order after a disk hang.
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) {
	t.NetworkTransport.SetHeartbeatHandler(func(rpc raft.RPC) {
		select {
		case <-t.started:
		case <-t.q.stop:
			return
		}
		req, ok := rpc.Command.(*raft.AppendEntriesRequest)
		if term := t.q.raft.CurrentTerm(); ok &&
			(req.Term > term || (req.Term == term && t.q.raft.State() != raft.Follower)) {
			t.q.setLeaderHint(leaderHint{id: string(req.ID), term: req.Term, at: time.Now()})
			select {
			case t.incoming <- rpc:
			case <-time.After(heartbeatEnqueueTimeout):
				rpc.Respond(nil, errWaitingForDisk)
			case <-t.q.stop:
			}
			return
		}
		t.heartbeats.RLock()
		defer t.heartbeats.RUnlock()
		handle(rpc)
	})
}

// drainHeartbeats waits for the heartbeats being handled. Raft ignores those that come after
// its shutdown, but does not wait for earlier ones.
func (t *transport) drainHeartbeats() {
	t.heartbeats.Lock()
	defer t.heartbeats.Unlock()
	t.CloseStreams()
}

func (q *Quorum) setLeaderHint(h leaderHint) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if old := q.leaderHint.Load(); old == nil || h.term >= old.term {
		q.leaderHint.Store(&h)
		if old == nil || h.term > old.term {
			q.leaderChangedLocked()
		}
	}
}
