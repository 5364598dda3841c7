package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// doublingsMax bounds the growth of the election timeout: 300 ms become 10 s.
const doublingsMax = 5

// patience doubles the election timeout with each term in which this server is a candidate,
// until a leader is known. A candidate and each of its voters sync three times in a round.
// On slow disks, a fixed timeout would end every round before the votes arrive.
type patience struct {
	sync.Mutex // also orders the changes of Raft's configuration
	term       uint64
	doublings  int
	leads      bool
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

// settled restores the election timeout once a leader is known.
func (q *Quorum) settled() {
	q.patience.Lock()
	defer q.patience.Unlock()
	if q.patience.doublings > 0 {
		q.waitLongerLocked(0)
	}
}

// setLeading lowers the rate of heartbeats while this server leads. They are most of what an
// idle cluster costs. Raft takes their pause from the leader's own heartbeat timeout, so
// the followers notice a lost leader no later.
func (q *Quorum) setLeading(leads bool) {
	q.patience.Lock()
	defer q.patience.Unlock()
	q.patience.leads = leads
	_ = q.raft.ReloadConfig(q.timedLocked()) // cannot fail, since no timeout is below the leader lease
}

func (q *Quorum) waitLongerLocked(doublings int) {
	q.patience.doublings = doublings
	c := q.raft.ReloadableConfig()
	c.ElectionTimeout = max(q.electionLocked(), c.HeartbeatTimeout)
	_ = q.raft.ReloadConfig(c) // cannot fail, since the timeout is no lower than at startup
}

func (q *Quorum) electionLocked() time.Duration {
	return (q.cfg.Timers.Election + loneExtra) << q.patience.doublings
}

// timedLocked returns Raft's options with the current timeouts, without soleVoterTimeoutExtra.
func (q *Quorum) timedLocked() raft.ReloadableConfig {
	c := q.raft.ReloadableConfig()
	if c.HeartbeatTimeout = q.cfg.Timers.Heartbeat; q.patience.leads {
		c.HeartbeatTimeout += 2 * c.HeartbeatTimeout / 3
	}
	c.ElectionTimeout = max(q.electionLocked(), c.HeartbeatTimeout)
	return c
}
