package quorum

import (
	"sync"
	"time"

	"github.com/hashicorp/raft"
)

// maxElectionTimeoutDoublings is how many times the election timeout may double, which takes the default of 500 ms to 8
// s.
const maxElectionTimeoutDoublings = 4

// electionBackoff doubles the election timeout for each term in which this server is a candidate, until a leader is
// known. An election round needs three fsyncs on the candidate and on each voter, so with slow disks a fixed timeout
// could expire before the votes arrive in every round.
type electionBackoff struct {
	sync.Mutex // also serialises calls to raft.ReloadConfig
	term       uint64
	doublings  int
}

// increaseElectionBackoff is called when this server requests votes. It doubles the election timeout, once per term.
func (q *Quorum) increaseElectionBackoff(term uint64) {
	<-q.transport.started
	q.backoff.Lock()
	defer q.backoff.Unlock()
	if term > q.backoff.term && q.raft.State() == raft.Candidate {
		q.backoff.term = term
		q.setElectionBackoffLocked(min(q.backoff.doublings+1, maxElectionTimeoutDoublings))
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

func (q *Quorum) setElectionBackoffLocked(doublings int) {
	q.backoff.doublings = doublings
	c := q.raft.ReloadableConfig()
	c.ElectionTimeout = max(q.electionTimeoutLocked(), c.HeartbeatTimeout)
	_ = q.raft.ReloadConfig(c) // cannot fail, since the timeout is no lower than at startup
}

func (q *Quorum) electionTimeoutLocked() time.Duration {
	return (q.cfg.Timers.Election + soleVoterTimeoutExtra) << q.backoff.doublings
}

// reloadableConfigLocked returns Raft's reloadable config, with timeouts for this server's election backoff.
func (q *Quorum) reloadableConfigLocked() raft.ReloadableConfig {
	c := q.raft.ReloadableConfig()
	c.HeartbeatTimeout = q.cfg.Timers.Heartbeat
	c.ElectionTimeout = max(q.electionTimeoutLocked(), c.HeartbeatTimeout)
	return c
}
