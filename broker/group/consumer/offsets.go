package consumer

import (
	"time"

	"strandline/broker/group"
)

var _ group.OffsetRules = (*Group)(nil)

// Commit validates an offset commit and returns its records and reply.
func (g *Group) Commit(now time.Time, env Env, req group.CommitRequest) group.Effects {
	return group.CommitOffsets(now, env.Config.Classic.Offsets, g.ID(), g, req)
}

// CheckCommit returns nil if the group accepts an offset commit. A commit with an older member epoch is accepted if the
// member has owned the partitions continuously since that epoch (KIP-1251). Partitions are matched by topic id.
//
// Errors: ErrUnknownMember; ErrUnsupportedVersion if a KIP-848 member uses a request version without member epochs; for
// a wrong epoch, ErrStaleMemberEpoch, or ErrIllegalGeneration if the member is classic.
func (g *Group) CheckCommit(req group.CommitRequest) error {
	return g.CheckMemberOffsetCommit(req, g.speaksClassic(req.MemberID))
}

// CheckFetch returns nil if the member may fetch committed offsets. An empty id with a negative epoch denotes a
// non-member, which is always allowed. The errors are those of CheckCommit.
func (g *Group) CheckFetch(memberID string, memberEpoch int32) error {
	return g.CheckMemberOffsetFetch(memberID, memberEpoch, g.speaksClassic(memberID))
}

func (g *Group) speaksClassic(memberID string) bool {
	m := g.Members[memberID]
	return m != nil && m.speaksClassic()
}

// CheckOffsetDelete always allows the request. Offsets of subscribed topics are
// refused separately.
func (g *Group) CheckOffsetDelete() error { return nil }

// Subscribed reports whether a member reads the topic.
func (g *Group) Subscribed(topic string) bool { return g.byName[topic] > 0 || g.byRegex[topic] > 0 }

// OffsetsMayExpire implements group.OffsetRules. They may not while an assignment is pending, or while the topics of a
// regular expression are unknown.
func (g *Group) OffsetsMayExpire() bool {
	for expression := range g.regexMembers {
		if _, resolved := g.regexes[expression]; !resolved {
			return false
		}
	}
	state := g.State()
	return state == group.Empty || state == group.Stable
}
