package cleaner

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// TestSmallSegments is R8.
func TestSmallSegments(t *testing.T) {
	small := func(n int) []int64 { return slices.Repeat([]int64{4<<20 - 1}, n) }
	large := func(n int) []int64 { return slices.Repeat([]int64{4 << 20}, n) }
	for name, c := range map[string]struct {
		sizes             []int64
		segmentBytes      int64
		uploaded, removed int
	}{
		"at the limit":            {small(256), 1 << 30, 256, 0},
		"three years":             {small(26280), 1 << 30, 26280, 26280 - 256},
		"uploads are behind":      {small(1000), 1 << 30, 260, 4},
		"large ones do not count": {slices.Concat(small(256), large(300)), 1 << 30, 556, 0},
		"older large ones go too": {slices.Concat(large(2), small(1), large(2), small(256)), 1 << 30, 261, 3},
		"half of segment.bytes":   {small(300), 8<<20 - 2, 300, 0},
	} {
		state := RetentionState{Tiered: true, RemoteEnd: cluster.Offset(c.uploaded)}
		for i, size := range c.sizes {
			base := cluster.Offset(i)
			state.Segments = append(state.Segments, Segment{Base: base, Next: base + 1, Bytes: size, Sealed: true})
		}
		limits := RetentionLimits{Age: -1, Bytes: -1, LocalAge: -1, LocalBytes: -1}
		require.Empty(t, PlanRetention(state, limits).Removals, name)
		limits.SmallBytes = SmallSegmentBytes(c.segmentBytes)
		plan := PlanRetention(state, limits)
		require.Len(t, plan.Removals, c.removed, name)
		require.Zero(t, plan.LogStart, name)
		require.Empty(t, PlanRetention(apply(state, plan), limits).Removals, name)
	}
}
