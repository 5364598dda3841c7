package segment

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestOnlyAStuckReaderHasTheActiveSegmentVerified(t *testing.T) {
	var re repeats
	read := func(second, start, end int64) bool {
		return re.add(rangeRead{Range: Range{Start: start, End: end}, at: time.Unix(second, 0), seek: start == 0})
	}
	for i := range int64(50) {
		for range 100 {
			require.False(t, read(i*3600, i, i+1), "readers that follow the tail")
		}
	}
	re = nil
	for i := range int64(60) {
		require.False(t, read(i, 1, i+2), "a fetch that waits for more bytes")
	}
	require.True(t, read(60, 1, 100), "a stuck reader of a growing log")
	for attempt := range int64(3) {
		require.Equal(t, attempt == 2, read(attempt, 0, 10), "a client that fetches ahead, fails and starts again")
		read(attempt, 10, 20)
	}
}
