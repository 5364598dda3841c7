package groupcoord

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestOffsetsMarksTheTopicThatItsLimitSplits(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		k.commitAll("g", "t", 2)
		k.commitAll("g", "u", 2)
		for limit, partial := range map[int]bool{1: true, 2: false, 3: true, 4: false} {
			offsets, _ := k.groups.Offsets(t.Context(), limit)
			require.Equal(t, partial, offsets[limit-1].Partial, limit)
		}
	})
}
