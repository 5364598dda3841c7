package command

import (
	"errors"
	"fmt"
	"maps"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

// MaxBytes bounds an encoded command.
const MaxBytes = 256 << 10

// Command is one Raft entry: a list of records that are applied atomically.
type Command struct {
	Level           cluster.FeatureLevel // the metadata format version in which the command was written
	ControllerEpoch cluster.ControllerEpoch
	Sequence        uint64 // position within the controller epoch; ControllerStarted has 0
	TimeMs          int64  // the controller's clock, or the cluster's median if that clock is wrong
	Records         []Record
}

// Record is one change to the metadata, such as a TopicCreated.
type Record interface{ kind() Kind }

// Kind is the number that identifies a record's type in an encoded command.
type Kind uint16

// The record kinds. A number is never used again for something else.
const (
	KindControllerStarted     Kind = 1
	KindClusterCreated        Kind = 2
	KindFeatureSet            Kind = 3
	KindBrokerRegistered      Kind = 4
	KindBrokerState           Kind = 5
	KindTopicCreated          Kind = 6
	KindPartitionsAdded       Kind = 7
	KindPartitionsChanged     Kind = 8
	KindTopicDeleted          Kind = 9
	KindConfigsChanged        Kind = 10
	KindProducerIDsAllocated  Kind = 11
	KindDeletedTopicForgotten Kind = 12
	KindDirsAssigned          Kind = 13
	KindBrokerUnregistered    Kind = 14
	KindGroupConfigsChanged   Kind = 15
	KindNodeRegistered        Kind = 16
	KindNodeUnregistered      Kind = 17
	KindSegmentStarted        Kind = 20
	KindSegmentPublished      Kind = 21
	KindSegmentAbandoned      Kind = 22
	KindLogStartAdvanced      Kind = 23
	KindSegmentsRemoved       Kind = 24
	KindSegmentsSwapped       Kind = 25
	KindCleanPointRecorded    Kind = 26
	KindImportBegun           Kind = 27
	KindCatalogReset          Kind = 28
	KindSegmentRestored       Kind = 29
	KindAccessChanged         Kind = 30
	KindTopicHeld             Kind = 40
	KindRecoveryMarked        Kind = 41
	KindMovementSet           Kind = 50
	KindObjectsAdopted        Kind = 60
)

// ControllerStarted begins a controller epoch. Apply checks the command's controller epoch
// against the Raft term, restarts the sequence and drops topics and partitions that an
// earlier controller left unfinished.
type ControllerStarted struct{ Node cluster.BrokerID }

// ClusterCreated gives the cluster its id; it is in the very first command.
type ClusterCreated struct{ ClusterID string }

// FeatureSet finalises a feature at a level.
type FeatureSet struct {
	Name  string
	Level cluster.FeatureLevel
}

// BrokerRegistered registers a new incarnation of a broker, which starts fenced. Its
// broker epoch is the Raft index of the command.
type BrokerRegistered struct {
	ID          cluster.BrokerID
	Incarnation cluster.IncarnationID
	Listeners   []request.Listener
	Rack        string
	LogDirs     []cluster.DirectoryID
	Features    map[string]request.FeatureRange
	// Unclean says that the broker's previous incarnation did not shut down cleanly.
	Unclean bool
	// Defaults are the topic defaults in the broker's configuration. They need metadata format level 2.
	Defaults map[string]string
}

// NodeRegistered records a member of the quorum, in place of any earlier record with its
// id. It needs metadata level 2.
type NodeRegistered struct{ Node request.Node }

// NodeUnregistered forgets a member of the quorum. It needs metadata level 2.
type NodeUnregistered struct{ ID cluster.BrokerID }

// BrokerState changes a registered broker's state. It applies only if Epoch is the broker's current epoch.
type BrokerState struct {
	ID           cluster.BrokerID
	Epoch        cluster.BrokerEpoch
	Fenced       bool
	ShuttingDown bool
	OfflineDirs  []cluster.DirectoryID
}

// BrokerUnregistered removes a broker's registration. It applies only if Epoch is the broker's current epoch.
type BrokerUnregistered struct {
	ID    cluster.BrokerID
	Epoch cluster.BrokerEpoch
}

// TopicCreated creates a topic. The topic becomes visible once PartitionsAdded records, in this
// command or later ones, have added all its partitions.
type TopicCreated struct {
	ID         cluster.TopicID
	Name       string
	Partitions int32
	Configs    map[string]string
	// TieredByDefault is the topic's default for remote.storage.enable, fixed at
	// creation.
	TieredByDefault bool
	Internal        bool
	CreatedMs       int64
}

// NewPartition is the initial state of a partition. Its leader epoch and partition epoch are both 0.
type NewPartition struct {
	Leader   cluster.BrokerID
	Replicas []cluster.BrokerID
	ISR      []cluster.BrokerID
	Dirs     []cluster.DirectoryID // parallel to Replicas
	MinISR   int32                 // 0 at metadata level 1
}

// PartitionsAdded adds partitions to a topic, numbered from First. They become visible once the topic has Total
// partitions.
type PartitionsAdded struct {
	Topic      cluster.TopicID
	First      int32
	Total      int32
	Partitions []NewPartition
}

// PartitionChange changes one partition. It is rejected unless PartitionEpoch is the current partition epoch plus one.
type PartitionChange struct {
	Partition      int32
	PartitionEpoch cluster.PartitionEpoch // the epoch after the change
	Leader         cluster.BrokerID       // the value after the change; always set
	LeaderEpoch    cluster.LeaderEpoch    // the value after the change; always set
	ISR            []cluster.BrokerID
	ELR            []cluster.BrokerID
	LastKnownELR   []cluster.BrokerID
	// Layout, if not nil, replaces the partition's replica assignment and min ISR. It needs metadata format level 2.
	Layout *Layout
}

// Layout says where a partition's replicas are and how many must be in sync. The
// fields are those of image.Partition.
type Layout struct {
	Replicas         []cluster.BrokerID
	Dirs             []cluster.DirectoryID
	Adding, Removing []cluster.BrokerID
	OutOfSync        []Copy
	MinISR           int32
}

// Copy is a replica in one particular log directory.
type Copy struct {
	Broker cluster.BrokerID
	Dir    cluster.DirectoryID
}

// PartitionsChanged changes partitions of one topic.
type PartitionsChanged struct {
	Topic   cluster.TopicID
	Changes []PartitionChange
}

// DirAssignment says in which log directory a broker has its replica.
type DirAssignment struct {
	Partition cluster.TopicPartition
	Dir       cluster.DirectoryID
}

// DirsAssigned records which log directories hold a broker's replicas. It does not change any epoch.
type DirsAssigned struct {
	Broker      cluster.BrokerID
	Assignments []DirAssignment
}

// TopicDeleted deletes a topic and its configs. If the topic has remote segments, they all count as expired from then
// on, and the catalog keeps a tombstone for the topic until a DeletedTopicForgotten record removes it.
type TopicDeleted struct{ Topic cluster.TopicID }

// ConfigChange sets or deletes one configuration override.
type ConfigChange struct {
	Key    string
	Value  string
	Delete bool
}

// ChangesBetween returns the changes that turn one set of overrides into another.
func ChangesBetween(from, to map[string]string) []ConfigChange {
	var changes []ConfigChange
	for _, key := range slices.Sorted(maps.Keys(from)) {
		if _, kept := to[key]; !kept {
			changes = append(changes, ConfigChange{Key: key, Delete: true})
		}
	}
	for _, key := range slices.Sorted(maps.Keys(to)) {
		if old, ok := from[key]; !ok || old != to[key] {
			changes = append(changes, ConfigChange{Key: key, Value: to[key]})
		}
	}
	return changes
}

// ConfigsChanged changes the overrides of one topic, of one broker, or of all
// brokers.
type ConfigsChanged struct {
	Kind    request.ConfigResourceKind
	Topic   cluster.TopicID  // set if Kind is TopicResource
	Broker  cluster.BrokerID // set if Kind is BrokerResource; NoBroker means all brokers
	Changes []ConfigChange
}

// GroupConfigsChanged changes the overrides of one consumer group, which need not exist.
type GroupConfigsChanged struct {
	Group   string
	Changes []ConfigChange
}

// AccessChanged stores and deletes ACLs, SCRAM credentials and client quotas. It needs metadata level 4.
type AccessChanged struct{ Rows []access.Row }

// TopicHeld sets how far a topic's use is restricted while it is recovered from the object store. It also applies to a
// topic that is still being created. It needs metadata format level 4.
type TopicHeld struct {
	Topic cluster.TopicID
	Hold  cluster.RecoveryHold
}

// RecoveryMarked begins or ends the recovery of a whole cluster. It needs metadata level 4.
type RecoveryMarked struct{ Running bool }

// MovementSet replaces the stored state of rebalances, drained brokers and cordoned directories. It needs metadata
// level 4.
type MovementSet struct{ Movement request.Movement }

// ProducerIDsAllocated records that all producer ids below Next have been allocated.
type ProducerIDsAllocated struct{ Next cluster.ProducerID }

// DeletedTopicForgotten removes the tombstone and the catalog entries of a
// deleted topic.
type DeletedTopicForgotten struct{ Topic cluster.TopicID }

// SegmentChanged carries an event of a partition's catalog.
type SegmentChanged struct {
	Partition cluster.TopicPartition
	Event     catalog.Event
}

func (ControllerStarted) kind() Kind     { return KindControllerStarted }
func (ClusterCreated) kind() Kind        { return KindClusterCreated }
func (FeatureSet) kind() Kind            { return KindFeatureSet }
func (BrokerRegistered) kind() Kind      { return KindBrokerRegistered }
func (NodeRegistered) kind() Kind        { return KindNodeRegistered }
func (NodeUnregistered) kind() Kind      { return KindNodeUnregistered }
func (BrokerState) kind() Kind           { return KindBrokerState }
func (BrokerUnregistered) kind() Kind    { return KindBrokerUnregistered }
func (TopicCreated) kind() Kind          { return KindTopicCreated }
func (PartitionsAdded) kind() Kind       { return KindPartitionsAdded }
func (PartitionsChanged) kind() Kind     { return KindPartitionsChanged }
func (DirsAssigned) kind() Kind          { return KindDirsAssigned }
func (TopicDeleted) kind() Kind          { return KindTopicDeleted }
func (ConfigsChanged) kind() Kind        { return KindConfigsChanged }
func (GroupConfigsChanged) kind() Kind   { return KindGroupConfigsChanged }
func (AccessChanged) kind() Kind         { return KindAccessChanged }
func (TopicHeld) kind() Kind             { return KindTopicHeld }
func (RecoveryMarked) kind() Kind        { return KindRecoveryMarked }
func (MovementSet) kind() Kind           { return KindMovementSet }
func (ProducerIDsAllocated) kind() Kind  { return KindProducerIDsAllocated }
func (DeletedTopicForgotten) kind() Kind { return KindDeletedTopicForgotten }

func (s SegmentChanged) kind() Kind {
	switch s.Event.(type) {
	case catalog.StartedEvent:
		return KindSegmentStarted
	case catalog.PublishedEvent:
		return KindSegmentPublished
	case catalog.AbandonedEvent:
		return KindSegmentAbandoned
	case catalog.LogStartEvent:
		return KindLogStartAdvanced
	case catalog.RemovedEvent:
		return KindSegmentsRemoved
	case catalog.SwappedEvent:
		return KindSegmentsSwapped
	case catalog.CleanPointEvent:
		return KindCleanPointRecorded
	case catalog.ImportEvent:
		return KindImportBegun
	case catalog.ResetEvent:
		return KindCatalogReset
	case catalog.RestoredEvent:
		return KindSegmentRestored
	case catalog.AdoptedEvent:
		return KindObjectsAdopted
	}
	return 0
}

// ErrTooLarge is returned by Encode for a command over MaxBytes.
var ErrTooLarge = errors.New("command is larger than 256 KiB")

// CorruptError reports bytes that do not decode as a command.
type CorruptError struct {
	Position int // byte position in the encoded command
	Cause    string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("corrupt metadata command at byte %d: %s", e.Position, e.Cause)
}

// UnknownRecordError reports a command that was written by a newer release. The broker must stop, because skipping the
// command would leave its metadata incomplete.
type UnknownRecordError struct {
	Kind    Kind // 0 if the command's metadata format level is unknown, rather than one of its records
	Version uint64
	// Needs is the lowest metadata level that can hold the command.
	Needs cluster.FeatureLevel
}

func (e *UnknownRecordError) Error() string {
	if e.Kind == 0 {
		return fmt.Sprintf("the cluster's metadata needs a version that supports level %d of strandline.version, "+
			"this one supports level %d: upgrade this node to a later release", e.Needs, Level)
	}
	return fmt.Sprintf("metadata record of kind %d, version %d, is not known here: it needs a version that "+
		"supports level %d of strandline.version, this one supports level %d: upgrade this node to a later release",
		e.Kind, e.Version, e.Needs, Level)
}
