package manifest

import (
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestSizesBehaveLikeAMap(t *testing.T) {
	keys := []string{"", "a/", "a/manifest-1", "a/1-x.seg", "a/00000000000000000000-AAAAAAAAAAAAAAAAAAAAAB.seg"}
	for i := range 12 {
		name := SegmentName{cluster.Offset(i / 2), cluster.SegmentID{byte(i)}}
		keys = append(keys, name.Key("a/"), name.Key("b/"))
	}
	for seed := range uint64(50) {
		random := rand.New(rand.NewPCG(seed, 0))
		var sizes Sizes
		want := map[string]int64{}
		for step := range int64(100) {
			clone, before := sizes.Clone(), maps.Clone(want)
			key := keys[random.IntN(len(keys))]
			require.Equal(t, want[key], sizes.Of(key))
			if random.IntN(3) == 0 {
				sizes.Delete(key)
				delete(want, key)
			} else {
				sizes.Set(key, step)
				want[key] = step
			}
			require.Equal(t, want, maps.Collect(sizes.All()))
			require.Len(t, want, sizes.Len())
			require.Equal(t, before, maps.Collect(clone.All()))
		}
	}
}

func TestSizesKeepNoKeyOfAListedSegment(t *testing.T) {
	var sizes Sizes
	l, tp := Layout{Location: "loc"}, cluster.TopicPartition{}
	for base := range cluster.Offset(100) {
		sizes.Set(l.SegmentPrefix(tp, base)+cluster.NewSegmentID().String()+SegmentSuffix, 1)
	}
	require.Empty(t, sizes.folders[l.PartitionPrefix(tp)].others)
}
