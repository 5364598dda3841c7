package roster

import (
	"bytes"
	"maps"
	"slices"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

// Assignment maps topic ids to sorted, distinct partition numbers. Topics without partitions have no entry. It must not
// be modified once it is a member's target assignment.
type Assignment map[cluster.TopicID][]int32

// Topics returns the sorted topic ids.
func (a Assignment) Topics() []cluster.TopicID { return SortedTopics(a) }

// Has reports whether the partition is in a.
func (a Assignment) Has(topic cluster.TopicID, partition int32) bool {
	_, ok := slices.BinarySearch(a[topic], partition)
	return ok
}

// Equal reports whether both have the same partitions.
func (a Assignment) Equal(b Assignment) bool { return maps.EqualFunc(a, b, slices.Equal) }

// Normalize sorts the partitions and removes duplicates.
func (a Assignment) Normalize() {
	for topic, partitions := range a {
		slices.Sort(partitions)
		a[topic] = slices.Compact(partitions)
	}
}

// List returns a copy of the assignment, sorted by topic id.
func (a Assignment) List() []group.TopicPartitions {
	list := make([]group.TopicPartitions, 0, len(a))
	for _, topic := range a.Topics() {
		list = append(list, group.TopicPartitions{Topic: topic, Partitions: slices.Clone(a[topic])})
	}
	return list
}

// PartitionEpochs maps a member's partitions to the epochs at which they were assigned. Topics
// without partitions have no entry. It is immutable once a member has it.
type PartitionEpochs map[cluster.TopicID]map[int32]int32

// Topics returns the sorted topic ids.
func (e PartitionEpochs) Topics() []cluster.TopicID { return SortedTopics(e) }

// Partitions are the partitions of a topic, in order.
func (e PartitionEpochs) Partitions(topic cluster.TopicID) []int32 {
	return slices.Sorted(maps.Keys(e[topic]))
}

// Add adds a partition that was assigned at epoch.
func (e PartitionEpochs) Add(topic cluster.TopicID, partition, epoch int32) {
	if e[topic] == nil {
		e[topic] = map[int32]int32{}
	}
	e[topic][partition] = epoch
}

// AddAll adds the partitions of other.
func (e PartitionEpochs) AddAll(other PartitionEpochs) {
	for topic, partitions := range other {
		for p, epoch := range partitions {
			e.Add(topic, p, epoch)
		}
	}
}

// Has reports whether the partition is in e.
func (e PartitionEpochs) Has(topic cluster.TopicID, partition int32) bool {
	_, ok := e[topic][partition]
	return ok
}

// Equal reports whether both have the same partitions and epochs.
func (e PartitionEpochs) Equal(other PartitionEpochs) bool {
	return maps.EqualFunc(e, other, maps.Equal)
}

// Assignment returns the partitions without their epochs.
func (e PartitionEpochs) Assignment() Assignment {
	a := make(Assignment, len(e))
	for topic := range e {
		a[topic] = e.Partitions(topic)
	}
	return a
}

// SortedTopics are the keys of m, in order.
func SortedTopics[V any](m map[cluster.TopicID]V) []cluster.TopicID {
	return slices.SortedFunc(maps.Keys(m), CompareTopics)
}

// CompareTopics orders topic ids.
func CompareTopics(a, b cluster.TopicID) int { return bytes.Compare(a[:], b[:]) }
