package request

import (
	"errors"
	"slices"
	"time"

	"strandline/internal/cluster"
)

// Errors of the requests that need a cluster of several nodes.
var (
	ErrElectionNotNeeded    = errors.New("leader election not needed")
	ErrPreferredUnavailable = errors.New("the preferred leader is not available")
	ErrNoEligibleLeader     = errors.New("no eligible leader is available")
	ErrNoReassignment       = errors.New("no reassignment is in progress")
	ErrBrokersPending       = errors.New("too few brokers have started yet")
	ErrDuplicateVoter       = errors.New("the node is a voter already")
	ErrUnknownVoter         = errors.New("the node is not a voter")
)

// Node describes a member of the metadata quorum, with or without a broker.
type Node struct {
	ID        cluster.BrokerID
	Directory cluster.DirectoryID // the id of metadata.log.dir
	Roles     []string            // process.roles
	Address   string              // host:port for Raft and requests to the controller
	Admin     string              // URL of the admin listener
	Version   string
	MaxLevel  cluster.FeatureLevel // highest level of strandline.version that it supports
	// Demoted says that an operator removed the node from the voters.
	Demoted bool
}

// RegisterNode stores a node's registration, replacing any with the same id. The first one makes a cluster, so the
// sender must already have converted the data directories to the multi-node format. The answer is nil.
type RegisterNode struct{ Node Node }

// AddVoter makes a node a voter once it has caught up. A zero Directory or an empty
// Address is not checked. The answer is nil.
type AddVoter struct {
	Node      cluster.BrokerID
	Directory cluster.DirectoryID
	Address   string
}

// RemoveVoter makes a voter an observer until an AddVoter. The answer is nil.
type RemoveVoter struct {
	Node      cluster.BrokerID
	Directory cluster.DirectoryID
}

// ChangeISRs is a batch of ISR proposals. The answer is an ISRsChanged.
type ChangeISRs struct{ Changes []ChangeISR }

// ISRsChanged has one state and one error per proposal, in order.
type ISRsChanged struct {
	States []PartitionState
	Errs   []error
}

// Reassign changes the replicas of partitions. The answer is an Outcomes.
type Reassign struct {
	Partitions []Reassignment
	// KeepReplication refuses a change of the number of replicas.
	KeepReplication bool
	// Wait is how long a cancellation may wait for a leader to hand over.
	Wait time.Duration
}

// Cancels reports whether the request cancels any reassignment.
func (r Reassign) Cancels() bool {
	return slices.ContainsFunc(r.Partitions, func(p Reassignment) bool { return p.Cancel })
}

// Reassignment names the target replicas of one partition.
type Reassignment struct {
	Topic     string
	Partition int32
	Replicas  []cluster.BrokerID
	Cancel    bool // cancel the running reassignment and restore the original replicas
}

// ElectionKind selects the type of leader election. ElectPreferred and ElectUnclean have the values of Kafka's
// ElectionType.
type ElectionKind int8

// Kinds of elections.
const (
	ElectPreferred ElectionKind = 0
	ElectUnclean   ElectionKind = 1
	ElectNamed     ElectionKind = 2 // an unclean election of the replica in Election.Leader
)

// ElectLeaders requests leader elections for the given partitions. The answer is an Outcomes.
type ElectLeaders struct {
	Kind       ElectionKind
	Partitions []Election
	// Wait is how long a preferred election may wait for the leader to hand over.
	Wait time.Duration
}

// Election names a partition in ElectLeaders. Leader and the epochs are used only by ElectNamed. They are the values
// from when the operator compared the replicas' logs, and the election is refused if either epoch has changed since.
type Election struct {
	Topic       string
	Partition   int32
	Leader      cluster.BrokerID
	BrokerEpoch cluster.BrokerEpoch
	LeaderEpoch cluster.LeaderEpoch
}

func (RegisterNode) isRequest() {}
func (AddVoter) isRequest()     {}
func (RemoveVoter) isRequest()  {}
func (ChangeISRs) isRequest()   {}
func (Reassign) isRequest()     {}
func (ElectLeaders) isRequest() {}
