package classic

import (
	"slices"
	"time"

	"strandline/broker/group"
)

// canRebalance reports whether the group's state allows a rebalance to begin.
func (g *Group) canRebalance() bool {
	return g.state == group.Stable || g.state == group.CompletingRebalance || g.state == group.Empty
}

// addCause reports that m causes a rebalance, or departs during one. It must be called before the state changes.
func (g *Group) addCause(ev *eventEffects, m *member, kind group.RebalanceKind, clientReason string) {
	ev.Causes = append(ev.Causes, group.RebalanceCause{
		Kind:         kind,
		MemberID:     m.id,
		Client:       m.client,
		ClientReason: clientReason,
		Ongoing:      !g.canRebalance(),
	})
}

// rebalance starts a rebalance, or continues the running one.
func (g *Group) rebalance(ev *eventEffects) {
	if g.canRebalance() {
		g.prepareRebalance(ev)
	} else {
		g.maybeCompleteJoin(ev)
	}
}

// prepareRebalance enters PreparingRebalance, in which all members must rejoin.
func (g *Group) prepareRebalance(ev *eventEffects) {
	if g.state == group.CompletingRebalance {
		for _, m := range g.members {
			m.assignment = nil
			g.answerSyncAndRenewSession(ev, m, group.Reply{Err: group.ErrRebalanceInProgress})
		}
	}
	g.clearPendingSyncs()
	g.watch = partitionWatch{}
	first := g.state == group.Empty
	g.transition(ev.now, group.PreparingRebalance)
	switch {
	case first:
		delay := g.cfg.InitialRebalanceDelay
		g.join = joinTimer{
			at:        ev.now.Add(delay),
			initial:   true,
			delay:     delay,
			remaining: max(g.rebalanceTimeout()-delay, 0),
		}
	case g.allJoined():
		g.completeJoin(ev)
	default:
		g.join = joinTimer{at: ev.now.Add(g.rebalanceTimeout())}
	}
}

// rebalanceTimeout returns the longest rebalance timeout of the members.
func (g *Group) rebalanceTimeout() time.Duration {
	longest := time.Duration(0)
	for _, m := range g.members {
		longest = max(longest, m.rebalanceTimeout)
	}
	return longest
}

func (g *Group) allJoined() bool { return g.joining == len(g.members) && len(g.pending) == 0 }

// maybeCompleteJoin ends the join phase once all members have joined. The first
// rebalance of an empty group always waits for its timer.
func (g *Group) maybeCompleteJoin(ev *eventEffects) {
	if g.state == group.PreparingRebalance && g.previous != group.Empty && g.allJoined() {
		g.completeJoin(ev)
	}
}

// afterMemberRemoved starts a rebalance, or continues the running one without the removed member.
func (g *Group) afterMemberRemoved(ev *eventEffects) {
	if g.state == group.Stable || g.state == group.CompletingRebalance {
		g.prepareRebalance(ev)
	} else {
		g.maybeCompleteJoinAfterRemoval(ev)
	}
}

// maybeCompleteJoinAfterRemoval ends the join phase if all remaining members have joined, even during
// the initial delay.
func (g *Group) maybeCompleteJoinAfterRemoval(ev *eventEffects) {
	if g.state == group.PreparingRebalance && g.allJoined() {
		g.completeJoin(ev)
	}
}

// onJoinTimeout ends the join phase, or extends the initial rebalance delay while new
// members still arrive.
func (g *Group) onJoinTimeout(ev *eventEffects) {
	if g.join.initial && g.newMember && g.join.remaining > 0 {
		g.newMember = false
		delay := min(g.cfg.InitialRebalanceDelay, g.join.remaining)
		g.join = joinTimer{
			at:        ev.now.Add(delay),
			initial:   true,
			delay:     delay,
			remaining: max(g.join.remaining-g.join.delay, 0),
		}
		return
	}
	g.completeJoin(ev)
}

// completeJoin begins the next generation. Dynamic members that have not rejoined are removed.
// Static ones stay until their sync deadline.
func (g *Group) completeJoin(ev *eventEffects) {
	g.join, g.newMember = joinTimer{}, false
	for _, m := range slices.Clone(g.members) {
		if !m.join.waits && m.instance == "" {
			g.remove(ev, m, group.JoinTimedOut, "")
		}
	}
	if !g.electLeader() && len(g.members) > 0 {
		g.join = joinTimer{at: ev.now.Add(max(g.rebalanceTimeout(), minJoinRetryInterval))}
		return
	}
	g.generation++
	g.clearPendingSyncs()
	g.protocol = g.selectProtocol()
	if len(g.members) == 0 {
		g.transition(ev.now, group.Empty)
		g.updateSubscribedTopics()
		g.persist(ev)
		return
	}
	g.transition(ev.now, group.CompletingRebalance)
	g.updateSubscribedTopics()
	g.notePartitionCounts()
	g.storeStaticMemberIDs(ev)
	for _, m := range g.members {
		g.answerJoin(ev, m, group.Reply{Join: g.joinResponse(m)})
		g.renewSession(ev.now, m, m.sessionTimeout)
		m.isNew, m.unsynced = false, true
		g.unsynced++
	}
	g.syncDeadline = ev.now.Add(g.rebalanceTimeout())
}

// electLeader picks a leader among the members that have rejoined, preferring the current leader.
func (g *Group) electLeader() bool {
	if leader := g.byID[g.leader]; leader == nil || leader.join.waits {
		return leader != nil
	}
	i := slices.IndexFunc(g.members, func(m *member) bool { return m.join.waits })
	if i >= 0 {
		g.leader = g.members[i].id
	}
	return i >= 0
}

// clearPendingSyncs stops waiting for any member's SyncGroup.
func (g *Group) clearPendingSyncs() {
	g.syncDeadline = time.Time{}
	for _, m := range g.members {
		g.markSynced(m)
	}
}

// onSyncTimeout drops the members that have not synced.
func (g *Group) onSyncTimeout(ev *eventEffects) {
	g.syncDeadline = time.Time{}
	if g.unsynced == 0 || (g.state != group.CompletingRebalance && g.state != group.Stable) {
		return
	}
	for _, m := range slices.Clone(g.members) {
		if m.unsynced {
			g.remove(ev, m, group.SyncTimedOut, "")
		}
	}
	g.prepareRebalance(ev)
}

// answerSyncAndRenewSession answers a waiting sync and restarts the member's session, whose
// timeout may have passed during the wait.
func (g *Group) answerSyncAndRenewSession(ev *eventEffects, m *member, r group.Reply) {
	if g.answerSync(ev, m, r) {
		g.renewSession(ev.now, m, m.sessionTimeout)
	}
}

// updateSubscribedTopics records the members' subscriptions, if they can be decoded.
func (g *Group) updateSubscribedTopics() {
	g.topics, g.topicsKnown = nil, false
	if g.protocolType != group.ConsumerProtocol || (g.protocol == "" && len(g.members) > 0) {
		return
	}
	topics := map[string]struct{}{}
	for _, m := range g.members {
		names, err := group.SubscribedTopics(m.metadata(g.protocol))
		if err != nil {
			return
		}
		for _, name := range names {
			topics[name] = struct{}{}
		}
	}
	g.topics, g.topicsKnown = topics, true
}

// persist adds the group's metadata record to the event.
func (g *Group) persist(ev *eventEffects) { g.store(ev, g.snapshot()) }

// store adds a metadata record to the event.
func (g *Group) store(ev *eventEffects, m group.Metadata) {
	ev.record(group.MetadataRecord(g.id, m))
	g.stored = &m
}
