package classic

import (
	"time"

	"strandline/broker/group"
)

// Join handles a JoinGroup. The response waits until all members have joined. Errors:
// ErrMemberIDRequired, ErrInvalidSessionTimeout, ErrInconsistentProtocol, ErrGroupMaxSize,
// ErrUnknownMember, ErrFencedInstance, ErrRebalanceInProgress (a later join replaced this
// one), ErrCoordinatorNotAvailable (the group is dead).
func (g *Group) Join(now time.Time, req group.JoinRequest) group.Effects {
	ev := &eventEffects{now: now}
	req.Protocols = group.DistinctProtocols(req.Protocols)
	g.handleJoin(ev, req)
	if g.stored == nil && (len(g.members) > 0 || len(g.pending) > 0) {
		g.store(ev, group.Metadata{Generation: g.generation, StateTime: g.stateTime})
	}
	return ev.Effects
}

func (g *Group) handleJoin(ev *eventEffects, req group.JoinRequest) {
	switch {
	case req.SessionTimeout < g.cfg.MinSessionTimeout || req.SessionTimeout > g.cfg.MaxSessionTimeout:
		ev.refuseJoin(req.Token, req.MemberID, group.ErrInvalidSessionTimeout)
	case g.state == group.Dead:
		ev.refuseJoin(req.Token, req.MemberID, group.ErrCoordinatorNotAvailable)
	case !g.hasRoom(req.MemberID):
		g.removeMemberOverMaxSize(ev, req.MemberID)
		ev.refuseJoin(req.Token, "", group.ErrGroupMaxSize)
	case !g.acceptsProtocols(req.ProtocolType, req.Protocols):
		ev.refuseJoin(req.Token, req.MemberID, group.ErrInconsistentProtocol)
	case req.MemberID == "":
		g.joinWithoutMemberID(ev, req)
	case g.pending[req.MemberID] != nil && req.InstanceID == "":
		g.addNewMember(ev, req.MemberID, req)
	default:
		g.rejoin(ev, req)
	}
}

// hasRoom reports whether the member can join without exceeding group.max.size. During a rebalance, only members that
// have rejoined are counted, so if the limit was lowered the last to rejoin are rejected.
func (g *Group) hasRoom(memberID string) bool {
	m := g.byID[memberID]
	switch g.state {
	case group.PreparingRebalance:
		return (m != nil && m.join.waits) || g.joining < g.cfg.MaxSize
	case group.CompletingRebalance, group.Stable:
		return m != nil || len(g.members) < g.cfg.MaxSize
	default:
		return true
	}
}

// removeMemberOverMaxSize removes a member or pending member that exceeds group.max.size.
func (g *Group) removeMemberOverMaxSize(ev *eventEffects, memberID string) {
	if m := g.byID[memberID]; m != nil {
		g.remove(ev, m, group.GroupFull, "")
	} else if !g.removePendingMember(memberID) {
		return
	}
	g.maybeCompleteJoin(ev)
}

func (g *Group) removePendingMember(memberID string) bool {
	s := g.pending[memberID]
	if s == nil {
		return false
	}
	g.sessions.cancel(s)
	delete(g.pending, memberID)
	return true
}

// joinWithoutMemberID handles the join of a client without a member id.
func (g *Group) joinWithoutMemberID(ev *eventEffects, req group.JoinRequest) {
	id := req.NewMemberID
	if id == "" || g.byID[id] != nil || g.pending[id] != nil {
		ev.refuseJoin(req.Token, "", group.ErrInvalidRequest)
		return
	}
	switch old := g.static[req.InstanceID]; {
	case old != nil:
		g.replaceStaticMember(ev, old, req)
	case req.InstanceID == "" && req.RequireMemberID:
		s := &session{id: id, heapIndex: -1}
		g.pending[id] = s
		g.sessions.extend(s, ev.now.Add(req.SessionTimeout))
		ev.refuseJoin(req.Token, id, group.ErrMemberIDRequired)
	default:
		g.addNewMember(ev, id, req)
	}
}

func (g *Group) addNewMember(ev *eventEffects, id string, req group.JoinRequest) {
	m := &member{
		id:               id,
		instance:         req.InstanceID,
		client:           req.Client,
		rebalanceTimeout: req.RebalanceTimeout,
		sessionTimeout:   req.SessionTimeout,
		protocols:        req.Protocols,
		isNew:            true,
	}
	if g.state == group.PreparingRebalance && g.previous == group.Empty {
		g.newMember = true
	}
	g.add(m, req.ProtocolType)
	g.parkJoin(ev, m, req.Token)
	g.renewSession(ev.now, m, newMemberJoinTimeout)
	if g.canRebalance() {
		g.addCause(ev, m, group.MemberJoined, req.Reason)
	}
	g.rebalance(ev)
}

// rejoin handles the join of a client that has a member id.
func (g *Group) rejoin(ev *eventEffects, req group.JoinRequest) {
	m, err := g.validateMember(req.MemberID, req.InstanceID)
	if err != nil {
		ev.refuseJoin(req.Token, req.MemberID, err)
		return
	}
	switch {
	case g.state == group.PreparingRebalance:
		g.updateMember(ev, m, req)
		g.maybeCompleteJoin(ev)
	case g.changesTopics(m, req.Protocols):
		g.rebalanceForRejoin(ev, m, req, group.SubscriptionChanged)
	case !m.hasSameProtocols(req.Protocols):
		g.rebalanceForRejoin(ev, m, req, group.MemberRejoined)
	case g.state == group.Stable && g.leader == m.id:
		// The leader's join always rebalances: it may know of changes that no member's metadata shows.
		g.rebalanceForRejoin(ev, m, req, group.MemberRejoined)
	case g.state == group.Stable && g.hasUnassignedPartition():
		// Some clients' leaders watch only their own topics, and each member rejoins when one of its topics grows.
		g.rebalanceForRejoin(ev, m, req, group.PartitionUnassigned)
	default:
		// Nothing has changed, so repeat the response, which may have been lost.
		ev.reply(group.Reply{Token: req.Token, Join: g.joinResponse(m)})
	}
}

// rebalanceForRejoin starts a rebalance in which m has already joined.
func (g *Group) rebalanceForRejoin(ev *eventEffects, m *member, req group.JoinRequest, why group.RebalanceKind) {
	g.addCause(ev, m, why, req.Reason)
	g.updateMember(ev, m, req)
	g.prepareRebalance(ev)
}

// joinResponse builds m's JoinGroup response for the current generation.
func (g *Group) joinResponse(m *member) *group.JoinResponse {
	r := &group.JoinResponse{
		MemberID:     m.id,
		Generation:   g.generation,
		ProtocolType: g.protocolType,
		Protocol:     g.protocol,
		Leader:       g.leader,
	}
	if m.id == g.leader {
		for _, o := range g.members {
			r.Members = append(r.Members, group.JoinMember{
				MemberID:   o.id,
				InstanceID: o.instance,
				Metadata:   o.metadata(g.protocol),
			})
		}
	}
	return r
}
