package consume

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"
)

// Partition 0 has gaps from compaction, partition 1 has timestamps out of order,
// and partition 2 is empty.
func TestLastRecords(t *testing.T) {
	stored := []recordPosition{{0, 5, 10}, {0, 40, 30}, {0, 999, 50}, {1, 0, 20}, {1, 1, 90}, {1, 2, 40}}
	read := func(windows map[int32]offsetSpan, take func(recordPosition)) error {
		for _, m := range stored {
			if w := windows[m.partition]; w.from <= m.offset && m.offset < w.end {
				take(m)
			}
		}
		return nil
	}
	for n, from := range map[int64][2]int64{
		1:             {999, 3},
		2:             {999, 2},
		3:             {999, 1},
		4:             {40, 1},
		5:             {40, 0},
		math.MaxInt64: {5, 0},
	} {
		got, err := spansOfNewestRecords(map[int32]offsetSpan{0: {2, 1000}, 1: {0, 3}, 2: {7, 7}}, n, read)
		require.NoError(t, err)
		require.Equal(t, map[int32]offsetSpan{0: {from[0], 1000}, 1: {from[1], 3}, 2: {7, 7}}, got, n)
	}
}
