package background

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryIsTrimmedOnlyWhenQuietAndLarge(t *testing.T) {
	const mib = 1 << 20
	require.True(t, shouldReleaseMemory(heapStats{}, heapStats{allocated: mib, live: 400 * mib, held: 700 * mib}))
	require.False(t, shouldReleaseMemory(heapStats{}, heapStats{allocated: 100 * mib, live: 400 * mib, held: 700 * mib}),
		"busy")
	require.False(t, shouldReleaseMemory(heapStats{}, heapStats{live: 20 * mib, held: 60 * mib}), "small")
	require.False(t, shouldReleaseMemory(heapStats{}, heapStats{live: 400 * mib, held: 390 * mib}), "no surplus")
	require.Positive(t, readHeap().held)
}
