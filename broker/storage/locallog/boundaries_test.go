package locallog

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
)

func TestCopyHasTheSegmentsAndAgesOfItsSource(t *testing.T) {
	for _, fetchBytes := range []int{1, 400, 1 << 20} {
		now := startTime
		open := func() *Log {
			cfg := config(disktest.NewCrash(1))
			cfg.Now, cfg.Settings.SegmentAge = func() time.Time { return now }, 4*time.Minute
			return openLog(t, cfg)
		}
		leader, follower := open(), open()
		for _, batches := range []int{3, 1, 5, 2} {
			_, err := leader.Roll()
			require.NoError(t, err)
			for range batches {
				appendBatch(t, leader, 2)
				now = now.Add(time.Minute)
			}
		}
		for at := follower.EndOffset(); at < leader.EndOffset(); at = follower.EndOffset() {
			slice, err := leader.Read(at, leader.EndOffset(), fetchBytes, true)
			require.NoError(t, err)
			_, err = follower.AppendReplicated(slices.Concat(contents(t, slice)...),
				leader.Boundaries(at, slice.NextOffset, true)...)
			require.NoError(t, err)
			_, err = follower.RollIfDue(now)
			require.NoError(t, err)
		}
		require.Equal(t, leader.Segments(), follower.Segments(), "fetches of %d bytes", fetchBytes)
		require.Empty(t, leader.Boundaries(leader.ActiveBase()+2, leader.EndOffset(), false))
	}
}
