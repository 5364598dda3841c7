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

// CheckCommit reports whether the group accepts a commit. A member whose epoch has moved
// on may still commit for partitions that it had at the epoch it sends, if it has owned
// them ever since (KIP-1251). Partitions are known by their topic ids.
//
// Errors: ErrUnknownMember; ErrUnsupportedVersion, to a KIP-848 member whose client
// knows no member epochs; ErrStaleMemberEpoch, to a member of the classic protocol
// ErrIllegalGeneration.
func (g *Group) CheckCommit(req group.CommitRequest) error {
	return g.CheckCommitOf(req, g.speaksClassic(req.MemberID))
}

// CheckFetch reports whether the member of that id and epoch may read offsets; "" and a
// negative epoch is a non-member. Errors: as CheckCommit.
func (g *Group) CheckFetch(memberID string, memberEpoch int32) error {
	return g.CheckFetchOf(memberID, memberEpoch, g.speaksClassic(memberID))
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

// Expiry implements group.OffsetRules. Each offset's retention period starts when it is committed.
func (g *Group) Expiry() (group.Expiry, bool) { return group.Expiry{}, true }
