package group

import "strandline/internal/cluster"

// OffsetFetchRequest asks for offsets that a group has committed.
type OffsetFetchRequest struct {
	// MemberID is "" and MemberEpoch negative for a client outside a KIP-848 group.
	MemberID    string
	MemberEpoch int32
	// RequireStable refuses offsets that an open transaction is about to change
	// (KIP-447).
	RequireStable bool
	// All asks for every offset of the group, in order of topic and partition;
	// Partitions is then not looked at.
	All        bool
	Partitions []FetchPartition
}

// FetchPartition is a partition of an OffsetFetchRequest. If TopicID is set, an offset committed for a different topic
// with the same name is not returned.
type FetchPartition struct {
	Topic     string
	TopicID   cluster.TopicID
	Partition int32
}

// OffsetFetchResponse has an entry for each partition of the request, in its
// order, or for each offset of the group.
type OffsetFetchResponse struct{ Offsets []FetchedOffset }

// FetchedOffset is a group's committed offset for a partition. Without one,
// Offset is cluster.NoOffset and Err is nil. Offset is also NoOffset with
// ErrUnstableOffset.
type FetchedOffset struct {
	PartitionName
	Offset      cluster.Offset
	LeaderEpoch cluster.LeaderEpoch
	Metadata    string
	Err         error
}

// NothingCommitted returns the OffsetFetch result for a partition that has no committed offset.
func NothingCommitted(p PartitionName, err error) FetchedOffset {
	return FetchedOffset{PartitionName: p, Offset: cluster.NoOffset, LeaderEpoch: cluster.NoLeaderEpoch, Err: err}
}
