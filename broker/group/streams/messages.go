package streams

import (
	"time"

	"strandline/broker/group"
)

// Request is a heartbeat. It joins the group, stays in it, or leaves it. A nil field has not
// changed since the member's last request.
type Request struct {
	MemberID string
	// InstanceID makes the member a static one.
	InstanceID  *string
	MemberEpoch int32
	// EndpointEpoch echoes the endpoint epoch of the member's last Response.
	EndpointEpoch int32
	Client        group.Client
	RackID        *string
	// RebalanceTimeout is how long the member may take to revoke tasks; negative: not changed.
	RebalanceTimeout time.Duration
	// Topology comes with each join, and only then.
	Topology *Topology
	// Owned are the tasks that the member runs, in any order.
	Owned     *Assignment
	ProcessID *string
	Endpoint  *Endpoint
	Tags      []KeyValue
	// Offsets are the changelog offsets of the member's local state, and EndOffsets the changelogs' ends.
	Offsets, EndOffsets []TaskOffset
	// Shutdown asks all members to stop.
	Shutdown bool
}

// Endpoint is where a process answers interactive queries.
type Endpoint struct {
	Host string
	Port uint16
}

// Response answers a Request.
type Response struct {
	MemberEpoch int32
	// Config is the zero value for a member that leaves.
	Config   Config
	Statuses []Status
	// Assignment is nil if it has not changed.
	Assignment    *Assignment
	EndpointEpoch int32
	// Endpoints is nil if the member's list of endpoints is up to date.
	Endpoints []EndpointPartitions
	// Missing are the internal topics that the caller is to create. They must not be changed.
	Missing []InternalTopic
}

// EndpointPartitions are the input partitions of one member's tasks.
type EndpointPartitions struct {
	Endpoint        Endpoint
	Active, Standby []Partitions
}

// Partitions are partitions of a topic, in order.
type Partitions struct {
	Topic      string
	Partitions []int32
}

// Status tells a member about a condition of its group.
type Status struct {
	Code   StatusCode
	Detail string
}

// StatusCode is the number of a Status in the protocol.
type StatusCode int8

// The status codes of StreamsGroupHeartbeat.
const (
	StaleTopology StatusCode = iota
	MissingSourceTopics
	IncorrectlyPartitionedTopics
	MissingInternalTopics
	ShutdownApplication
	AssignmentDelayed
	MissingClientTags
)

// Description is a group as StreamsGroupDescribe shows it. Its slices must not be changed.
type Description struct {
	State                  group.State
	Epoch, AssignmentEpoch int32
	// Topology has the partition counts of the internal topics unless topics are missing or wrongly partitioned.
	Topology Topology
	// Members are in the order of their ids.
	Members []MemberDescription
}

// MemberDescription is a member of a Description.
type MemberDescription struct {
	MemberID             string
	InstanceID, RackID   *string
	Epoch, TopologyEpoch int32
	Client               group.Client
	ProcessID            string
	Endpoint             *Endpoint
	Tags                 []KeyValue
	Offsets, EndOffsets  []TaskOffset
	Assigned, Target     Assignment
}

// Config holds a group's effective settings.
type Config struct {
	// MaxSize is how many members the group may have.
	MaxSize                           int
	SessionTimeout, HeartbeatInterval time.Duration
	// InitialDelay is how long a previously empty group waits for more members before its first assignment.
	InitialDelay time.Duration
	// AssignmentInterval is the least time from one target assignment to the next.
	AssignmentInterval time.Duration
	// Standbys is the number of standby replicas per stateful task. ZoneTags names the client tags across whose values
	// the replicas are spread.
	Standbys int
	ZoneTags []string
	// TaskOffsetInterval and AcceptableRecoveryLag are only passed on to members.
	TaskOffsetInterval    time.Duration
	AcceptableRecoveryLag int64
}
