package consumer

import (
	"cmp"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/broker/group/classic"
	"strandline/broker/group/roster"
	"strandline/internal/cluster"
)

// world is the topics of a cluster.
type world struct {
	byName           map[string]Topic
	former           map[string]Topic // deleted ones
	hidden           map[string]bool
	version, created int64
}

func newWorld() *world {
	return &world{
		byName:  map[string]Topic{},
		former:  map[string]Topic{},
		hidden:  map[string]bool{},
		version: 1,
		created: 1,
	}
}

// idOf is the id of a topic of these tests; one that was created again under its
// name has another.
func idOf(name string, incarnation byte) (id cluster.TopicID) {
	copy(id[:15], name)
	id[15] = incarnation
	return id
}

func (w *world) set(name string, partitions int32, racks [][]string) {
	w.version++
	t, ok := w.byName[name]
	if !ok {
		w.created = w.version
		t = Topic{ID: idOf(name, byte(w.version)), Name: name}
	}
	t.Partitions, t.Racks = partitions, racks
	w.byName[name] = t
}

func (w *world) remove(name string) {
	w.version++
	w.former[name] = w.byName[name]
	delete(w.byName, name)
}

func (w *world) Topic(name string) (Topic, bool) { t, ok := w.byName[name]; return t, ok }
func (w *world) Version() int64                  { return w.version }
func (w *world) CreatedVersion() int64           { return w.created }

func (w *world) PartitionCount(name string) int32 { return w.byName[name].Partitions }

func (w *world) TopicByID(id cluster.TopicID) (Topic, bool) {
	for _, t := range w.byName {
		if t.ID == id {
			return t, true
		}
	}
	return Topic{}, false
}

func (w *world) Names() iter.Seq[string] {
	return func(yield func(string) bool) {
		for name := range w.byName {
			if !w.hidden[name] && !yield(name) {
				return
			}
		}
	}
}

// nameOf is the name that idOf was given.
func nameOf(id cluster.TopicID) string { return strings.TrimRight(string(id[:15]), "\x00") }

// view holds the latest record of each of a group's keys.
type view map[string]group.Record

func (v view) add(t require.TestingT, records []group.Record) {
	for _, r := range records {
		k, err := group.AppendViewKey(nil, r.Key)
		require.NoError(t, err)
		if r.Value == nil {
			delete(v, string(k))
		} else {
			v[string(k)] = r
		}
	}
}

func (v view) records() []group.Record {
	var list []group.Record
	for _, k := range slices.Sorted(maps.Keys(v)) {
		list = append(list, v[k])
	}
	return list
}

// hard is the state of a group that records say, and what follows from it, in
// words.
func hard(g *Group) string {
	var out strings.Builder
	fmt.Fprintf(&out, "epoch %d, hash %x, target %d at %v, partitions record %t\n",
		g.Epoch, g.Hash, g.Target.Epoch, g.Target.At, g.partitionsRecord)
	for _, id := range slices.Sorted(maps.Keys(g.Members)) {
		m := g.Members[id]
		fmt.Fprintf(&out, "%s: %x, %s\n", id, m.memberValue.Encode(), showCurrent(m.CurrentAssignment))
	}
	for _, id := range slices.Sorted(maps.Keys(g.Targets)) {
		fmt.Fprintf(&out, "target of %s: %s\n", id, shown(g.Targets[id].List()))
	}
	for _, e := range slices.Sorted(maps.Keys(g.regexes)) {
		fmt.Fprintf(&out, "%s: %v\n", e, g.regexes[e])
	}
	for _, topic := range roster.SortedTopics(g.Holders) {
		fmt.Fprintf(&out, "%s is held by %v\n", nameOf(topic), g.Holders[topic])
	}
	fmt.Fprintln(&out, g.Instances, g.byName, g.byRegex, g.regexMembers, g.assignors, g.classicMembers,
		g.classicProtocols)
	return out.String()
}

// checkGroup holds a group against its invariants, and against what a group
// loaded from its records is.
func checkGroup(t require.TestingT, g *Group, c Config, v view) {
	require.GreaterOrEqual(t, g.Epoch, g.Target.Epoch, "C4: the group's epoch and its target's")
	held := map[topicPartition]string{}
	for id, m := range g.Members {
		require.LessOrEqual(t, m.Epoch, g.Target.Epoch, "C4: the target's epoch and that of %s", id)
		for _, h := range []partitionEpochs{m.Assigned, m.Revoking} {
			for topic, partitions := range h {
				require.NotEmpty(t, partitions)
				for p := range partitions {
					at := topicPartition{topic, p}
					require.Empty(t, held[at], "C1: %s-%d is held by %s too", nameOf(topic), p, id)
					held[at] = id
					require.Equal(t, id, g.Holders[topic][p])
				}
			}
		}
	}
	n := 0
	for _, partitions := range g.Holders {
		n += len(partitions)
	}
	require.Len(t, held, n)
	if g.ID() == "" || len(v) == 0 {
		return
	}
	loaded, err := Load(zeroTime, c, g.ID(), v.records())
	require.NoError(t, err)
	require.Equal(t, hard(g), hard(loaded))
}

// shown writes partitions as people read them: a-0-2 are partitions 0 to 2 of a.
func shown(list []group.TopicPartitions) string {
	var words []string
	for _, t := range list {
		words = append(words, nameOf(t.Topic)+":"+ranges(t.Partitions))
	}
	return "[" + strings.Join(words, " ") + "]"
}

func ranges(partitions []int32) string {
	var words []string
	for i := 0; i < len(partitions); {
		j := i
		for j+1 < len(partitions) && partitions[j+1] == partitions[j]+1 {
			j++
		}
		word := fmt.Sprint(partitions[i])
		if j > i {
			word += fmt.Sprintf("-%d", partitions[j])
		}
		words = append(words, word)
		i = j + 1
	}
	return strings.Join(words, ",")
}

func showHolding(h partitionEpochs) string {
	var words []string
	for _, topic := range h.Topics() {
		byEpoch := map[int32][]int32{}
		for _, p := range h.Partitions(topic) {
			byEpoch[h[topic][p]] = append(byEpoch[h[topic][p]], p)
		}
		for _, epoch := range slices.SortedFunc(maps.Keys(byEpoch), cmp.Compare[int32]) {
			words = append(words, fmt.Sprintf("%s:%s@%d", nameOf(topic), ranges(byEpoch[epoch]), epoch))
		}
	}
	return "[" + strings.Join(words, " ") + "]"
}

// Assignors are the names of the server-side assignors, the default first.
func Assignors() []string { return []string{Uniform, Range} }

// DefaultConfig has Apache Kafka's defaults.
func DefaultConfig() Config {
	return Config{
		MaxSize:        1<<31 - 1,
		SessionTimeout: 45 * time.Second, HeartbeatInterval: 5 * time.Second,
		AssignmentInterval: time.Second, RegexRefreshInterval: 10 * time.Minute,
		Assignors: Assignors(), Migration: Bidirectional,
		Classic: classic.Config{
			InitialRebalanceDelay: 3 * time.Second,
			MinSessionTimeout:     6 * time.Second,
			MaxSessionTimeout:     30 * time.Minute,
			MaxSize:               1<<31 - 1,
			Offsets:               group.OffsetConfig{MetadataMax: 4096, Retention: 7 * 24 * time.Hour},
		},
	}
}

func countOf(a assignment) int {
	n := 0
	for _, partitions := range a {
		n += len(partitions)
	}
	return n
}
