package request

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestSkippedOffsetsCountOnce(t *testing.T) {
	s := SkippedOffsets{}.With(OffsetRange{30, 40}, OffsetRange{10, 20}, OffsetRange{50, 50})
	require.Equal(t, []OffsetRange{{5, 45}}, s.With(OffsetRange{5, 45}).Ranges)
	require.Equal(t, []OffsetRange{{10, 40}}, s.With(OffsetRange{20, 30}).Ranges)
	require.Equal(t, []OffsetRange{{10, 15}}, s.Below(15).Ranges)
	require.Equal(t, []OffsetRange{{10, 20}, {30, 40}}, s.With(OffsetRange{12, 14}).Ranges)
}

func TestSkippedOffsetsAreBounded(t *testing.T) {
	var s SkippedOffsets
	for range 2 {
		for i := range cluster.Offset(100) {
			s = s.With(OffsetRange{10 * i, 10*i + 3})
		}
		require.EqualValues(t, 300, s.Count())
		require.Len(t, s.Ranges, maxSkippedRanges)
	}
}

func TestMergedGapsKeepTheirBounds(t *testing.T) {
	var s SkippedOffsets
	for i := range cluster.Offset(maxSkippedRanges + 2) {
		s = s.With(OffsetRange{100 + 10*i, 103 + 10*i})
	}
	bounds := func(s SkippedOffsets) []int64 { return []int64{int64(s.EarlierFrom), int64(s.EarlierEnd), s.Earlier} }
	require.Equal(t, []int64{100, 113, 6}, bounds(s))
	require.Equal(t, s, s.With())
	require.Equal(t, []int64{50, 113, 6}, bounds(s.With(OffsetRange{50, 60})))
	require.Equal(t, []int64{100, 102, 2}, bounds(s.Below(102)))
	require.Zero(t, s.Below(90).Count())
}
