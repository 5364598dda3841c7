package image

import (
	"iter"
	"maps"
	"slices"

	"strandline/internal/cluster"
)

// Entries gives the whole image as entries, sorted by key. It walks the image
// without a Delta, so the tests can hold the entries of deltas against it (M6).
func (i *Image) Entries() iter.Seq[Entry] {
	return func(yield func(Entry) bool) {
		if !yield(i.MetaEntry()) {
			return
		}
		for _, b := range i.brokers {
			if !yield(Entry{numberedEntryKey(brokerKey, nil, int32(b.ID)), encodeBroker(b)}) {
				return
			}
		}
		ids := slices.SortedFunc(maps.Keys(i.configs), func(a, b cluster.BrokerID) int {
			return int(int64(uint32(a)) - int64(uint32(b))) // the order of their keys
		})
		for _, id := range ids {
			if !yield(i.configEntry(id)) {
				return
			}
		}
		for r := range i.access.Rows() {
			if !yield(accessEntry(r)) {
				return
			}
		}
		for id := range i.ConfiguredGroups() {
			if !yield(i.groupEntry(id)) {
				return
			}
		}
		for _, e := range append(i.movementEntries(), i.nodeEntries()...) {
			if !yield(e) {
				return
			}
		}
		i.topicEntries(yield)
	}
}

func (i *Image) topicEntries(yield func(Entry) bool) {
	for id, t := range i.byID.From(nil) {
		for n, p := range t.Partitions {
			if !yield(Entry{numberedEntryKey(partitionKey, id, int32(n)), encodePartition(p)}) {
				return
			}
		}
	}
	pendingIDs := slices.SortedFunc(maps.Keys(i.pending), func(a, b cluster.TopicID) int {
		return slices.Compare(a[:], b[:])
	})
	for _, id := range pendingIDs {
		if !yield(Entry{topicIDKey(pendingKey, id), encodePendingTopic(i.pending[id])}) {
			return
		}
	}
	for _, id := range pendingIDs {
		for n, p := range i.pending[id].partitions {
			if !yield(Entry{numberedEntryKey(pendingPartitionKey, id[:], i.pending[id].first+int32(n)), encodePartition(p)}) {
				return
			}
		}
	}
	for id, t := range i.byID.From(nil) {
		if !yield(Entry{append([]byte{topicKey}, id...), encodeTopic(t, int32(len(t.Partitions)))}) {
			return
		}
	}
}
