package quorum

import (
	"sync"

	"github.com/hashicorp/raft"
)

// doublingsMax bounds the growth of the election timeout: 250 ms become 8 s.
const doublingsMax = 5

// patience doubles the election timeout with each term in which this server stands,
// until a leader is known. A candidate and each of its voters sync three times in a
// round. On slow disks, a fixed timeout would end every round before the votes arrive.
type patience struct {
	sync.Mutex // also orders the changes of Raft's configuration
	term       uint64
	doublings  int
}

// stands notes that this server asks for votes in a term.
func (q *Quorum) stands(term uint64) {
	<-q.transport.started
	q.patience.Lock()
	defer q.patience.Unlock()
	if term > q.patience.term && q.raft.State() == raft.Candidate {
		q.patience.term = term
		q.waitLongerLocked(min(q.patience.doublings+1, doublingsMax))
	}
}

// settled notes that a leader is known.
func (q *Quorum) settled() {
	q.patience.Lock()
	defer q.patience.Unlock()
	if q.patience.doublings > 0 {
		q.waitLongerLocked(0)
	}
}

func (q *Quorum) waitLongerLocked(doublings int) {
	q.patience.doublings = doublings
	c := q.raft.ReloadableConfig()
	c.ElectionTimeout = (q.cfg.Timers.Election + loneExtra) << doublings
	_ = q.raft.ReloadConfig(c) // valid, since it is no less than at the start
}
