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
	// canvassMax bounds the wait for the voters' quorum views before an early election.
	canvassMax = 100 * time.Millisecond
	// successorSearchMax bounds the search for a successor before a planned hand-over.
	successorSearchMax = 500 * time.Millisecond
	// leaderlessMax is how long a stopping node waits for an election.
	leaderlessMax = 1500 * time.Millisecond
)

// voterServers returns the voters' server ids by node.
func (n *Node) voterServers() map[cluster.BrokerID]string {
	voters := map[cluster.BrokerID]string{}
	servers, _ := n.quorum.Servers()
	for _, s := range servers {
		if s.Voter {
			voters[serverNode(s.ID)] = s.ID
		}
	}
	return voters
}

func longestLogFirst(a, b outlook) int {
	return cmp.Or(cmp.Compare(b.LastIndex, a.LastIndex), cmp.Compare(a.Node, b.Node))
}

// hastenElection replaces a leader whose process has ended, ahead of Raft's timers.
func (n *Node) hastenElection(ctx context.Context, dead cluster.BrokerID) {
	voters := n.voterServers()
	for ctx.Err() == nil && voters[n.id] != "" {
		if own := n.outlook(n.id); own.Leader != dead || !own.LeaderLost {
			return
		}
		asking, cancel := context.WithTimeout(ctx, canvassMax)
		others := n.canvass(asking, outlookQuery{}, func(id cluster.BrokerID) bool { return id != dead && voters[id] != "" })
		cancel()
		if id, ok := nominee(n.outlook(n.id), others, len(voters)); ok {
			err := n.quorum.Nominate(voters[id])
			n.log.Debug("called an early election", "dead", dead, "candidate", id, "err", err)
			return
		}
		chans.Sleep(ctx, probeEvery)
	}
}

// nominee returns the voter that own's node should nominate, if any. A majority must have
// lost the same leader, so one broken link deposes no leader. The voter with the longest
// log is the candidate, and only the runner-up nominates it, so the vote does not split.
func nominee(own outlook, others []outlook, voters int) (cluster.BrokerID, bool) {
	bereft := slices.DeleteFunc(append(slices.Clone(others), own), func(o outlook) bool {
		return !o.LeaderLost || o.Leader != own.Leader || o.Term != own.Term
	})
	slices.SortFunc(bereft, longestLogFirst)
	if len(bereft) <= max(voters/2, 1) || bereft[1].Node != own.Node {
		return cluster.NoBroker, false
	}
	return bereft[0].Node, true
}

// HandOver passes the controller's role to another voter, if this node has it. Other
// nodes no longer pass the role to this one. Only the first call has an effect.
func (n *Node) HandOver(ctx context.Context) {
	if leader, _ := n.Controller(); n.retiring.Swap(true) || leader != n.id || n.live.ctx.Err() != nil {
		return
	}
	voters := n.voterServers()
	asking, cancel := context.WithTimeout(ctx, successorSearchMax)
	defer cancel()
	able := slices.DeleteFunc(n.canvass(asking, outlookQuery{}, func(id cluster.BrokerID) bool { return voters[id] != "" }),
		func(o outlook) bool { return o.Retiring || o.Condition == cluster.Unfit })
	if len(able) == 0 {
		return
	}
	successor := slices.MinFunc(able, longestLogFirst).Node
	// Requests in flight finish first. New ones wait for the successor.
	n.loop.yielding.Store(true)
	defer n.loop.yielding.Store(false)
	settling, cancel := context.WithTimeout(ctx, successorSearchMax)
	defer cancel()
	if !n.loop.confirm(settling, n.quorum.Term(), n.gone) {
		return
	}
	if err := n.quorum.HandOver(voters[successor]); err != nil {
		n.log.Info("the controller's role was not handed over; the voters will elect a successor", "err", err)
		return
	}
	n.awaitSuccessor(settling, n.id) // the successor may need this node's vote
}

// Detach fails the requests that wait for another node, now and from now on. A stopping
// node calls it so that a missing quorum cannot delay its shutdown.
func (n *Node) Detach() { n.detachOnce.Do(func() { close(n.detached) }) }

// AwaitQuorumLoss returns once a controller can no longer be expected, or ctx ends.
func (n *Node) AwaitQuorumLoss(ctx context.Context) {
	var patience <-chan time.Time
	for {
		died := n.live.deaths.next()
		leader, changed := n.Controller()
		switch {
		case leader != cluster.NoBroker:
			patience = nil
		case n.majorityImpossible():
			return
		case patience == nil:
			patience = time.After(leaderlessMax)
		}
		select {
		case <-died:
		case <-changed:
		case <-patience:
			return
		case <-n.gone:
			return
		case <-ctx.Done():
			return
		}
	}
}

func (n *Node) majorityImpossible() bool {
	voters, down := n.voterServers(), 0
	for id := range voters {
		if n.live.of(id).down() {
			down++
		}
	}
	return 2*down >= len(voters)
}
