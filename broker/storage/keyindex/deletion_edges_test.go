package keyindex

import (
	"iter"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestTheCursorFindsExactlyTheDeadOffsets(t *testing.T) {
	dead := []cluster.Offset{0, 2, 3}
	d := DeadCursor{at: cluster.NoOffset, more: true}
	d.next, d.stop = iter.Pull2(func(yield func(cluster.Offset, error) bool) {
		for _, offset := range dead {
			if !yield(offset, nil) {
				return
			}
		}
	})
	defer d.Close()
	for offset := range cluster.Offset(5) {
		has, err := d.Has(offset)
		require.NoError(t, err)
		require.Equal(t, slices.Contains(dead, offset), has, "offset %d", offset)
	}
}
