package placement

import (
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// Partitions fit exactly if the brokers' room, counted up to one replica of each partition,
// covers their replicas.
func TestPlaceRefusesOnlyWhatCannotFit(t *testing.T) {
	for seed := range uint64(2000) {
		rng := rand.New(rand.NewPCG(seed, 0))
		brokers, partitions := 1+rng.IntN(6), 1+rng.IntN(30)
		factor, room, usable := 1+rng.IntN(min(brokers, 3)), Capacity{}, 0
		var all []Broker
		for b := range cluster.BrokerID(brokers) {
			all = append(all, Broker{ID: b, Rack: string(rune('a' + b%3)), Running: true})
			if rng.IntN(5) > 0 {
				room[b] = ReplicaUsage{Held: rng.IntN(10), Limit: 1 + rng.IntN(30)}
			}
			usable += min(room.Remaining("t", b), partitions)
		}
		before, pl := maps.Clone(room), New(all, rng)
		pl.SetCapacity(room)
		lists := pl.Place("t", partitions, factor)
		require.Equal(t, usable >= partitions*factor, lists != nil, "seed %d", seed)
		require.Empty(t, before.Reserve("t", slices.Concat(lists...)), "seed %d", seed)
		require.Equal(t, before, room, "it counts its choices, and nothing of a refusal: seed %d", seed)
		for _, list := range lists {
			require.Len(t, slices.Compact(slices.Sorted(slices.Values(list))), factor)
		}
		require.Len(t, pl.Place("__consumer_offsets", 50, factor), 50)
		require.Equal(t, before, room)
	}
}

func TestResizeKeepsSmallBrokersForTheLastPartitions(t *testing.T) {
	var brokers []Broker
	for b := range cluster.BrokerID(4) {
		brokers = append(brokers, Broker{ID: b, Running: true})
	}
	pl, room := New(brokers, rand.New(rand.NewPCG(1, 1))), Capacity{2: {Limit: 10}, 3: {Limit: 10}}
	pl.SetCapacity(room)
	var partitions []*Partition
	for range 20 {
		partitions = append(partitions, &Partition{Topic: "t", Replicas: []cluster.BrokerID{0}})
		pl.AddExistingPartition("t", []cluster.BrokerID{0})
	}
	pl.ChangeReplicationFactor(partitions, 3)
	for _, p := range partitions {
		require.Len(t, p.Replicas, 3)
	}
	require.Equal(t, Capacity{2: {10, 10}, 3: {10, 10}}, room)
}

func TestMovesFitInAnyOrderAndComeToAnEnd(t *testing.T) {
	for seed := range uint64(300) {
		rng := rand.New(rand.NewPCG(seed, 0))
		s := smallSite(rng, 1+rng.IntN(3))
		s.members[0].Leaving = rng.IntN(2) == 0
		limits := Capacity{}
		for _, m := range s.members {
			limits[m.ID] = ReplicaUsage{Limit: 1 + rng.IntN(1+len(s.partitions))}
		}
		for round := 0; ; round++ {
			require.Less(t, round, 20, "seed %d", seed)
			room := maps.Clone(limits)
			for _, p := range s.partitions {
				room.Add(p.Topic, 1, p.Replicas...)
			}
			plan := Rebalance(s.members, s.partitions, room, nil)
			if len(plan.Moves) == 0 {
				break
			}
			for _, m := range plan.Moves {
				require.Empty(t, room.Reserve(m.Topic, m.Added()), "seed %d", seed)
			}
			s.carryOut(t, plan)
		}
	}
}

func TestAShortageNamesDeletionLast(t *testing.T) {
	text := Capacity{1: {Held: 4, Limit: 4}}.ExplainShortage([]cluster.BrokerID{1})
	require.Regexp(t, `Add a broker.*ulimit.*broker\.replicas\.max.*Otherwise delete topics`, text)
}
