package locallog

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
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

func TestACopyKnowsItsAgeAfterARestart(t *testing.T) {
	for name, copyLog := range map[string]func(t *testing.T, source, dst *Log){
		"on another broker": func(t *testing.T, source, dst *Log) {
			for at := dst.EndOffset(); at < source.EndOffset(); at = dst.EndOffset() {
				slice, err := source.Read(at, source.EndOffset(), 1, true)
				require.NoError(t, err)
				_, err = dst.AppendReplicated(slices.Concat(contents(t, slice)...),
					source.Boundaries(at, slice.NextOffset, true)...)
				require.NoError(t, err)
			}
			require.NoError(t, dst.Close(true))
		},
		"on another disk": func(t *testing.T, source, dst *Log) {
			require.NoError(t, source.BeginCopy(dst))
			for dst.EndOffset() < source.EndOffset() {
				_, err := source.CopyNextBatches(dst, 1)
				require.NoError(t, err)
			}
			require.NoError(t, source.EndCopy(dst))
		},
	} {
		t.Run(name, func(t *testing.T) {
			now := startTime
			cfg := config(disktest.NewCrash(1))
			cfg.Now = func() time.Time { return now }
			source := openLog(t, cfg)
			for range 3 {
				_, err := source.Roll()
				require.NoError(t, err)
				for range 2 {
					appendBatch(t, source, 2)
					now = now.Add(time.Hour)
				}
			}
			cfg.FS, cfg.Dir = disk.OS(), t.TempDir()
			copyLog(t, source, openLog(t, cfg))
			lastWrites := func(l *Log) (times []int64) {
				for _, s := range l.Segments() {
					times = append(times, s.Modified.Unix())
				}
				return times
			}
			for _, cfg.CleanStop = range []bool{true, false, true} {
				again := openLog(t, cfg)
				require.Equal(t, lastWrites(source), lastWrites(again))
				require.NoError(t, again.Close(true))
			}
		})
	}
}
