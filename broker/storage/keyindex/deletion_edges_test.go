package keyindex

import (
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// cursorOver returns a cursor whose offsets end with the error, if there is one.
func cursorOver(t *testing.T, dead []cluster.Offset, err error) *DeadCursor {
	d := newDeadCursor(func(yield func(cluster.Offset, error) bool) {
		for _, offset := range dead {
			if !yield(offset, nil) {
				return
			}
		}
		if err != nil {
			yield(0, err)
		}
	})
	t.Cleanup(d.Close)
	return d
}

func TestTheCursorFindsExactlyTheDeadOffsets(t *testing.T) {
	for _, count := range []int{0, 1, cursorChunkOffsets, cursorChunkOffsets + 1, 3 * cursorChunkOffsets} {
		var dead []cluster.Offset
		for i := range count {
			dead = append(dead, cluster.Offset(i*3/2))
		}
		for _, step := range []cluster.Offset{1, 7, 2 * cursorChunkOffsets} {
			d := cursorOver(t, dead, nil)
			for offset := cluster.Offset(0); offset < cluster.Offset(2*count+2); offset += step {
				has, err := d.Has(offset)
				require.NoError(t, err)
				require.Equal(t, slices.Contains(dead, offset), has, "offset %d of %d", offset, count)
			}
		}
	}
}

func TestTheCursorKeepsAnError(t *testing.T) {
	d := cursorOver(t, []cluster.Offset{1}, ErrCorrupt)
	for _, offset := range []cluster.Offset{2, 3} {
		_, err := d.Has(offset)
		require.ErrorIs(t, err, ErrCorrupt)
	}
}
