package request

import (
	"slices"

	"strandline/internal/cluster"
)

// Rates of moves, in bytes per second. A rate of 0 stands for DefaultMoveRate.
const (
	DefaultMoveRate int64 = 50 << 20
	NoMoveLimit     int64 = -1
)

// Sizes maps each partition to the bytes that moving a replica of it would copy. A missing partition counts as empty,
// and nil means unknown. Sizes only break ties and limit concurrent moves, so estimates suffice.
type Sizes map[cluster.TopicPartition]int64

// Rebalance starts balancing replicas and leaders across the brokers, or changes the throttle rate of a running
// rebalance. With Cancel set, it stops the rebalance and reverts its unfinished moves. The answer is nil.
type Rebalance struct {
	Cancel bool
	Rate   int64
	Sizes  Sizes
}

// Drain starts moving all replicas off a node, and replaces the node as a Raft voter. The node gets no new replicas
// until the drain is cancelled or the node is unregistered. The answer is nil.
type Drain struct {
	Broker cluster.BrokerID
	Cancel bool
	Rate   int64
	Sizes  Sizes
	// KeepVote drains only the replicas. It is valid for a former broker (image.IsFormerBroker).
	KeepVote bool
	// Voters is the number of voters after the drain. The controller's node fills it in.
	Voters int32
}

// DescribeMoves asks for the progress of rebalances and drains. The answer is a MovesStatus.
type DescribeMoves struct{}

// Movement is the persistent state of rebalances, broker drains and cordoned directories. Moves that
// have not started are not stored: each new controller plans them again.
type Movement struct {
	Rebalancing bool
	// Rate limits what each broker sends, and what it receives, for the moves in Moving.
	Rate    int64
	Drained []cluster.BrokerID
	// Voters is the number of voters that the quorum has once no drained node is a voter.
	Voters int32
	// Moving lists the running reassignments that the controller has started.
	Moving []Move
	// Balanced lists the brokers covered by an earlier rebalance. auto.rebalance.enable is triggered only by other
	// brokers.
	Balanced []cluster.BrokerID
	// Cordoned lists the log directories that brokers report in cordoned.log.dirs.
	Cordoned []cluster.DirectoryID
}

// IsDrained reports whether a broker is being drained, or has been.
func (m Movement) IsDrained(id cluster.BrokerID) bool { return slices.Contains(m.Drained, id) }

// Equal compares all fields. An empty list equals nil.
func (m Movement) Equal(o Movement) bool {
	sameRebalance := m.Rebalancing == o.Rebalancing && slices.Equal(m.Balanced, o.Balanced)
	sameDrains := m.Voters == o.Voters && slices.Equal(m.Drained, o.Drained)
	sameMoves := m.Rate == o.Rate && slices.EqualFunc(m.Moving, o.Moving, Move.equal)
	return sameRebalance && sameDrains && sameMoves && slices.Equal(m.Cordoned, o.Cordoned)
}

func (m Move) equal(o Move) bool {
	return m.Partition == o.Partition && slices.Equal(m.From, o.From) && slices.Equal(m.To, o.To)
}

// Move is a reassignment. Both lists begin with the preferred leader.
type Move struct {
	Partition cluster.TopicPartition
	From, To  []cluster.BrokerID
}

// MovesStatus answers DescribeMoves.
type MovesStatus struct {
	Rebalancing bool
	Rate        int64 // bytes per second, or NoMoveLimit; never 0
	// Planning says that Pending and Waits may be incomplete, because a plan is being made.
	Planning bool
	Moving   []Move
	// Pending lists the partitions whose moves have not begun.
	Pending []cluster.TopicPartition
	Drains  []DrainStatus
	Waits   []Wait
	// UnknownRoom lists the brokers that get replicas although their room on disk is unknown.
	UnknownRoom []cluster.BrokerID
	// Overfilled lists the brokers on which the moves fill a disk above 80 %.
	Overfilled []cluster.BrokerID
	// AutoState and AutoReason say why auto.rebalance.by=load does or does not act. They are empty without it.
	AutoState, AutoReason string
}

// DrainStatus is the progress of one drain.
type DrainStatus struct {
	Broker cluster.BrokerID
	// Automatic is true if the controller started the drain itself, because the broker has been down for too long.
	Automatic bool
	Replicas  int32 // replicas that the broker still has
	Voter     bool
}

// Done reports whether the drained node has no replicas and no vote left, so that it may be removed.
func (d DrainStatus) Done() bool { return d.Replicas == 0 && !d.Voter }

// WaitCause says why moves cannot go on.
type WaitCause string

// The reasons why moves wait.
const (
	WaitBroker       WaitCause = "broker_down"
	WaitOffline      WaitCause = "offline"
	WaitInSync       WaitCause = "too_few_in_sync"
	WaitReassignment WaitCause = "other_reassignment"
	WaitRoom         WaitCause = "no_room"
	WaitRack         WaitCause = "no_room_in_rack"
	WaitLimit        WaitCause = "replica_limit"
	WaitDisk         WaitCause = "no_room_on_disk"
	WaitNearlyFull   WaitCause = "disks_nearly_full"
	WaitVote         WaitCause = "vote"
)

// Wait describes one reason why replica moves are blocked. The controller resumes them automatically when the cause is
// gone.
type Wait struct {
	Cause WaitCause
	// Broker is the broker that is down for WaitBroker, and otherwise the broker being
	// drained. It is NoBroker if there is none.
	Broker     cluster.BrokerID
	Partitions int32
	Message    string // names a partition and the remedy
}

func (Rebalance) isRequest()     {}
func (Drain) isRequest()         {}
func (DescribeMoves) isRequest() {}
