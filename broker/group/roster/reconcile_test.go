package roster

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
)

func TestOneStepTowardsTheTarget(t *testing.T) {
	stable := CurrentAssignment{Epoch: 4, Previous: 3, Assigned: held(epochs{0: 2, 1: 3})}
	revoking := CurrentAssignment{
		Epoch:    4,
		Previous: 4,
		State:    UnrevokedPartitions,
		Assigned: held(epochs{1: 3}),
		Revoking: held(epochs{0: 2}),
	}
	waiting := CurrentAssignment{Epoch: 5, Previous: 4, State: UnreleasedPartitions, Assigned: held(epochs{1: 3})}
	done := CurrentAssignment{Epoch: 5, Previous: 4, Assigned: held(epochs{1: 3, 2: 5})}
	for name, c := range map[string]struct {
		from, want          CurrentAssignment
		owned               []group.TopicPartitions
		taken, unsubscribed bool
	}{
		"revokes before it gets more":  {from: stable, owned: owning(0, 1), want: revoking},
		"has already given it up":      {from: stable, owned: owning(1), want: done},
		"still owns it":                {from: revoking, owned: owning(0, 1), want: revoking},
		"no list confirms nothing":     {from: revoking, want: revoking},
		"confirms the revocation":      {from: revoking, owned: owning(1), want: done},
		"waits for the previous owner": {from: revoking, owned: owning(1), taken: true, want: waiting},
		"gets a released partition": {
			from: waiting, want: CurrentAssignment{Epoch: 5, Previous: 5, Assigned: done.Assigned},
		},
		"stays at its target": {from: done, want: done},
		"gets no unsubscribed topic": {
			from: CurrentAssignment{Epoch: 4}, unsubscribed: true, want: CurrentAssignment{Epoch: 5, Previous: 4},
		},
		"revokes an unsubscribed topic": {
			from: done, unsubscribed: true,
			want: CurrentAssignment{Epoch: 5, Previous: 5, State: UnrevokedPartitions, Revoking: done.Assigned},
		},
		"has left an unsubscribed topic": {
			from: done, unsubscribed: true, owned: owning(), want: CurrentAssignment{Epoch: 5, Previous: 5},
		},
		"rejoins from an unknown state": {
			from: CurrentAssignment{State: Unknown}, owned: owning(),
			want: CurrentAssignment{Epoch: 5, Previous: 5, Assigned: held(epochs{1: 5, 2: 5})},
		},
	} {
		got := Reconciler{
			Target: Assignment{orders: {1, 2}},
			Epoch:  5,
			Owned:  c.owned,
			Prune:  c.unsubscribed,
			Reads:  func(cluster.TopicID) bool { return !c.unsubscribed },
			Free:   func(cluster.TopicID, int32) bool { return !c.taken },
		}.NextAssignment(c.from)
		assert.True(t, c.want.Equal(got), "%s: want %+v, got %+v", name, c.want, got)
	}
}

// R1 to R3. Members join, leave and change subscriptions at random, and act late on their assignments.
func TestNoPartitionEverHasTwoConsumers(t *testing.T) {
	topics := []cluster.TopicID{orders, {2}}
	for seed := range uint64(25) {
		rng, g := rand.New(rand.NewPCG(seed, 0)), newGroup()
		consumes, unsubscribed := map[string]Assignment{}, map[string]cluster.TopicID{}
		bump := func() { g.BumpEpoch(g.put, true, &oneTopic{}, slices.Values([]string{})) }
		assign := func() {
			ids := g.MemberIDs()
			targets := make([]Assignment, len(ids))
			for i := range targets {
				targets[i] = Assignment{}
			}
			for p := range int32(8) {
				if i, topic := rng.IntN(len(ids)), topics[p%2]; unsubscribed[ids[i]] != topic {
					targets[i][topic] = append(targets[i][topic], p)
				}
			}
			g.SetTargetAssignments(g.put, start, ids, targets)
		}
		heartbeat := func(m *Member, owned []group.TopicPartitions) {
			epoch, writes := m.Epoch, g.writes
			moved := g.Reconcile(g.put, m, owned, false, func(topic cluster.TopicID) bool {
				return unsubscribed[m.ID] != topic
			})
			require.Equal(t, g.writes > writes, moved, "seed %d", seed)
			require.True(t, epoch <= m.Epoch && m.Epoch <= g.Target.Epoch && g.Target.Epoch <= g.Epoch, "R3, seed %d", seed)
			for id, assignment := range consumes {
				for topic, partitions := range assignment {
					for _, p := range partitions {
						require.True(t, g.Holders[topic][p] == id && (id == m.ID || !m.Assigned.Has(topic, p)), "R1, seed %d", seed)
						require.True(t, id != m.ID || m.Epoch == epoch || g.Targets[id].Has(topic, p), "R2, seed %d", seed)
					}
				}
			}
		}
		for range 300 {
			id := fmt.Sprint(rng.IntN(4))
			switch m, event := g.Members[id], rng.IntN(20); {
			case m == nil:
				g.add(id, instanceID("i"+id), CurrentAssignment{})
				bump()
			case event == 0 && len(g.Members) > 1:
				g.DeleteMember(g.put, m)
				delete(consumes, id)
				bump()
			case event == 1:
				unsubscribed[id] = cluster.TopicID{byte(rng.IntN(3))}
				bump()
			case event < 5 && g.NeedsNewTargetAssignment(start, 0):
				assign()
			case event < 10:
				consumes[id] = m.Assigned.Assignment()
			case event < 13:
				heartbeat(m, nil)
			default:
				heartbeat(m, consumes[id].List())
			}
		}
		requireSameAfterReplay(t, g, rng)

		bump()
		require.Equal(t, group.Assigning, g.State())
		assign()
		require.Equal(t, group.Reconciling, g.State())
		for range 3 { // revoke, confirm, acquire
			for _, id := range g.MemberIDs() {
				consumes[id] = g.Members[id].Assigned.Assignment()
				heartbeat(g.Members[id], consumes[id].List())
			}
		}
		require.Equal(t, group.Stable, g.State(), "seed %d", seed)
		for id, m := range g.Members {
			require.Equal(t, g.Targets[id], m.Assigned.Assignment(), "seed %d", seed)
		}
	}
}

// requireSameAfterReplay loads a group's compacted log in a random order.
func requireSameAfterReplay(t *testing.T, g *testGroup, rng *rand.Rand) {
	keys, loaded := slices.Sorted(maps.Keys(g.log)), newGroup()
	var records []group.Record
	for _, i := range rng.Perm(len(keys)) {
		records = append(records, group.Record{Key: []byte(keys[i]), Value: g.log[keys[i]]})
	}
	require.NoError(t, loaded.Replay(records, decodeValue, loaded.apply))
	state := func(g *testGroup) []any {
		return []any{g.Epoch, g.Target, g.Targets, g.Instances, g.Holders, g.MemberIDs()}
	}
	require.Equal(t, state(g), state(loaded))
	for id, m := range g.Members {
		require.True(t, m.Equal(loaded.Members[id].CurrentAssignment), id)
	}
}
