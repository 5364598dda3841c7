package report

import (
	"slices"

	"strandline/internal/cluster"
)

// Paths of the status responses about moving replicas. Only Kafka listeners offer them.
const (
	MovesPath         = "/cluster/moves"
	RebalancePlanPath = "/cluster/rebalance-plan"
)

// Paths of the admin actions that move replicas. The drain actions take the query parameter "broker". Actions that
// start moves accept "rate", in bytes per second; 0 means unlimited.
const (
	RebalancePath       = "/cluster/rebalance"
	CancelRebalancePath = "/cluster/rebalance/cancel"
	DrainPath           = "/cluster/drain"
	CancelDrainPath     = "/cluster/drain/cancel"
)

// Values of Node.Drain.
const (
	Draining = "draining"
	Drained  = "drained" // the node is empty and can be shut down
)

// MoveProgress is the progress of the controller's rebalance and drains.
type MoveProgress struct {
	Rebalancing bool `json:"rebalancing"`
	// Draining lists the nodes being drained that still hold replicas or are still quorum voters.
	Draining []cluster.BrokerID `json:"draining"`
	Drains   []DrainProgress    `json:"drains,omitempty"`
	// Left counts the partitions with a planned or running move.
	Left int   `json:"partitionsLeft"`
	Rate int64 `json:"bytesPerSecond"` // 0: no limit
	// Waiting is the reason why moves are currently blocked.
	Waiting string `json:"waiting,omitempty"`
	Running []Move `json:"running,omitempty"`
	// UnknownRoom lists the brokers that get replicas although their room on disk is unknown.
	UnknownRoom []cluster.BrokerID `json:"unknownRoom,omitempty"`
	// Overfilled lists the brokers on which the moves fill a disk above 80 %.
	Overfilled []cluster.BrokerID `json:"overfilled,omitempty"`
	LoadRun    *LoadRun           `json:"loadRun,omitempty"`

	// BytesLeft is an upper bound on the bytes still to copy, and BytesCopied is the current size of the new replicas of
	// running moves. Both are set only in responses for MovesPath.
	BytesLeft   int64 `json:"bytesLeft,omitempty"`
	BytesCopied int64 `json:"bytesCopied,omitempty"`
}

// DrainProgress is the progress of one drain.
type DrainProgress struct {
	Node cluster.BrokerID `json:"node"`
	// Automatic says that the node is gone, and auto.rebalance.enable replaces its replicas.
	Automatic bool `json:"automatic,omitempty"`
	Replicas  int  `json:"replicas"` // replicas still on the node
	Voter     bool `json:"voter"`
}

// Move is the reassignment of one partition. From and To begin with the preferred leader.
type Move struct {
	Topic     string             `json:"topic"` // empty if the caller may not describe it
	Partition int32              `json:"partition"`
	From      []cluster.BrokerID `json:"from"`
	To        []cluster.BrokerID `json:"to"`
	// Bytes and Reason are set only in a RebalancePlan. Bytes sums what all new replicas must copy.
	Bytes  int64      `json:"bytes"`
	Reason MoveReason `json:"reason,omitempty"`
}

// RemovesReplicaFrom reports whether the move takes a replica off a broker.
func (m Move) RemovesReplicaFrom(id cluster.BrokerID) bool {
	return slices.Contains(m.From, id) && !slices.Contains(m.To, id)
}

// MoveReason says why a partition moves.
type MoveReason string

// The reasons why a partition moves.
const (
	BrokerLeaves   MoveReason = "drain"
	RackSpread     MoveReason = "racks"
	TopicBalance   MoveReason = "topic"
	BrokerBalance  MoveReason = "brokers"
	LeaderBalance  MoveReason = "leaders"
	DiskRelief     MoveReason = "disk"
	TrafficBalance MoveReason = "traffic"
)

// RebalancePlan is what a rebalance would do now.
type RebalancePlan struct {
	Moves   []Move       `json:"moves"`
	Bytes   int64        `json:"bytes"`
	Brokers []BrokerLoad `json:"brokers"`
	// Skipped counts the partitions that stay because they are offline, below min ISR or already moving.
	Skipped int `json:"skipped"`
	// Stuck counts the replicas of drained brokers that no other broker can take.
	Stuck      int                `json:"stuck"`
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
	// LeftOut counts the moves for which the disks have no room.
	LeftOut int `json:"leftOut,omitempty"`
	// UnknownRoom lists the brokers that get replicas although their room on disk is unknown.
	UnknownRoom []cluster.BrokerID `json:"unknownRoom,omitempty"`
	// Overfilled lists the brokers on which the moves fill a disk above 80 %.
	Overfilled []cluster.BrokerID `json:"overfilled,omitempty"`
	// RanByLoad says that the cluster has had a rebalance by load.
	RanByLoad bool `json:"ranByLoad,omitempty"`
	// UndoesLoad says that this plan by count makes the load less even.
	UndoesLoad bool         `json:"undoesLoad,omitempty"`
	Load       *LoadPlan    `json:"load,omitempty"`
	Estimate   CopyEstimate `json:"estimate,omitzero"`
}

// CopyEstimate tells how long the moves of a plan take: BusiestBytes divided by Rate. DrainPath answers with one.
type CopyEstimate struct {
	Bytes int64 `json:"bytes"`
	// BusiestBytes is the most that one broker sends, or receives.
	BusiestBytes int64 `json:"busiestBrokerBytes"`
	// LargeSegmentBytes is the part of Bytes in topics that upload segments of over 128 MiB.
	LargeSegmentBytes int64 `json:"largeSegmentBytes"`
	// Rate is each broker's limit in bytes per second, or 0 for none. A broker gives the limit that applied before the
	// request, and the command line puts its --rate here.
	Rate int64 `json:"bytesPerSecond"`
}

// BrokerLoad counts a broker's replicas and preferred leaderships before and after a rebalance.
type BrokerLoad struct {
	ID            cluster.BrokerID `json:"id"`
	Rack          string           `json:"rack"`
	Replicas      int              `json:"replicas"`
	ReplicasAfter int              `json:"replicasAfter"`
	Leaders       int              `json:"leaders"`
	LeadersAfter  int              `json:"leadersAfter"`
	Excluded      ExclusionReason  `json:"excluded,omitempty"`
	Load          *LoadChange      `json:"load,omitempty"`
}

// ExclusionReason says why a rebalance gives a broker no replicas.
type ExclusionReason string

// The reasons why a rebalance gives a broker no replicas.
const (
	ExcludedDrained  ExclusionReason = "drained"
	ExcludedDown     ExclusionReason = "down"
	ExcludedCordoned ExclusionReason = "cordoned"
)
