package group

import (
	"slices"
	"time"

	"strandline/internal/cluster"
)

// CommittedOffset is a group's stored position in a partition.
type CommittedOffset struct {
	// Offset is the next one to read.
	Offset cluster.Offset
	// LeaderEpoch is that of the last record read, or NoLeaderEpoch (KIP-320).
	LeaderEpoch cluster.LeaderEpoch
	// Metadata is an opaque string from the client.
	Metadata string
	// CommitTime is when the coordinator received the commit.
	CommitTime time.Time
	// ExpireTime is CommitTime plus a retention that overrides offsets.retention.minutes, or zero. Only OffsetCommit v2
	// to v4 can set it.
	ExpireTime time.Time
	// TopicID is zero if the client did not use ids (KIP-848).
	TopicID cluster.TopicID
	// Mirrored says that a mirror copied the offset from its source, and may replace it.
	Mirrored bool
	// FromGrowth says that this is one of Growth.StartOffsets, which no commit has replaced.
	FromGrowth bool
	// NextEpoch is one above the partition's leader epoch at the commit, which orders the commit among the partition's
	// cuts. It is 0 if a release up to 0.8 stored the offset.
	NextEpoch cluster.LeaderEpoch
}

// CommitRequest commits offsets of a group of either type.
type CommitRequest struct {
	Token RequestToken
	// MemberID is "" and Generation negative for a non-member.
	MemberID   string
	InstanceID string
	// Generation of a classic group, member epoch of a KIP-848 group.
	Generation int32
	// NoMemberEpochs is true for OffsetCommit versions below 9, which do not support member epochs (KIP-848).
	NoMemberEpochs bool
	// Retention is how long to keep the offsets. Negative means the broker's setting. Only OffsetCommit v2 to v4 set it.
	Retention time.Duration
	// Transactional: sent for a transaction (KIP-98).
	Transactional bool
	// ByOperator says that the commit is known to be a reset, whichever way it moves. Only the audit log depends on it.
	ByOperator bool
	Partitions []CommitPartition
}

// Transaction is the transaction that a commit belongs to.
type Transaction struct {
	ID            string
	ProducerID    cluster.ProducerID
	ProducerEpoch cluster.ProducerEpoch
	// Adds says that the commit itself adds the group to the transaction (KIP-890).
	Adds bool
}

// CommitPartition is a partition of a CommitRequest.
type CommitPartition struct {
	Topic       string
	TopicID     cluster.TopicID
	Partition   int32
	Offset      cluster.Offset
	LeaderEpoch cluster.LeaderEpoch
	Metadata    string
	Mirrored    bool // never set for a client's commit
	// NextEpoch is as in CommittedOffset. The coordinator sets it, unless a recovery has.
	NextEpoch cluster.LeaderEpoch
	// Saved lets a recovery raise an older offset too. It is nil for any other commit.
	Saved *SavePoint
}

// CommitResponse answers a CommitRequest. Its lists are in the order of the request's partitions.
type CommitResponse struct {
	// Partitions has an error, or nil, for each partition.
	Partitions []error
	// Reset is nil unless the commit is a reset (ByOperator or IsReset). The coordinator sets it, also beside the
	// error of a commit that may still take effect.
	Reset []OffsetMove
}

// OffsetMove is what a commit does to one offset. From is NoOffset if the group had none.
type OffsetMove struct{ From, To cluster.Offset }

// IsReset reports whether a commit from outside a group is an operator's change. Flink and Spark commit from outside
// too, but they move forward, and their groups have no members. firstSinceMembers says that one of the offsets has had
// no commit since the group had members.
func IsReset(moves []OffsetMove, firstSinceMembers bool) bool {
	return firstSinceMembers ||
		slices.ContainsFunc(moves, func(m OffsetMove) bool { return m.From != cluster.NoOffset && m.To < m.From })
}

// OffsetDeleteRequest deletes offsets that a group has committed (KIP-496).
type OffsetDeleteRequest struct {
	Token      RequestToken
	Partitions []PartitionName
}

// PartitionName names a partition by its topic's name.
type PartitionName struct {
	Topic     string
	Partition int32
}

// OffsetDeleteResponse has an error, or nil, for each partition of the request,
// in its order.
type OffsetDeleteResponse struct{ Partitions []error }
