package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/request"
)

// lastMovesSpreadMax bounds a drained controller's wait for the brokers before it gives up its vote.
const lastMovesSpreadMax = 500 * time.Millisecond

// voterReplacementPlan classifies the Raft members in order to replace drained voters with observers. Its methods have
// no side effects.
type voterReplacementPlan struct {
	leaving      raftMembers // drained voters
	staying      raftMembers // voters that are not drained
	replacements raftMembers // observers that can take a vote; those that an operator has demoted come last
}

func (r raftMembers) planVoterReplacement(drained []cluster.BrokerID) (b voterReplacementPlan) {
	var demoted raftMembers
	for _, s := range r {
		switch leaves := slices.Contains(drained, s.node); {
		case s.voter && leaves:
			b.leaving = append(b.leaving, s)
		case s.voter:
			b.staying = append(b.staying, s)
		case leaves || s.obsolete || !s.hasControllerRole || !s.caughtUp || slices.Contains(r.voterIDs(), s.node):
		case s.demoted:
			demoted = append(demoted, s)
		default:
			b.replacements = append(b.replacements, s)
		}
	}
	b.replacements = append(b.replacements, demoted...)
	return b
}

// votersAfterDrain returns how many voters the quorum has after a drain, or false if too few nodes can vote. An even
// count of four or more may drop by one, because the quorum then still tolerates the same number of failures.
func (v voterReplacementPlan) votersAfterDrain(currentVoters int) (int, bool) {
	able := len(v.staying) + len(v.replacements)
	if able == currentVoters-1 && currentVoters >= 4 && currentVoters%2 == 0 {
		return able, true
	}
	return currentVoters, able >= currentVoters
}

const noReplacementVoterMessage = "No other node can take the vote of node %d. Start a node that has the controller role; it joins as an observer."

// drainedOfVote returns the drained nodes whose votes the controller hands over. It leaves out former brokers, whose
// machines stay as controllers.
func drainedOfVote(img *image.Image) []cluster.BrokerID {
	return slices.DeleteFunc(slices.Clone(img.Movement().Drained), img.IsFormerBroker)
}

// drain refuses to drain a voter that no observer can replace, and submits any other drain
// to the controller. The caller holds the membership lock.
func (n *Node) drain(ctx context.Context, req request.Drain) (err error) {
	img, r := n.Image(), n.raftMembers()
	former := img.IsFormerBroker(req.Broker)
	if req.KeepVote && !former {
		return request.Refuse(request.ErrInvalidRequest,
			"The roles of node %d have just changed. Check them in `strandline cluster status`.", req.Broker)
	}
	voter, votes := r.find(func(s raftMember) bool { return s.node == req.Broker && s.voter })
	req.Voters = 0
	if votes && !req.Cancel && !slices.Contains(drainedOfVote(img), req.Broker) {
		if req.Voters, err = r.votersAfter(req, img); err != nil {
			return err
		}
	}
	if _, err := n.loop.submit(ctx, req, n.failed); err != nil {
		return err
	}
	if !former || !votes || req.Cancel || req.KeepVote {
		return nil
	}
	// The metadata cannot say that this former broker's vote goes too, so hand it over now.
	return n.handOverVote(ctx, r.planVoterReplacement(append(drainedOfVote(img), req.Broker)), voter)
}

// votersAfter returns how many voters the quorum has after the drain of a voter, or a refusal.
func (r raftMembers) votersAfter(req request.Drain, img *image.Image) (int32, error) {
	drained, now := drainedOfVote(img), len(r.voterIDs())
	if len(r.planVoterReplacement(drained).leaving) > 0 { // an earlier drain has not transferred its vote yet
		now = int(img.Movement().Voters)
	}
	if req.KeepVote {
		return int32(now), nil
	}
	after, ok := r.planVoterReplacement(append(drained, req.Broker)).votersAfterDrain(now)
	if ok {
		return int32(after), nil
	}
	why := fmt.Sprintf("Broker %d cannot be drained.", req.Broker)
	if err := moves.CheckDrainCapacity(img, req.Broker, nil); err != nil {
		why = err.Error()
	}
	return 0, request.Refuse(request.ErrInvalidRequest, "%s "+noReplacementVoterMessage, why, req.Broker)
}

// describeMoves answers DescribeMoves, and adds which drained nodes are still voters and why.
func (n *Node) describeMoves(ctx context.Context) (request.Result, error) {
	result, err := n.loop.submit(ctx, request.DescribeMoves{}, n.failed)
	status, ok := result.(request.MovesStatus)
	if !ok {
		return nil, err
	}
	img, r := n.Image(), n.raftMembers()
	m, b := img.Movement(), r.planVoterReplacement(drainedOfVote(img))
	for i, d := range status.Drains {
		s, votes := b.leaving.find(func(s raftMember) bool { return s.node == d.Broker })
		status.Drains[i].Voter = votes
		wait := request.Wait{Cause: request.WaitVote, Broker: d.Broker}
		switch missing := int(m.Voters) - len(b.staying); {
		case !votes:
			continue
		case missing > len(b.replacements):
			wait.Message = fmt.Sprintf(noReplacementVoterMessage, d.Broker)
		case missing <= 0 && !r.hasMajorityWithout(s):
			wait.Message = fmt.Sprintf("Without node %d, too few voters would be running. Start or drain the stopped ones.",
				d.Broker)
		default:
			continue
		}
		status.Waits = append(status.Waits, wait)
	}
	return status, nil
}

// runDrainedVoterReplacement replaces drained voters with other nodes while this node is the controller.
func (n *Node) runDrainedVoterReplacement(ctx context.Context) {
	ticker := time.NewTicker(joinRetryInterval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if n.checkActiveController() != nil || len(n.Image().Movement().Drained) == 0 {
			continue
		}
		if err := n.withMembershipLock(ctx, n.replaceDrainedVoter); err != nil && !errors.Is(err, errNoActiveController) &&
			ctx.Err() == nil {
			n.warn("the vote of a drained node has not been handed over yet: " + err.Error())
		}
	}
}

// replaceDrainedVoter promotes an observer and then demotes a drained voter. A running node stays a voter until it has
// no replicas, so cancelling a drain before then leaves the voters unchanged. The caller must hold the membership lock.
func (n *Node) replaceDrainedVoter(ctx context.Context) error {
	img, r := n.Image(), n.raftMembers()
	b := r.planVoterReplacement(drainedOfVote(img))
	s, due := b.leaving.find(func(s raftMember) bool { return !s.live })
	if !due {
		s, due = b.leaving.find(func(s raftMember) bool { return moves.ReplicaCount(img, s.node) == 0 })
	}
	if !due {
		return nil
	}
	if s.node == n.id {
		// The cluster is about to lack a controller for an election. A broker that has missed the last move of a leader
		// would hold that partition's writes up for as long.
		spreading, cancel := context.WithTimeout(ctx, lastMovesSpreadMax)
		n.AwaitImagePropagation(spreading)
		cancel()
	}
	return n.handOverVote(ctx, b, s)
}

// handOverVote demotes s, one of b.leaving. It first promotes an observer, unless the quorum may shrink.
func (n *Node) handOverVote(ctx context.Context, b voterReplacementPlan, s raftMember) error {
	// Each drained voter is replaced before the next, so the quorum grows by one at most.
	if len(b.staying)+len(b.leaving) <= int(n.Image().Movement().Voters) {
		if len(b.replacements) == 0 {
			return fmt.Errorf("no observer with the controller role can take the vote of node %d", s.node)
		}
		if err := n.promoteToVoter(ctx, request.AddVoter{Node: b.replacements[0].node}); err != nil {
			return err
		}
	}
	return n.removeVoter(ctx, request.RemoveVoter{Node: s.node})
}
