package node

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/moves"
	"strandline/metadata/request"
)

// ballot groups the Raft members for moving votes off drained nodes. Its methods are pure.
type ballot struct {
	leaving roster // drained voters
	staying roster // voters that are not drained
	heirs   roster // observers that can take a vote; those that an operator has demoted come last
}

func (r roster) ballot(drained []cluster.BrokerID) (b ballot) {
	var demoted roster
	for _, s := range r {
		switch leaves := slices.Contains(drained, s.node); {
		case s.voter && leaves:
			b.leaving = append(b.leaving, s)
		case s.voter:
			b.staying = append(b.staying, s)
		case leaves || s.former || !s.able || !s.current || slices.Contains(r.voterIDs(), s.node):
		case s.demoted:
			demoted = append(demoted, s)
		default:
			b.heirs = append(b.heirs, s)
		}
	}
	b.heirs = append(b.heirs, demoted...)
	return b
}

// votersAfter returns the number of voters after a drain, and false if too few nodes can
// vote. An even number from four on may fall by one: it survives as many failures then.
func (b ballot) votersAfter(now int) (int, bool) {
	able := len(b.staying) + len(b.heirs)
	if able == now-1 && now >= 4 && now%2 == 0 {
		return able, true
	}
	return now, able >= now
}

const noHeir = "No other node can take the vote of node %d. Start a node that has the controller role; it joins as an observer."

// drain refuses to drain a voter that no observer can replace, and submits any other drain
// to the controller. The caller holds the membership lock.
func (n *Node) drain(ctx context.Context, req request.Drain) error {
	img, r := n.Image(), n.roster()
	m := img.Movement()
	req.Voters = 0
	if voters := r.voterIDs(); !req.Cancel && !m.IsDrained(req.Broker) && slices.Contains(voters, req.Broker) {
		now := len(voters)
		if len(r.ballot(m.Drained).leaving) > 0 { // an earlier drain has not transferred its vote yet
			now = int(m.Voters)
		}
		after, ok := r.ballot(append(slices.Clone(m.Drained), req.Broker)).votersAfter(now)
		if !ok {
			why := fmt.Sprintf("Broker %d cannot be drained.", req.Broker)
			if err := moves.CheckRoom(img, req.Broker, nil); err != nil {
				why = err.Error()
			}
			return request.Refuse(request.ErrInvalidRequest, "%s "+noHeir, why, req.Broker)
		}
		req.Voters = int32(after)
	}
	_, err := n.loop.submit(ctx, req, n.gone)
	return err
}

// describeMoves answers DescribeMoves, and adds which drained nodes are still voters and why.
func (n *Node) describeMoves(ctx context.Context) (request.Result, error) {
	result, err := n.loop.submit(ctx, request.DescribeMoves{}, n.gone)
	status, ok := result.(request.MovesStatus)
	if !ok {
		return nil, err
	}
	m, r := n.Image().Movement(), n.roster()
	b := r.ballot(m.Drained)
	for i, d := range status.Drains {
		s, votes := b.leaving.find(func(s seat) bool { return s.node == d.Broker })
		status.Drains[i].Voter = votes
		wait := request.Wait{Cause: request.WaitVote, Broker: d.Broker}
		switch missing := int(m.Voters) - len(b.staying); {
		case !votes:
			continue
		case missing > len(b.heirs):
			wait.Message = fmt.Sprintf(noHeir, d.Broker)
		case missing <= 0 && !r.survives(s):
			wait.Message = fmt.Sprintf("Without node %d, too few voters would be running. Start or drain the stopped ones.", d.Broker)
		default:
			continue
		}
		status.Waits = append(status.Waits, wait)
	}
	return status, nil
}

// passVotes hands the votes of drained nodes over while this node is the controller.
func (n *Node) passVotes(ctx context.Context) {
	ticker := time.NewTicker(retryEvery)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		}
		if n.presiding() != nil || len(n.Image().Movement().Drained) == 0 {
			continue
		}
		if err := n.inTurn(ctx, n.passVote); err != nil && !errors.Is(err, errNotActive) && ctx.Err() == nil {
			n.warn("the vote of a drained node has not been handed over yet: " + err.Error())
		}
	}
}

// passVote promotes an observer and then demotes a drained voter. A running node keeps its vote until
// it has no replicas, so an early cancel changes no voter. The caller holds the membership lock.
func (n *Node) passVote(ctx context.Context) error {
	img, r := n.Image(), n.roster()
	b := r.ballot(img.Movement().Drained)
	s, due := b.leaving.find(func(s seat) bool { return !s.live })
	if !due {
		s, due = b.leaving.find(func(s seat) bool { return moves.Hosted(img, s.node) == 0 })
	}
	if !due {
		return nil
	}
	// Each drained voter is replaced before the next, so the quorum grows by one at most.
	if len(b.staying)+len(b.leaving) <= int(img.Movement().Voters) {
		if len(b.heirs) == 0 {
			return fmt.Errorf("no observer with the controller role can take the vote of node %d", s.node)
		}
		if err := n.promoteOnRequest(ctx, request.AddVoter{Node: b.heirs[0].node}); err != nil {
			return err
		}
	}
	return n.removeVoter(ctx, request.RemoveVoter{Node: s.node})
}
