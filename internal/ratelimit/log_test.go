package ratelimit

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestLogAllowsEachKindOnceInAnInterval(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var l Log
		require.True(t, l.Allow("a", time.Minute))
		time.Sleep(time.Minute - 1)
		require.False(t, l.Allow("a", time.Minute))
		require.True(t, l.Allow("b", time.Minute))
		time.Sleep(time.Nanosecond)
		suppressed, ok := l.AllowWithCount("a", time.Minute)
		require.True(t, ok)
		require.Equal(t, 1, suppressed)
	})
}

func TestLogBoundsItsKinds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for _, reset := range []bool{false, true} {
			l := Log{KindsMax: 2, ResetWhenFull: reset}
			require.True(t, l.Allow("a", time.Minute))
			require.True(t, l.Allow("b", time.Minute))
			require.Equal(t, reset, l.Allow("c", time.Minute))
			time.Sleep(time.Minute)
			require.True(t, l.Allow("c", time.Minute))
			require.Len(t, l.kinds, 1)
		}
	})
}
