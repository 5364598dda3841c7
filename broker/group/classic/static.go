package classic

import (
	"slices"

	"strandline/broker/group"
)

// replaceStaticMember gives a static member's place to a new process with the same instance
// id, and fences the old process. The new process inherits the assignment without a rebalance (KIP-345) if the group
// is Stable, its protocol and the member's topics stay the same, and every partition is assigned.
func (g *Group) replaceStaticMember(ev *eventEffects, m *member, req group.JoinRequest) {
	oldID, leader := m.id, g.leader
	changesTopics := g.changesTopics(m, req.Protocols)
	g.answerJoin(ev, m, group.Reply{Err: group.ErrFencedInstance, Join: &group.JoinResponse{MemberID: oldID}})
	g.answerSync(ev, m, group.Reply{Err: group.ErrFencedInstance})
	g.sessions.cancel(m.session)
	delete(g.byID, oldID)
	m.id = req.NewMemberID
	m.client = req.Client
	m.isNew = false
	m.session = nil
	g.byID[m.id] = m
	if leader == oldID {
		g.leader = m.id
	}
	g.updateMember(ev, m, req)
	g.renewSession(ev.now, m, m.sessionTimeout)

	switch {
	case g.state == group.PreparingRebalance:
		g.maybeCompleteJoin(ev)
	case changesTopics:
		g.addCause(ev, m, group.SubscriptionChanged, req.Reason)
		g.prepareRebalance(ev)
	case g.state != group.Stable || g.selectProtocol() != g.protocol:
		// An assignment that the leader is computing would use the old member id.
		g.addCause(ev, m, group.MemberReplaced, req.Reason)
		g.prepareRebalance(ev)
	case g.hasUnassignedPartition():
		g.addCause(ev, m, group.PartitionUnassigned, req.Reason)
		g.prepareRebalance(ev)
	default:
		g.watch.on = g.watch.on || m.id == g.leader
		g.updateSubscribedTopics()
		g.persist(ev)
		g.answerJoin(ev, m, group.Reply{Join: g.staticReplacementJoinResponse(m, leader, req.CanSkipAssignment)})
	}
}

// storeStaticMemberIDs updates the member ids in the group's record, if static members were replaced during a
// rebalance. It is called before they learn their ids. A coordinator that loads the old ids would fence them, which is
// fatal to a client. The record keeps the subscriptions that its assignment was computed for.
func (g *Group) storeStaticMemberIDs(ev *eventEffects) {
	if g.stored == nil {
		return
	}
	next := *g.stored
	next.Members = slices.Clone(next.Members)
	changed := false
	for i, old := range next.Members {
		m := g.static[old.InstanceID]
		if m == nil || m.id == old.MemberID {
			continue
		}
		next.Members[i].MemberID = m.id
		if next.Leader == old.MemberID {
			next.Leader = m.id
		}
		changed = true
	}
	if changed {
		g.store(ev, next)
	}
}

// staticReplacementJoinResponse builds the JoinGroup response for a process that replaces a static member. If that
// member is the leader, it must not compute a new assignment: newer clients get SkipAssignment (KIP-814), and older
// clients are told that another member is the leader.
func (g *Group) staticReplacementJoinResponse(
	m *member, leaderBefore string, canSkipAssignment bool,
) *group.JoinResponse {
	r := g.joinResponse(m)
	if canSkipAssignment {
		r.SkipAssignment = m.id == g.leader
	} else {
		r.Leader, r.Members = leaderBefore, nil
	}
	return r
}
