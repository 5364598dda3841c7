package request

import (
	"errors"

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

// RegisterNode records a node as given, in place of any earlier record with its id.
// At level 1 it first raises the level to 2, so the sender must have marked the
// directories. The answer is nil.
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
}

// Reassignment names the target replicas of one partition.
type Reassignment struct {
	Topic     string
	Partition int32
	Replicas  []cluster.BrokerID
	Cancel    bool // returns to the replicas from before the running reassignment
}

// ElectionKind says which replica an election may choose. The first two have
// Kafka's numbers.
type ElectionKind int8

// Kinds of elections.
const (
	ElectPreferred ElectionKind = 0
	ElectUnclean   ElectionKind = 1
	ElectNamed     ElectionKind = 2 // an unclean election of the replica in Election.Leader
)

// ElectLeaders holds elections. The answer is an Outcomes.
type ElectLeaders struct {
	Kind       ElectionKind
	Partitions []Election
}

// Election names one partition. The other fields are for ElectNamed, which is
// refused if an epoch has changed since the logs were compared.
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
