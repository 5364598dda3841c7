package node

import (
	"cmp"
	"context"
	"slices"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

const (
	// quorumViewTimeout bounds the wait for the voters' quorum views before an early election.
	quorumViewTimeout = 100 * time.Millisecond
	// successorSearchTimeout bounds the search for a successor before a planned hand-over.
	successorSearchTimeout = 500 * time.Millisecond
	// leaderlessTimeout is how long a stopping node waits for an election.
	leaderlessTimeout = 1500 * time.Millisecond
)

// voterServers returns the voters' server ids by node.
func (n *Node) voterServers() map[cluster.BrokerID]string {
	voters := map[cluster.BrokerID]string{}
	servers, _ := n.quorum.Servers()
	for _, s := range servers {
		if s.Voter {
			voters[nodeIDFromServerID(s.ID)] = s.ID
		}
	}
	return voters
}

func longestLogFirst(a, b quorumView) int {
	return cmp.Or(cmp.Compare(b.LastIndex, a.LastIndex), cmp.Compare(a.Node, b.Node))
}

// triggerEarlyElection replaces a leader whose process has ended, ahead of Raft's timers.
func (n *Node) triggerEarlyElection(ctx context.Context, dead cluster.BrokerID) {
	voters := n.voterServers()
	for ctx.Err() == nil && voters[n.id] != "" {
		if own := n.localQuorumView(n.id); own.Leader != dead || !own.LeaderLost {
			return
		}
		asking, cancel := context.WithTimeout(ctx, quorumViewTimeout)
		others := n.collectQuorumViews(asking, quorumViewQuery{}, func(id cluster.BrokerID) bool {
			return id != dead && voters[id] != ""
		})
		cancel()
		if id, ok := chooseElectionCandidate(n.localQuorumView(n.id), others, len(voters)); ok {
			err := n.quorum.TriggerElectionOn(voters[id])
			n.log.Debug("called an early election", "dead", dead, "candidate", id, "err", err)
			return
		}
		chans.Sleep(ctx, livenessProbeInterval)
	}
}

// chooseElectionCandidate returns the voter that this node should ask to start an election, if any. A majority must
// have lost contact with the same leader, so that one broken link cannot depose it. The candidate is the voter with the
// longest log. Only the voter with the second longest log nominates it, so that the vote does not split.
func chooseElectionCandidate(own quorumView, others []quorumView, voters int) (cluster.BrokerID, bool) {
	leaderless := slices.DeleteFunc(append(slices.Clone(others), own), func(o quorumView) bool {
		return !o.LeaderLost || o.Leader != own.Leader || o.Term != own.Term
	})
	slices.SortFunc(leaderless, longestLogFirst)
	if len(leaderless) <= max(voters/2, 1) || leaderless[1].Node != own.Node {
		return cluster.NoBroker, false
	}
	return leaderless[0].Node, true
}

// HandOver transfers the controller role to another voter, if this node is the controller. It also marks this node as
// retiring, so that other nodes will not transfer the role to it. Only the first call has an effect.
func (n *Node) HandOver(ctx context.Context) {
	if leader, _ := n.Controller(); n.retiring.Swap(true) || leader != n.id || n.live.ctx.Err() != nil {
		return
	}
	voters := n.voterServers()
	asking, cancel := context.WithTimeout(ctx, successorSearchTimeout)
	defer cancel()
	able := slices.DeleteFunc(n.collectQuorumViews(asking, quorumViewQuery{}, func(id cluster.BrokerID) bool {
		return voters[id] != ""
	}),
		func(o quorumView) bool { return o.Retiring || o.Condition == cluster.Unhealthy })
	if len(able) == 0 {
		return
	}
	successor := slices.MinFunc(able, longestLogFirst).Node
	settling, cancel := context.WithTimeout(ctx, successorSearchTimeout)
	defer cancel()
	// Let the changes in flight commit before the role moves. The transfer could fail them with ErrOutcomeUnknown, which
	// Submit repeats only for idempotent requests. A paused request is safe to send to the successor.
	resume, settled := n.pauseRequests(settling)
	defer resume()
	if !settled {
		return
	}
	if err := n.quorum.HandOver(voters[successor]); err != nil {
		n.log.Info("the controller's role was not handed over; the voters will elect a successor", "err", err)
		return
	}
	n.awaitNewController(settling, n.id) // the successor may need this node's vote
}

// pauseRequests makes new requests wait for the next controller, until resume is called. It waits for the requests in
// flight, and reports whether they were committed before ctx ended.
func (n *Node) pauseRequests(ctx context.Context) (resume func(), settled bool) {
	n.loop.handingOver.Add(1)
	term := n.quorum.Term()
	barrier := n.loop.barriers.request(0)
	return func() { n.loop.handingOver.Add(-1) }, n.loop.confirmLeadership(ctx, barrier, term, n.failed)
}

// StopForwarding fails the requests that wait for another node, now and from now on. A stopping
// node calls it so that a missing quorum cannot delay its shutdown.
func (n *Node) StopForwarding() { n.stopForwardingOnce.Do(func() { close(n.forwardingStopped) }) }

// AwaitQuorumLoss blocks until the quorum appears unable to elect a controller, or ctx ends.
func (n *Node) AwaitQuorumLoss(ctx context.Context) {
	var timeout <-chan time.Time
	for {
		died := n.live.deaths.next()
		leader, changed := n.Controller()
		switch {
		case n.majorityImpossible(): // Raft names a dead leader until its timers expire
			return
		case leader != cluster.NoBroker:
			timeout = nil
		case timeout == nil:
			timeout = time.After(leaderlessTimeout)
		}
		select {
		case <-died:
		case <-changed:
		case <-timeout:
			return
		case <-n.failed:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) majorityImpossible() bool {
	voters, down := n.voterServers(), 0
	for id := range voters {
		if n.live.evidenceFor(id).down() {
			down++
		}
	}
	return 2*down >= len(voters)
}
