package load

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAveragesCoverOneWindow(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const window = 100 * time.Second
		tracker := NewTracker()
		var m Meter
		m.Start(tracker)
		write := func(seconds, rate int) Average {
			for range seconds {
				m.Add(Written, rate)
				time.Sleep(time.Second)
				tracker.Sample(window)
			}
			return tracker.Average(&m, window)
		}
		require.Equal(t, Average{[kinds]int64{1000}, 35 * time.Second}, write(35, 1000))
		require.Equal(t, Average{[kinds]int64{1000}, window}, write(200, 1000))
		require.Less(t, tracker.Average(&m, 2*window).Measured, 2*window, "a longer window must fill first")
		require.EqualValues(t, 500, write(50, 0).Total())
		require.Equal(t, Average{Measured: window}, write(70, 0))
		require.Empty(t, tracker.history, "an idle meter is not visited")
		require.EqualValues(t, 300, write(30, 1000).Total())
		m.Restart()
		require.Equal(t, Average{[kinds]int64{7}, 20 * time.Second}, write(20, 7))
	})
}

func TestCountingAllocatesNothing(t *testing.T) {
	tracker := NewTracker()
	meters := make([]Meter, 101)
	tracker.mu.Lock() // counting must not need it
	defer tracker.mu.Unlock()
	require.Zero(t, testing.AllocsPerRun(100, func() {
		meters[0].Start(tracker)
		meters[0].Add(Consumed, 1)
		meters = meters[1:]
	}))
}
