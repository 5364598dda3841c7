package disk_test

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// syncLogs2 syncs a file of /logs2 several times, each with a pause after it. The times pass on the clock of synctest.
func (g *guarded) syncLogs2(t *testing.T, times int, takes, pause time.Duration) {
	f, err := g.Open("/logs2/.lock")
	require.NoError(t, err)
	defer f.Close()
	g.slow("/logs2", takes)
	for range times {
		require.NoError(t, f.SyncData())
		time.Sleep(pause)
	}
}

func (g *guarded) syncsOf(dir string) (found disk.SyncStats) {
	for _, stats := range g.Syncs() {
		if stats.Dir == dir {
			found = stats
		}
	}
	return found
}

func (g *guarded) speedChanges() []string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.speeds
}

func TestASlowDirectoryIsNamedOnceAndRecoversWhileIdle(t *testing.T) {
	for _, pause := range []time.Duration{time.Second, 25 * time.Second} {
		withWatchdog(t, func(t *testing.T, g *guarded) {
			g.syncLogs2(t, 40, 401*time.Millisecond, pause)
			require.Equal(t, []string{"/logs2 401ms"}, g.speedChanges())
			require.Equal(t, 401*time.Millisecond, g.syncsOf("/logs2").SlowMean)
			require.Zero(t, g.syncsOf("/logs/").SlowMean)
			require.Equal(t, cluster.Healthy, g.Condition(), "the node keeps its work")

			g.slow("", 0)
			time.Sleep(45 * time.Second)
			require.Equal(t, []string{"/logs2 401ms", "/logs2 0s"}, g.speedChanges())
			require.Zero(t, g.syncsOf("/logs2").SlowMean)
		})
	}
}

func TestOccasionalLongSyncsAreOnlyCounted(t *testing.T) {
	withWatchdog(t, func(t *testing.T, g *guarded) {
		for range 5 {
			g.syncLogs2(t, 1, 10*time.Second+time.Millisecond, 0)
			g.syncLogs2(t, 30, 50*time.Millisecond, time.Second)
		}
		before := g.syncsOf("/logs2")
		g.syncLogs2(t, 5, 400*time.Millisecond, 2*time.Minute) // a longer one would start a probe
		require.Empty(t, g.speedChanges())

		after := g.syncsOf("/logs2")
		require.Equal(t, before.Count+5, after.Count)
		require.Equal(t, before.Total+2*time.Second, after.Total)
		require.Equal(t, before.AtMost[.25], after.AtMost[.25])
		require.Equal(t, before.AtMost[.5]+5, after.AtMost[.5])
		require.Greater(t, after.Count, after.AtMost[10])
	})
}
