package txn

import (
	"cmp"
	"math"
	"slices"
	"time"

	"strandline/internal/cluster"
)

// Topic is the internal topic that stores transactional ids.
const Topic = cluster.TransactionsTopic

// State is the stage of an id's latest transaction. The numbers are Kafka's.
type State int8

// The states of a transaction.
const (
	Empty State = iota
	Ongoing
	PrepareCommit
	PrepareAbort
	CompleteCommit
	CompleteAbort
)

// stateNames ends with two states that Kafka has only in memory. They are valid
// in a filter, and match nothing.
var stateNames = []string{
	"Empty", "Ongoing", "PrepareCommit", "PrepareAbort", "CompleteCommit", "CompleteAbort", "Dead", "PrepareEpochFence",
}

// String returns Kafka's name of the state.
func (s State) String() string { return stateNames[s] }

// ParseState is the inverse of String.
func ParseState(name string) (State, bool) {
	i := slices.Index(stateNames, name)
	return State(max(i, 0)), i >= 0
}

// Completing reports whether the transaction is decided but may lack markers.
func (s State) Completing() bool { return s == PrepareCommit || s == PrepareAbort }

// IsOpen reports whether the transaction may hold back read_committed consumers.
func (s State) IsOpen() bool { return s == Ongoing || s.Completing() }

// Version2 is the transaction version of KIP-890, in which ending a transaction bumps the producer epoch.
const Version2 int16 = 2

// LastClientEpoch is the highest producer epoch given to a client. The epoch above it is reserved for fencing the
// client (T2).
const LastClientEpoch cluster.ProducerEpoch = math.MaxInt16 - 1

// Producer is one instance of a transactional producer.
type Producer struct {
	ID    cluster.ProducerID
	Epoch cluster.ProducerEpoch
}

// NoProducer stands for an instance that has no id yet.
var NoProducer = Producer{cluster.NoProducerID, cluster.NoProducerEpoch}

// Partition names a partition as Kafka's transaction records do.
type Partition struct {
	Topic     string
	Partition int32
}

func comparePartitions(a, b Partition) int {
	return cmp.Or(cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
}

// Metadata is the state of one transactional id. Methods never modify it.
type Metadata struct {
	// Producer is the current producer id and epoch. In PrepareCommit and PrepareAbort, the markers carry it.
	Producer Producer
	// LastEpoch is the producer's epoch before its latest bump, used to recognize retries. It is NoProducerEpoch for a
	// new producer instance.
	LastEpoch cluster.ProducerEpoch
	// PreviousID is the producer id that ran out of epochs. NextID replaces the
	// current id once the markers are written. Each may be NoProducerID.
	PreviousID, NextID cluster.ProducerID

	State      State
	Partitions []Partition // sorted
	Version    int16       // the transaction version of the latest change
	TimeoutMs  int32
	StartMs    int64 // start of the latest transaction; -1 in Empty
	UpdateMs   int64
}

// UnknownMetadata returns the Metadata of an id that has no record.
func UnknownMetadata() Metadata {
	return Metadata{
		Producer:   NoProducer,
		LastEpoch:  cluster.NoProducerEpoch,
		PreviousID: cluster.NoProducerID,
		NextID:     cluster.NoProducerID,
		StartMs:    -1,
	}
}

// Known reports whether the transactional id has a record in the transaction log.
func (m Metadata) Known() bool { return m.Producer.ID != cluster.NoProducerID }

// ClientProducer returns the producer id and epoch that the client must use next.
func (m Metadata) ClientProducer() Producer {
	if m.NextID != cluster.NoProducerID {
		return Producer{ID: m.NextID}
	}
	return m.Producer
}

// Has reports whether a partition is part of the transaction.
func (m Metadata) Has(p Partition) bool {
	_, found := slices.BinarySearchFunc(m.Partitions, p, comparePartitions)
	return found
}

// TopicPartitions are the partitions of one topic.
type TopicPartitions struct {
	Topic      string
	Partitions []int32
}

// Topics returns the transaction's partitions, grouped by topic.
func (m Metadata) Topics() []TopicPartitions {
	var topics []TopicPartitions
	for i, p := range m.Partitions {
		if i == 0 || p.Topic != m.Partitions[i-1].Topic {
			topics = append(topics, TopicPartitions{Topic: p.Topic})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, p.Partition)
	}
	return topics
}

// Age returns how long the transaction has run by the wall clock. A start in the
// future counts as now, so a wrong clock delays an abort by one timeout at most.
func (m Metadata) Age(now time.Time) time.Duration { return max(0, now.Sub(time.UnixMilli(m.StartMs))) }

// Expired reports whether the id has been idle for the given time.
func (m Metadata) Expired(now time.Time, idleTimeout time.Duration) bool {
	return !m.State.IsOpen() && now.Sub(time.UnixMilli(m.UpdateMs)) >= idleTimeout
}
