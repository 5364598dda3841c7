package classic

import (
	"time"

	"strandline/broker/group"
)

// Sync gives a member its assignment. The answer waits until the leader has assigned; the
// leader's sync makes the generation durable. Errors: ErrUnknownMember, ErrFencedInstance,
// ErrIllegalGeneration, ErrInconsistentProtocol, ErrRebalanceInProgress,
// ErrCoordinatorNotAvailable.
func (g *Group) Sync(now time.Time, req group.SyncRequest) group.Effects {
	ev := &eventEffects{now: now}
	m, err := g.checkSync(req)
	if err != nil {
		ev.reply(group.Reply{Token: req.Token, Err: err})
		return ev.Effects
	}
	g.markSynced(m)
	if g.unsynced == 0 {
		g.syncDeadline = time.Time{}
	}
	if g.state == group.Stable {
		ev.reply(group.Reply{Token: req.Token, Sync: g.syncResponse(m)})
		return ev.Effects
	}
	g.answerSync(ev, m, group.Reply{Err: group.ErrRebalanceInProgress})
	m.sync = waitingRequest{token: req.Token, waits: true}
	if m.id == g.leader {
		g.assign(ev, req.Assignments)
	}
	return ev.Effects
}

func (g *Group) checkSync(req group.SyncRequest) (*member, error) {
	if g.state == group.Dead {
		return nil, group.ErrCoordinatorNotAvailable
	}
	m, err := g.validateMember(req.MemberID, req.InstanceID)
	switch {
	case err != nil:
		return nil, err
	case req.Generation != g.generation:
		return nil, group.ErrIllegalGeneration
	case bothSetAndDiffer(req.ProtocolType, g.protocolType), bothSetAndDiffer(req.Protocol, g.protocol):
		return nil, group.ErrInconsistentProtocol
	case g.state == group.PreparingRebalance:
		return nil, group.ErrRebalanceInProgress
	}
	return m, nil
}

func bothSetAndDiffer(a, b string) bool { return a != "" && b != "" && a != b }

// assign stores the leader's assignments and completes the rebalance.
func (g *Group) assign(ev *eventEffects, assignments []group.Assignment) {
	for _, m := range g.members {
		m.assignment = nil
	}
	for _, a := range assignments {
		if m := g.byID[a.MemberID]; m != nil {
			m.assignment = a.Assignment
		}
	}
	g.transition(ev.now, group.Stable)
	g.persist(ev)
	for _, m := range g.members {
		g.answerSyncAndRenewSession(ev, m, group.Reply{Sync: g.syncResponse(m)})
	}
}

func (g *Group) syncResponse(m *member) *group.SyncResponse {
	return &group.SyncResponse{ProtocolType: g.protocolType, Protocol: g.protocol, Assignment: m.assignment}
}

// Heartbeat renews a member's session. Errors: ErrRebalanceInProgress (join again),
// ErrUnknownMember, ErrFencedInstance, ErrIllegalGeneration, ErrCoordinatorNotAvailable.
func (g *Group) Heartbeat(now time.Time, req group.HeartbeatRequest) group.Effects {
	ev := &eventEffects{now: now}
	err := g.heartbeat(ev, req)
	ev.reply(group.Reply{Token: req.Token, Err: err})
	return ev.Effects
}

func (g *Group) heartbeat(ev *eventEffects, req group.HeartbeatRequest) error {
	if g.state == group.Dead {
		return group.ErrCoordinatorNotAvailable
	}
	m, err := g.validateMember(req.MemberID, req.InstanceID)
	switch {
	case err != nil:
		return err
	case req.Generation != g.generation:
		return group.ErrIllegalGeneration
	}
	g.renewSession(ev.now, m, m.sessionTimeout)
	g.rebalanceIfWatchFindsPartition(ev)
	if g.state == group.PreparingRebalance {
		return group.ErrRebalanceInProgress
	}
	return nil
}

// Leave removes the listed members and triggers a single rebalance. The request can fail with
// ErrCoordinatorNotAvailable, and each member with ErrUnknownMember or ErrFencedInstance.
func (g *Group) Leave(now time.Time, req group.LeaveRequest) group.Effects {
	ev := &eventEffects{now: now}
	if g.state == group.Dead {
		ev.reply(group.Reply{Token: req.Token, Err: group.ErrCoordinatorNotAvailable})
		return ev.Effects
	}
	response := &group.LeaveResponse{}
	left := false
	for _, l := range req.Members {
		m, err := g.leave(ev, l)
		response.Members = append(response.Members, group.LeaveResult{
			MemberID:   l.MemberID,
			InstanceID: l.InstanceID,
			Err:        err,
		})
		left = left || m != nil
	}
	if left {
		g.rebalance(ev)
	} else {
		g.maybeCompleteJoin(ev)
	}
	ev.reply(group.Reply{Token: req.Token, Leave: response})
	return ev.Effects
}

// leave returns the member that left, or nil for a client that had not finished
// joining.
func (g *Group) leave(ev *eventEffects, l group.LeavingMember) (*member, error) {
	m := g.static[l.InstanceID]
	switch {
	case l.MemberID == "" && m == nil:
		return nil, group.ErrUnknownMember
	case l.MemberID == "":
	case g.removePendingMember(l.MemberID):
		return nil, nil
	default:
		var err error
		if m, err = g.validateMember(l.MemberID, l.InstanceID); err != nil {
			return nil, err
		}
	}
	g.remove(ev, m, l.Kind(), l.Reason)
	return m, nil
}
