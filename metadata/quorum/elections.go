package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// timeoutDoublingsMax bounds the growth of the election timeout: 300 ms become 10 s.
const timeoutDoublingsMax = 5

// electionBackoff doubles the election timeout with each term in which this server is a candidate,
// until a leader is known. A candidate and each of its voters sync three times in a round.
// On slow disks, a fixed timeout would end every round before the votes arrive.
type electionBackoff struct {
	sync.Mutex // also orders the changes of Raft's configuration
	term       uint64
	doublings  int
	leads      bool
}

// onCandidacy notes that this server asks for votes in a term.
func (q *Quorum) onCandidacy(term uint64) {
	<-q.transport.started
	q.backoff.Lock()
	defer q.backoff.Unlock()
	if term > q.backoff.term && q.raft.State() == raft.Candidate {
		q.backoff.term = term
		q.setElectionBackoffLocked(min(q.backoff.doublings+1, timeoutDoublingsMax))
	}
}

// resetElectionBackoff restores the election timeout once a leader is known.
func (q *Quorum) resetElectionBackoff() {
	q.backoff.Lock()
	defer q.backoff.Unlock()
	if q.backoff.doublings > 0 {
		q.setElectionBackoffLocked(0)
	}
}

// adjustHeartbeatRateForRole lowers the Raft heartbeat rate while this server is the leader, since heartbeats are the
// main cost of an idle cluster. Raft derives the rate from the leader's own heartbeat timeout. The
// followers' timeouts are unchanged, so they detect a lost leader just as quickly.
func (q *Quorum) adjustHeartbeatRateForRole(leads bool) {
	q.backoff.Lock()
	defer q.backoff.Unlock()
	q.backoff.leads = leads
	_ = q.raft.ReloadConfig(q.reloadableConfigLocked()) // cannot fail, since no timeout is below the leader lease
}

func (q *Quorum) setElectionBackoffLocked(doublings int) {
	q.backoff.doublings = doublings
	c := q.raft.ReloadableConfig()
	c.ElectionTimeout = max(q.electionTimeoutLocked(), c.HeartbeatTimeout)
	_ = q.raft.ReloadConfig(c) // cannot fail, since the timeout is no lower than at startup
}

func (q *Quorum) electionTimeoutLocked() time.Duration {
	return (q.cfg.Timers.Election + soleVoterTimeoutExtra) << q.backoff.doublings
}

// reloadableConfigLocked returns Raft's options with the current timeouts, without soleVoterTimeoutExtra.
func (q *Quorum) reloadableConfigLocked() raft.ReloadableConfig {
	c := q.raft.ReloadableConfig()
	if c.HeartbeatTimeout = q.cfg.Timers.Heartbeat; q.backoff.leads {
		c.HeartbeatTimeout += 2 * c.HeartbeatTimeout / 3
	}
	c.ElectionTimeout = max(q.electionTimeoutLocked(), c.HeartbeatTimeout)
	return c
}
