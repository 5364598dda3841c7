package classic

import (
	"time"

	"strandline/broker/group"
)

var _ group.OffsetRules = (*Group)(nil)

// Commit commits offsets, and renews the committing member's session.
func (g *Group) Commit(now time.Time, req group.CommitRequest) group.Effects {
	fx := group.CommitOffsets(now, g.cfg.Offsets, g.id, g, req)
	if m := g.byID[req.MemberID]; m != nil && !req.Transactional && len(fx.Replies) > 0 && fx.Replies[0].Err == nil {
		g.renewSession(now, m, m.sessionTimeout)
	}
	return fx
}

// CheckCommit implements group.OffsetRules. A non-member may commit only while the group is empty.
func (g *Group) CheckCommit(req group.CommitRequest) error {
	switch {
	case g.state == group.Dead:
		return group.ErrCoordinatorNotAvailable
	case req.Generation < 0 && g.state == group.Empty:
		return nil
	case req.Generation >= 0 || req.MemberID != "" || req.InstanceID != "":
		if _, err := g.validateMember(req.MemberID, req.InstanceID); err != nil {
			return err
		}
		if req.Generation != g.generation {
			return group.ErrIllegalGeneration
		}
	case !req.Transactional:
		return group.ErrUnknownMember
	}
	if !req.Transactional && g.state == group.CompletingRebalance {
		return group.ErrRebalanceInProgress
	}
	return nil
}

// CheckOffsetDelete implements group.OffsetRules. It refuses while the members'
// subscriptions are unknown.
func (g *Group) CheckOffsetDelete() error {
	switch {
	case g.state == group.Dead:
		return group.ErrGroupIDNotFound
	case g.state != group.Empty && g.protocolType != group.ConsumerProtocol:
		return group.ErrNonEmptyGroup
	}
	return nil
}

// CheckDelete implements group.OffsetRules.
func (g *Group) CheckDelete() error {
	switch g.state {
	case group.Dead:
		return group.ErrGroupIDNotFound
	case group.Empty:
		return nil
	}
	return group.ErrNonEmptyGroup
}

// Subscribed implements group.OffsetRules: if a consumer group's subscriptions cannot be
// decoded, every topic counts as subscribed.
func (g *Group) Subscribed(topic string) bool {
	if !g.topicsKnown {
		return g.protocolType == group.ConsumerProtocol
	}
	_, ok := g.topics[topic]
	return ok
}

// TopicsOfMembers returns the topics to which the members of a consumer group are known to subscribe. Unlike Subscribed,
// it includes the members that wait for the next generation.
func (g *Group) TopicsOfMembers() map[string]bool {
	topics := map[string]bool{}
	for _, m := range g.members {
		for _, p := range m.protocols {
			names, err := group.SubscribedTopics(p.Metadata)
			if err != nil {
				continue
			}
			for _, name := range names {
				topics[name] = true
			}
		}
	}
	return topics
}

// OffsetsMayExpire implements group.OffsetRules. They may if the group is empty and no client is joining it, or if it
// is stable and its subscriptions are known.
func (g *Group) OffsetsMayExpire() bool {
	switch g.state {
	case group.Empty:
		return len(g.pending) == 0
	case group.Stable:
		return g.topicsKnown
	}
	return false
}

// Delete makes an empty group dead and returns its tombstone. The caller deletes
// its offsets. Errors: those of CheckDelete.
func (g *Group) Delete(now time.Time) (group.Effects, error) {
	if err := g.CheckDelete(); err != nil {
		return group.Effects{}, err
	}
	return g.markDead(now), nil
}

func (g *Group) markDead(now time.Time) group.Effects {
	for id := range g.pending {
		g.removePendingMember(id)
	}
	g.transition(now, group.Dead)
	return group.Effects{Records: []group.Record{group.MetadataTombstone(g.id)}}
}
