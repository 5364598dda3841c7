package rangecache

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

func TestOneDownloadTakesOnlyAdjacentRanges(t *testing.T) {
	planned := func(second Key) []*pendingRange {
		c := Cache{cfg: Config{MemoryLimitBytes: 1 << 30}, pending: map[Key]*pendingRange{}}
		return c.planDownloadLocked([]Key{{Bytes: 100}, second})
	}
	require.Len(t, planned(Key{Position: 100, Bytes: 100}), 2)
	require.Len(t, planned(Key{Position: 99, Bytes: 100}), 1, "an overlap")
	require.Len(t, planned(Key{Position: 101, Bytes: 100}), 1, "a gap")
	require.Len(t, planned(Key{Object: cluster.SegmentID{1}, Position: 100, Bytes: 100}), 1, "another object")
}
