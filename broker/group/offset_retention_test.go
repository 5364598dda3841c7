package group

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhatATopicAddsToTheRetentionOfOffsets(t *testing.T) {
	const day = 24 * time.Hour
	require.Equal(t, 3*day, ExtraOffsetRetention(true, false, 3*day))
	require.Equal(t, 3*day, ExtraOffsetRetention(true, true, 3*day))
	require.Equal(t, 365*day, ExtraOffsetRetention(true, false, math.MaxInt64))
	require.Equal(t, 28*day, ExtraOffsetRetention(false, true, 3*day))
	require.Equal(t, 365*day, ExtraOffsetRetention(false, false, 3*day))
}
