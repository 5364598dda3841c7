package replicas

import (
	"maps"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestRegistryAgreesWithAMap(t *testing.T) {
	var g registry
	want, rnd := map[cluster.TopicPartition]*replica{}, newRand(1)
	for range 2000 {
		tp := cluster.TopicPartition{
			Topic:     cluster.TopicID{byte(rnd.IntN(2))},
			Partition: rnd.Int32N(3*replicaBlockSize) - 1,
		}
		require.True(t, want[tp] == g.lookup(tp), tp)
		if rnd.IntN(2) == 0 {
			g.remove(tp)
			delete(want, tp)
			continue
		}
		r := new(replica)
		r.Meta.Topic, r.Key.Partition = tp.Topic, tp.Partition
		g.put(r)
		want[tp] = r
	}
	require.True(t, maps.Equal(want, maps.Collect(g.all())))

	for tp := range want {
		g.remove(tp)
	}
	for first := range g.blocks.Range {
		t.Errorf("the empty shelf of %v remains", first)
	}
}
