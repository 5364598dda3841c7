package image

import (
	"iter"
	"slices"
	"strconv"

	"strandline/internal/cluster"
	"strandline/internal/radix"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// Names of features that the image finalises. VersionFeature is Strandline's metadata
// level: it determines the formats of records, snapshots and objects.
const (
	VersionFeature     = "strandline.version"
	GroupFeature       = "group.version"
	TransactionFeature = "transaction.version"
	ShareFeature       = "share.version"
	StreamsFeature     = "streams.version"
	ELRFeature         = "eligible.leader.replicas.version"
)

// Image is one state of the cluster. The zero value is not usable; see Empty.
type Image struct {
	meta    Meta
	byName  radix.Tree[*Topic]
	byID    radix.Tree[*Topic]
	pending map[cluster.TopicID]*pendingTopic
	brokers []*Broker      // sorted by id
	nodes   []request.Node // sorted by id
	configs map[cluster.BrokerID]map[string]string
	groups  radix.Tree[map[string]string] // overrides by group id
	access  access.Tables
	parts   int

	totals   replicaTotals
	limits   config.Limits // follows from brokers, configs and the level
	movement request.Movement
}

// Meta holds the cluster-wide values of an image.
type Meta struct {
	Index           uint64 // index of the last applied Raft entry
	ClusterID       string
	Controller      cluster.BrokerID
	ControllerEpoch cluster.ControllerEpoch
	Sequence        uint64
	TimeMs          int64 // timestamp of the last applied command
	NextProducerID  cluster.ProducerID
	Features        map[string]cluster.FeatureLevel
	Recovering      bool
}

// Topic is one topic of an image.
type Topic struct {
	Name       string
	ID         cluster.TopicID
	Partitions []*Partition // by partition number
	Configs    map[string]string
	// TieredByDefault is the default of remote.storage.enable, fixed when the topic was created. Tiered is
	// the effective value: the topic's own setting if it has one, or else TieredByDefault.
	TieredByDefault bool
	Tiered          bool
	Internal        bool
	CreatedMs       int64
	Hold            cluster.RecoveryHold
}

// Replication is the highest replication factor of the topic's partitions.
func (t *Topic) Replication() (n int) {
	for _, p := range t.Partitions {
		n = max(n, p.Replication())
	}
	return n
}

// Partition is one partition of a topic. Dirs is parallel to Replicas.
type Partition struct {
	Leader         cluster.BrokerID // NoBroker: none
	LeaderEpoch    cluster.LeaderEpoch
	PartitionEpoch cluster.PartitionEpoch
	Replicas       []cluster.BrokerID
	ISR            []cluster.BrokerID
	ELR            []cluster.BrokerID
	LastKnownELR   []cluster.BrokerID
	Dirs           []cluster.DirectoryID
	// Adding and Removing are the members of Replicas that a running reassignment
	// adds and removes.
	Adding, Removing []cluster.BrokerID
	// OutOfSync lists the replicas outside the ISR, most recently removed first, each with the log directory that it was
	// in when it left. If Dirs now has a different directory for the replica, its disk was replaced.
	OutOfSync []command.Copy
	// MinISR is how many in-sync replicas the high watermark needs. It changes together
	// with ISR and ELR, so leader and controller always agree on it. At level 1 it is 0
	// and the topic's configuration applies.
	MinISR int32
	// SameLeaderEpochs counts how often in a row the leader epoch has risen without a change of leader, as it does
	// with write.path=bucket and when a follower is removed. It is not persisted, so it is a lower bound and may differ
	// between nodes.
	SameLeaderEpochs cluster.LeaderEpoch
}

// LowestMinISR returns the min ISR that holds for all partitions. By default, it depends on each one's replicas.
func (t *Topic) LowestMinISR() int32 {
	lowest := t.Partitions[0].MinISR
	for _, p := range t.Partitions {
		lowest = min(lowest, p.MinISR)
	}
	return lowest
}

// Broker is one registered broker.
type Broker struct {
	ID          cluster.BrokerID
	Epoch       cluster.BrokerEpoch
	Incarnation cluster.IncarnationID
	Listeners   []request.Listener
	Rack        string
	LogDirs     []cluster.DirectoryID
	OfflineDirs []cluster.DirectoryID
	Features    map[string]request.FeatureRange
	Fenced      bool
	// ShuttingDown says that the broker leads only partitions that no other replica can take
	// over. It is stopping, or the controller has found it unfit to lead.
	ShuttingDown bool
	// Unclean says that the broker's previous incarnation did not shut down cleanly. Unfencing clears it.
	Unclean bool
	// Defaults are the topic defaults in the broker's configuration; nil if it registered at level 1.
	Defaults map[string]string
}

// ReplicaLimit returns the limit of replicas that the broker registered, or 0.
func (b *Broker) ReplicaLimit() int {
	limit, _ := strconv.Atoi(b.Defaults[config.ReplicaLimitEntry])
	return limit
}

// Empty is the image before the first command.
func Empty() *Image {
	return &Image{
		meta: Meta{Controller: cluster.NoBroker},
	}
}

// Index is the Raft index of the last applied entry.
func (i *Image) Index() uint64 { return i.meta.Index }

// SharesTopicsAndBrokers reports whether no topic, partition or broker has changed between two images. It compares
// pointers, so it is false for equal images that were built separately.
func (i *Image) SharesTopicsAndBrokers(other *Image) bool {
	return i.byID == other.byID && slices.Equal(i.brokers, other.brokers)
}

// ClusterID is the cluster's id, "" before the first command.
func (i *Image) ClusterID() string { return i.meta.ClusterID }

// Meta returns the image's cluster-wide values.
func (i *Image) Meta() Meta { return i.meta }

// Controller is the node that leads the metadata quorum, as far as the image
// knows.
func (i *Image) Controller() cluster.BrokerID { return i.meta.Controller }

// ControllerEpoch returns the epoch of the latest controller.
func (i *Image) ControllerEpoch() cluster.ControllerEpoch { return i.meta.ControllerEpoch }

// NextProducerID returns the lowest producer id that has not been allocated to a broker.
func (i *Image) NextProducerID() cluster.ProducerID { return i.meta.NextProducerID }

// Features returns the finalised feature levels in their stored form, in which 0 means disabled. transaction.version is
// stored differently; use TransactionVersion to read it.
func (i *Image) Features() map[string]cluster.FeatureLevel { return i.meta.Features }

// Topic finds a visible topic by name.
func (i *Image) Topic(name string) (*Topic, bool) { return i.byName.Get([]byte(name)) }

// TopicByID finds a visible topic by id.
func (i *Image) TopicByID(id cluster.TopicID) (*Topic, bool) { return i.byID.Get(id[:]) }

// TopicCount is the number of visible topics.
func (i *Image) TopicCount() int { return i.byName.Len() }

// PartitionCount is the number of partitions of all visible topics.
func (i *Image) PartitionCount() int { return i.parts }

// Partition finds one partition.
func (i *Image) Partition(tp cluster.TopicPartition) (*Topic, *Partition, bool) {
	t, ok := i.TopicByID(tp.Topic)
	if !ok || tp.Partition < 0 || int(tp.Partition) >= len(t.Partitions) {
		return nil, nil, false
	}
	return t, t.Partitions[tp.Partition], true
}

// Topics yields the visible topics by name.
func (i *Image) Topics() iter.Seq[*Topic] { return i.TopicsFrom("") }

// TopicsFrom yields the visible topics whose name is at or after from, by name.
func (i *Image) TopicsFrom(from string) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for _, t := range i.byName.From([]byte(from)) {
			if !yield(t) {
				return
			}
		}
	}
}

// Broker finds a registered broker.
func (i *Image) Broker(id cluster.BrokerID) (*Broker, bool) {
	for _, b := range i.brokers {
		if b.ID == id {
			return b, true
		}
	}
	return nil, false
}

// Brokers are the registered brokers by id, fenced ones included. Read only.
func (i *Image) Brokers() []*Broker { return i.brokers }

// BrokerConfig is the overrides of one broker, or for NoBroker those of all
// brokers. Read only; nil where there are none.
func (i *Image) BrokerConfig(id cluster.BrokerID) map[string]string { return i.configs[id] }

// GroupConfig is the overrides of one consumer group. Read only; nil where there
// are none.
func (i *Image) GroupConfig(group string) map[string]string {
	m, _ := i.groups.Get([]byte(group))
	return m
}

// ConfiguredGroups yields the consumer groups that have overrides, by id.
func (i *Image) ConfiguredGroups() iter.Seq[string] {
	return func(yield func(string) bool) {
		for k := range i.groups.From(nil) {
			if !yield(string(k)) {
				return
			}
		}
	}
}

// Active tells whether the broker may lead and be in an ISR.
func (b *Broker) Active() bool { return !b.Fenced && !b.ShuttingDown }

// Online reports whether the broker has a log directory and that directory works.
func (b *Broker) Online(dir cluster.DirectoryID) bool {
	return slices.Contains(b.LogDirs, dir) && !slices.Contains(b.OfflineDirs, dir)
}

// Listener finds an advertised endpoint by listener name.
func (b *Broker) Listener(name string) (request.Listener, bool) {
	for _, l := range b.Listeners {
		if l.Name == name {
			return l, true
		}
	}
	return request.Listener{}, false
}

// Dir is the log directory of the replica on a broker; zero if unknown.
func (p *Partition) Dir(id cluster.BrokerID) cluster.DirectoryID {
	for n, r := range p.Replicas {
		if r == id && n < len(p.Dirs) {
			return p.Dirs[n]
		}
	}
	return cluster.DirectoryID{}
}

// FailedOn reports whether a broker's replica or its log directory has failed.
func (p *Partition) FailedOn(b *Broker) bool {
	dir := p.Dir(b.ID)
	return dir == cluster.LostDirectory || (!dir.IsZero() && slices.Contains(b.OfflineDirs, dir))
}

// Reassigning reports whether a reassignment is running.
func (p *Partition) Reassigning() bool { return len(p.Adding)+len(p.Removing) > 0 }

// Replication is the number of replicas without those that are being added.
func (p *Partition) Replication() int { return len(p.Replicas) - len(p.Adding) }

// Feature is a feature with a level.
type Feature struct {
	Name  string
	Level cluster.FeatureLevel
}

// InitialFeatures are the levels that a new cluster finalises. BaseLevelRecords follow them in the same command.
func InitialFeatures() []Feature {
	return []Feature{
		{VersionFeature, 1},
		{ELRFeature, 1},
		{GroupFeature, 1},
		{TransactionFeature, 0}, // 0 encodes version 2; see FeatureLevelIn
		{ShareFeature, 0},       // 0 encodes version 2; see SetFeature
		{StreamsFeature, 0},     // 0 encodes version 1
	}
}

// SupportedFeatures are the ranges of levels that this build registers.
func SupportedFeatures() map[string]request.FeatureRange {
	m := map[string]request.FeatureRange{}
	for _, f := range InitialFeatures() {
		m[f.Name] = request.FeatureRange{Min: min(f.Level, 1), Max: f.Level}
	}
	m[VersionFeature] = request.FeatureRange{Min: 1, Max: command.Level}
	m[GroupFeature] = request.FeatureRange{Min: 0, Max: 1}
	m[TransactionFeature] = request.FeatureRange{Min: 0, Max: 2}
	for name, level := range defaultGroupFeatureLevels {
		m[name] = request.FeatureRange{Min: 0, Max: level}
	}
	return m
}
