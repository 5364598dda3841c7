package mirror

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
)

// The source gets one record a second, and the copy stays a fixed number of records behind.
func TestProgressNeverUnderstatesTheLag(t *testing.T) {
	began := time.Unix(1000, 0)
	for _, behind := range []int{0, 1, 20, 1000} {
		var p Progress
		for second := range 5000 {
			now := began.Add(time.Duration(second) * time.Second)
			p.Observe(cluster.Offset(second), now)
			p.Commit(cluster.Offset(second - behind))
			lag := p.Lag(began, now).Seconds()
			require.GreaterOrEqual(t, lag, float64(min(behind, second)))
			require.LessOrEqual(t, lag, 1.1*float64(behind))
			require.LessOrEqual(t, len(p.pending), maxPendingEnds)
		}
	}
}

func TestACopyIsStalledOnlyWhileItNeitherAdvancesNorIsCaughtUp(t *testing.T) {
	began := time.Unix(1000, 0)
	at := func(minutes int) time.Time { return began.Add(time.Duration(minutes) * time.Minute) }
	var p Progress
	require.Equal(t, 5*time.Minute, p.Stalled(began, at(5)), "the source has never answered")
	p.Observe(100, at(6))
	p.Commit(10)
	require.Equal(t, time.Minute, p.Stalled(began, at(7)), "a backlog is being copied")
	p.Observe(100, at(8))
	p.Commit(10)
	require.Equal(t, 3*time.Minute, p.Stalled(began, at(9)), "the source tells its end, but gives no records")
	p.Commit(100)
	p.Observe(100, at(20))
	p.Commit(100)
	require.Zero(t, p.Stalled(began, at(20)), "the topic is idle")
}
