package roster

import (
	"encoding/binary"
	"iter"
	"slices"
	"unicode/utf16"

	"github.com/zeebo/xxh3"

	"strandline/internal/cluster"
)

// Topic is the topic metadata that a group needs.
type Topic struct {
	ID   cluster.TopicID
	Name string
	// Racks lists the racks of each partition's replicas, or is nil if brokers have no racks. The assignors ignore racks,
	// but a change bumps the group epoch.
	Racks [][]string
	// Partitions is the topic's partition count.
	Partitions int32
}

// Topics gives a group access to the cluster's topics. It must not change during
// a call of a Group's method.
type Topics interface {
	// Topic returns the topic of that name.
	Topic(name string) (Topic, bool)
	// TopicByID returns the topic of that id.
	TopicByID(id cluster.TopicID) (Topic, bool)
	// Names yields, in any order, the topics that the requesting client may
	// describe. Regular expressions match only these.
	Names() iter.Seq[string]
	// Version increases whenever a topic, its partition count or its racks change, even across restarts and coordinator
	// moves.
	Version() int64
	// CreatedVersion is the Version at which a topic was last created, or an ACL changed.
	CreatedVersion() int64
}

// topicCache caches topic lookups, which may be expensive.
type topicCache struct {
	Topics
	byName map[string]topicLookup
	byID   map[cluster.TopicID]topicLookup
}

type topicLookup struct {
	Topic
	ok bool
}

// CacheTopics returns topics with a cache of its lookups.
func CacheTopics(topics Topics) Topics {
	return &topicCache{Topics: topics, byName: map[string]topicLookup{}, byID: map[cluster.TopicID]topicLookup{}}
}

func (t *topicCache) Topic(name string) (Topic, bool) {
	f, ok := t.byName[name]
	if !ok {
		f.Topic, f.ok = t.Topics.Topic(name)
		t.byName[name] = f
	}
	return f.Topic, f.ok
}

func (t *topicCache) TopicByID(id cluster.TopicID) (Topic, bool) {
	f, ok := t.byID[id]
	if !ok {
		f.Topic, f.ok = t.Topics.TopicByID(id)
		t.byID[id] = f
	}
	return f.Topic, f.ok
}

// HashTopics hashes the metadata of the named topics that exist (KIP-1101). It matches
// Apache Kafka's hash, so loading a log that Kafka wrote causes no rebalance.
func HashTopics(topics Topics, names iter.Seq[string]) uint64 {
	var b []byte
	for _, name := range slices.Sorted(names) {
		if t, ok := topics.Topic(name); ok {
			b = binary.LittleEndian.AppendUint64(b, HashTopic(t))
		}
	}
	if len(b) == 0 {
		return 0
	}
	return xxh3.Hash(b)
}

// HashTopic hashes one topic's metadata for HashTopics.
func HashTopic(t Topic) uint64 {
	b := []byte{0}
	b = binary.LittleEndian.AppendUint64(b, binary.BigEndian.Uint64(t.ID[:8]))
	b = binary.LittleEndian.AppendUint64(b, binary.BigEndian.Uint64(t.ID[8:]))
	b, _ = appendUTF16(b, t.Name)
	b = binary.LittleEndian.AppendUint32(b, uint32(t.Partitions))
	for p := range t.Partitions {
		b = binary.LittleEndian.AppendUint32(b, uint32(p))
		if int(p) >= len(t.Racks) {
			continue
		}
		for _, rack := range slices.Sorted(slices.Values(t.Racks[p])) {
			chars, units := appendUTF16(nil, rack)
			b = binary.LittleEndian.AppendUint32(b, units)
			b = append(b, chars...)
		}
	}
	return xxh3.Hash(b)
}

// appendUTF16 appends s as UTF-16, and also returns the number of code units.
func appendUTF16(b []byte, s string) ([]byte, uint32) {
	units := utf16.Encode([]rune(s))
	for _, u := range units {
		b = binary.LittleEndian.AppendUint16(b, u)
	}
	return binary.LittleEndian.AppendUint32(b, uint32(len(units))), uint32(len(units))
}

// NamedPartitions are partitions of a topic, in order.
type NamedPartitions struct {
	Topic      Topic
	Partitions []int32
}

// WithTopicNames lists the partitions of a with their topics. It omits deleted topics.
func WithTopicNames(topics Topics, a Assignment) []NamedPartitions {
	var list []NamedPartitions
	for _, id := range a.Topics() {
		if t, ok := topics.TopicByID(id); ok {
			list = append(list, NamedPartitions{Topic: t, Partitions: slices.Clone(a[id])})
		}
	}
	return list
}
