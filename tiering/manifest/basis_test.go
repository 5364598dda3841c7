package manifest

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/request"
)

func TestAnIDTellsItsBasis(t *testing.T) {
	for range 100 {
		id := cluster.NewSegmentID()
		require.Zero(t, BasisOf(id))
		require.Zero(t, BasisOf(MarkOverlappingUpload(id)))
		require.Equal(t, id, MarkBasis(id, 0))
		require.EqualValues(t, 1<<40+7, BasisOf(MarkBasis(id, 1<<40+7)))
		require.EqualValues(t, basisMax, BasisOf(MarkBasis(id, CounterMax)))
		require.True(t, IsOverlappingUpload(MarkBasis(MarkOverlappingUpload(id), 5)))
		require.False(t, IsOverlappingUpload(MarkBasis(id, 5)))
	}
	stored := cluster.SegmentID{8: 0xe3, 14: 1, 15: 2}
	require.EqualValues(t, 258, BasisOf(stored))
}

func TestShortfallOf(t *testing.T) {
	for name, c := range map[string]struct {
		bases []cluster.Offset // of objects with ten offsets each
		end   cluster.Offset
		epoch cluster.LeaderEpoch
		want  Shortfall
	}{
		"as written":                  {[]cluster.Offset{0, 0}, 20, 0, Shortfall{}},
		"caught up":                   {[]cluster.Offset{0, 30, 0}, 30, 0, Shortfall{}},
		"one offset is missing":       {[]cluster.Offset{0, 31, 0}, 30, 0, Shortfall{10, 31}},
		"a later leader relies less":  {[]cluster.Offset{50, 20, 0}, 30, 7, Shortfall{0, 50}},
		"a successor was removed too": {[]cluster.Offset{11, 50, 0}, 30, 0, Shortfall{0, 50}},
		"an earlier outage":           {[]cluster.Offset{10, 50, 0}, 30, 0, Shortfall{10, 50}},
		"an object after the end":     {[]cluster.Offset{0, 50}, 10, 0, Shortfall{}},
		"cut inside an object":        {[]cluster.Offset{0, 20}, 15, 0, Shortfall{10, 20}},
		"recovered since":             {[]cluster.Offset{0, 50}, 20, cluster.LeaderEpochGap, Shortfall{}},
	} {
		var objects []request.SegmentSpan
		for i, basis := range c.bases {
			objects = append(
				objects,
				request.SegmentSpan{ID: MarkBasis(cluster.SegmentID{}, basis), Base: cluster.Offset(10 * i)},
			)
		}
		require.Equal(t, c.want, ShortfallOf(slices.Values(objects), c.end, c.epoch), name)
	}
}
