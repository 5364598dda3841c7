package main

import (
	"fmt"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"
)

// onBroker1 is a lone broker's partitions, as one topic or as one topic each.
func onBroker1(count int, oneTopic bool) (all []*placed) {
	for i := range int32(count) {
		p := &placed{topic: "t", partition: i, leader: 1, replicas: []int32{1}, isr: []int32{1}}
		if !oneTopic {
			p.topic, p.partition = fmt.Sprint("t", i), 0
		}
		all = append(all, p)
	}
	return all
}

func TestGrowingSpreadsReplicasAndLeaders(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		brokers := rapid.IntRange(2, 7).Draw(t, "brokers")
		factor := rapid.IntRange(2, brokers).Draw(t, "factor")
		all := onBroker1(rapid.IntRange(1, 60).Draw(t, "partitions"), rapid.Bool().Draw(t, "one topic"))
		racks := map[int32]string{}
		for id := range int32(brokers) {
			racks[id+1] = ""
		}
		planReplicas(racks, all, nil, factor)
		replicas, leaders := make([]int, brokers), make([]int, brokers)
		for _, p := range all {
			require.Len(t, slices.Compact(slices.Sorted(slices.Values(p.replicas))), factor)
			leaders[p.replicas[0]-1]++
			for _, id := range p.replicas {
				replicas[id-1]++
			}
		}
		require.Equal(t, len(all), replicas[0], "existing replicas stay")
		require.LessOrEqual(t, slices.Max(replicas[1:])-slices.Min(replicas[1:]), 1, replicas)
		// With a replica on every broker, nothing limits the choice of leaders.
		require.LessOrEqual(t, slices.Max(leaders)-slices.Min(leaders), 1+min(1, brokers-factor), leaders)
	})
}

func TestPlansUseAsManyRacksAsPossible(t *testing.T) {
	racks := map[int32]string{1: "a", 2: "a", 3: "a", 4: "b", 5: "b", 6: "c"}
	all := onBroker1(20, true)
	for _, factor := range []int{2, 3, 6, 3, 2} {
		planReplicas(racks, all, nil, factor)
		for _, p := range all {
			used := map[string]bool{}
			for _, id := range p.replicas {
				used[racks[id]] = true
			}
			require.Len(t, used, min(factor, 3), p.replicas)
			p.isr = slices.Clone(p.replicas)
		}
	}
}

func TestShrinkingKeepsReplicasThatAreInSync(t *testing.T) {
	racks := map[int32]string{2: "", 3: ""}
	p := &placed{replicas: []int32{1, 2, 3}, isr: []int32{3}}
	busy := []*placed{{replicas: []int32{3}}, {replicas: []int32{3}}}
	planReplicas(racks, []*placed{p}, busy, 2)
	require.ElementsMatch(t, []int32{2, 3}, p.replicas)
	planReplicas(racks, []*placed{p}, busy, 1)
	require.Equal(t, []int32{3}, p.replicas)
}

func TestResizeSparesInternalAndOfflinePartitions(t *testing.T) {
	r := &resize{topicFlags: &topicFlags{all: true, replication: 1}, last: layout{map[int32]string{1: "", 2: ""}, []*placed{
		{topic: "__consumer_offsets", leader: 1, replicas: []int32{1, 2}},
		{topic: "offline", leader: -1, replicas: []int32{1, 2}},
		{topic: "plain", leader: 1, replicas: []int32{1, 2}},
	}}}
	change, err := r.plan()
	require.NoError(t, err)
	require.Equal(t, r.last.partitions[2:], change)
	require.ErrorContains(t, r.failed.err(), "topic offline partition 0: LEADER_NOT_AVAILABLE")
}
