package backoff

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestPauseDoublesUpToTheLongest(t *testing.T) {
	for doublings, want := range map[int]time.Duration{
		-1:          3,
		0:           3,
		1:           6,
		2:           12,
		3:           24,
		4:           25,
		62:          25,
		64:          25,
		math.MaxInt: 25,
	} {
		require.Equal(t, want, Pause(doublings, 3, 25), doublings)
	}
	require.Equal(t, time.Second, Pause(0, time.Minute, time.Second))
}
