package due

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestASetReturnsEachMemberOnceAndInOrder(t *testing.T) {
	var s Set
	require.Empty(t, s.Sorted())
	var added []cluster.TopicPartition
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		tp := cluster.TopicPartition{Topic: cluster.TopicID{byte(random.IntN(3))}, Partition: random.Int32N(256)}
		s.Add(tp)
		added = append(added, tp)
	}
	slices.SortFunc(added, cluster.ComparePartitions)
	require.Equal(t, slices.Compact(added), s.Sorted())
	require.Len(t, s.blocks, 3*256/64)
}
