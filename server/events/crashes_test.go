package events

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/internal/event"
)

func TestEachCrashCountsOnceForAnHour(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		n.log.Info("stopping", event.Key, event.Stop)
		n.restart()
		require.Zero(t, n.RecentCrashes())
		for crashes := 1; crashes <= 3; crashes++ {
			time.Sleep(10 * time.Minute)
			if crashes == 2 {
				n.log.Error("stopping", event.Key, event.Stop)
			}
			n.restart()
			for _, dir := range []string{"/a", "/b", "/c"} {
				n.log.Warn("unclean", "dir", dir, event.Key, event.UncleanStop)
			}
			synctest.Wait()
			require.Equal(t, crashes, n.RecentCrashes())
		}
		n.restart()
		require.Equal(t, 3, n.RecentCrashes(), "a clean restart forgets nothing")
		time.Sleep(41 * time.Minute)
		require.Equal(t, 2, n.RecentCrashes())
		time.Sleep(20 * time.Minute)
		require.Zero(t, n.RecentCrashes())
	})
}

func TestAStopBecauseOfAnErrorCountsAsACrash(t *testing.T) {
	bubble(t, func(t *testing.T, n *node) {
		for range 3 {
			time.Sleep(time.Second)
			n.log.Error("stopping", event.Key, event.Stop)
			n.log.Error("another error")
			n.restart()
		}
		require.Equal(t, 3, n.RecentCrashes())
	})
}

func TestACrashInTheFutureIsNotRecent(t *testing.T) {
	now := time.Unix(1e9, 0)
	require.Zero(t, countCrashes([]report.Event{{Kind: event.UncleanStop, Time: now.Add(day)}}, now))
}
