package streams

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
)

// counts are the partition counts of a cluster's topics.
type counts map[string]int32

func (c counts) of(topic string) int32 { return c[topic] }

// joined re-keys orders, and joins them with users in a store.
func joined() Topology {
	return Topology{Subtopologies: []Subtopology{
		{ID: "0", Sources: []string{"orders"}, Sinks: []string{"by-user"}},
		{
			ID:           "1",
			Sources:      []string{"users"},
			Repartitions: []InternalTopic{{Name: "by-user"}},
			Changelogs: []InternalTopic{{
				Name:        "store",
				Replication: 3,
				Configs:     []KeyValue{{"cleanup.policy", "compact"}},
			}},
			Copartitions: []Copartition{{Sources: []int16{0}, Repartitions: []int16{0}}},
		},
	}}
}

func TestAJoinSizesItsRepartitionTopicAndChangelog(t *testing.T) {
	l := joined().computeLayout(counts{"orders": 5, "users": 3}.of)
	require.Equal(t, &Status{MissingInternalTopics, "Internal topics are missing: by-user, store"}, l.problem)
	require.Equal(t, []InternalTopic{
		{Name: "by-user", Partitions: 3}, {"store", 3, 3, []KeyValue{{"cleanup.policy", "compact"}}},
	}, l.missing)
	require.Equal(t, map[string]int32{"0": 5, "1": 3}, l.tasks)
}

func TestTopicsThatKeepAGroupFromBeingReady(t *testing.T) {
	for want, c := range map[string]struct {
		code   StatusCode
		topics counts
		change func(*Subtopology)
	}{
		"Source topics orders, users are missing.": {MissingSourceTopics, nil, nil},
		"store has different number of partitions: expected 3, found 2": {
			IncorrectlyPartitionedTopics, counts{"orders": 5, "users": 3, "store": 2}, nil,
		},
		"[{by-user=4, users=3}]": {
			IncorrectlyPartitionedTopics,
			counts{"orders": 5, "users": 3},
			func(s *Subtopology) { s.Repartitions[0].Partitions = 4 },
		},
		"[{more=2, users=3}]": {
			IncorrectlyPartitionedTopics, counts{"orders": 5, "users": 3, "more": 2}, func(s *Subtopology) {
				s.Sources, s.Copartitions[0].Sources = []string{"users", "more"}, []int16{0, 1}
			},
		},
		"has 20003 tasks, at most 20000": {
			IncorrectlyPartitionedTopics, counts{"orders": topologyTasksMax, "users": 3}, nil,
		},
	} {
		topology := joined()
		if c.change != nil {
			c.change(&topology.Subtopologies[1])
		}
		l := topology.computeLayout(c.topics.of)
		require.Equal(t, c.code, l.problem.Code, want)
		require.Contains(t, l.problem.Detail, want)
		require.Empty(t, l.missing)
	}
}

func TestInvalidTopologies(t *testing.T) {
	require.NoError(t, joined().check())
	for want, change := range map[string]func(t *Topology, second *Subtopology){
		"1001 subtopologies, at most 1000": func(t *Topology, _ *Subtopology) {
			t.Subtopologies = make([]Subtopology, 1001)
		},
		"bytes, at most 524288": func(_ *Topology, s *Subtopology) {
			s.ID = strings.Repeat("x", topologyBytesMax)
		},
		"two subtopologies":        func(_ *Topology, s *Subtopology) { s.ID = "0" },
		"reads no topic":           func(t *Topology, _ *Subtopology) { t.Subtopologies[0].Sources = nil },
		"changelog topic store":    func(_ *Topology, s *Subtopology) { s.Changelogs[0].Partitions = 1 },
		"has -1 partitions":        func(_ *Topology, s *Subtopology) { s.Repartitions[0].Partitions = -1 },
		"copartition group":        func(_ *Topology, s *Subtopology) { s.Copartitions[0].Sources[0] = 1 },
		"no subtopology writes it": func(t *Topology, _ *Subtopology) { t.Subtopologies[0].Sinks = nil },
		"only a loop does": func(t *Topology, _ *Subtopology) {
			t.Subtopologies = []Subtopology{{Repartitions: []InternalTopic{{Name: "r"}}, Sinks: []string{"r"}}}
		},
	} {
		topology := joined()
		change(&topology, &topology.Subtopologies[1])
		require.ErrorIs(t, topology.check(), ErrInvalidTopology, want)
		require.ErrorContains(t, topology.check(), want)
	}
}

// The creation of topics may stop anywhere. What is missing then still fits what was created.
func TestCreatingTheMissingTopicsMakesAnyTopologyReady(t *testing.T) {
	for seed := range uint64(500) {
		r, topics := rand.New(rand.NewPCG(seed, 2)), counts{}
		parts := make([]Subtopology, 1+r.IntN(6))
		for i := range parts {
			s, together := &parts[i], Copartition{}
			s.ID, s.Changelogs = fmt.Sprint(i), []InternalTopic{{Name: fmt.Sprint("log", i)}}
			if i == 0 || r.IntN(2) == 0 {
				s.Sources, together.Sources = []string{fmt.Sprint("in", i)}, []int16{0}
				topics[s.Sources[0]] = 1 + r.Int32N(8)
			}
			for j := range min(i, 1+r.IntN(2)) {
				name, writer := fmt.Sprint("re", i, "-", j), &parts[r.IntN(i)]
				writer.Sinks, s.Repartitions = append(writer.Sinks, name), append(s.Repartitions, InternalTopic{Name: name})
				together.Repartitions = append(together.Repartitions, int16(j))
			}
			if r.IntN(2) == 0 {
				s.Copartitions = []Copartition{together}
			}
		}
		r.Shuffle(len(parts), func(i, j int) { parts[i], parts[j] = parts[j], parts[i] })
		topology := Topology{Subtopologies: parts}
		require.NoError(t, topology.check(), seed)
		l := topology.computeLayout(topics.of)
		for ; l.problem != nil; l = topology.computeLayout(topics.of) {
			require.Equal(t, MissingInternalTopics, l.problem.Code, "seed %d: %s", seed, l.problem.Detail)
			made := l.missing[r.IntN(len(l.missing))]
			topics[made.Name] = made.Partitions
		}
		for _, s := range parts {
			require.Equal(t, l.tasks[s.ID], topics[s.Changelogs[0].Name], seed)
			for _, name := range s.Inputs() {
				require.Positive(t, topics[name], seed)
				require.True(t, topics[name] == l.tasks[s.ID] || (topics[name] < l.tasks[s.ID] && s.Copartitions == nil), seed)
			}
		}
	}
}

func TestRepeatsAreRefusedButAStoredTopologyLoads(t *testing.T) {
	for _, parts := range [][]Subtopology{
		{{Sources: []string{"t", "t"}}},
		{{ID: "0", Sources: []string{"t"}}, {ID: "1", Sources: []string{"t"}}},
		{{Sources: []string{"t"}, Repartitions: []InternalTopic{{Name: "t", Partitions: 1}}}},
		{{ID: strings.Repeat("x", subtopologyIDBytesMax+1), Sources: []string{"t"}}},
	} {
		topology := Topology{Subtopologies: parts}
		require.ErrorIs(t, Request{MemberID: "m", Owned: &Assignment{}, Topology: &topology}.Check(), ErrInvalidTopology)
		require.NoError(t, topology.check())
		require.Contains(t, topology.computeLayout(counts{"t": 1}.of).problem.Detail, "Delete the group")
	}
	owned := &Assignment{Standby: []Task{{Subtopology: strings.Repeat("x", subtopologyIDBytesMax+1)}}}
	require.ErrorContains(t, Request{MemberID: "m", MemberEpoch: 1, Owned: owned}.Check(), "the id of a subtopology")
}
