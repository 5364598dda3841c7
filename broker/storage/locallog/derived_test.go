package locallog

import (
	"math/rand/v2"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// TestIndexesCutWithoutStamps: lookups are right in a log that has no stamps, also
// where the indexes are cut while it is open.
func TestIndexesCutWithoutStamps(t *testing.T) {
	for _, whileOpen := range []bool{false, true} {
		fs := disktest.NewCrash(1)
		cfg := config(fs)
		l := openLog(t, cfg)
		fill(t, l, 200)
		require.NoError(t, l.Close(true))
		require.NoError(t, l.dropSnapshots(func(cluster.Offset) bool { return true }))
		cfg.CleanStop = true
		if whileOpen {
			l = openLog(t, cfg)
		}
		for _, s := range l.Segments() {
			for suffix, width := range map[string]int64{
				segment.IndexSuffix:     segment.OffsetEntryBytes,
				segment.TimeIndexSuffix: segment.TimeEntryBytes,
			} {
				f, err := fs.Open(path.Join(testDir, segment.Name(s.Base, suffix)))
				require.NoError(t, err)
				require.NoError(t, f.Truncate(width))
				require.NoError(t, f.Close())
			}
		}
		if !whileOpen {
			l = openLog(t, cfg)
		}
		for o := range l.EndOffset() {
			found, _, err := l.OffsetForTimestampFrom(startTime.UnixMilli()+int64(o), 0, l.EndOffset())
			require.NoError(t, err)
			require.Equal(t, o, found.Offset)
		}
	}
}

// TestVerifyingReadsLittle takes the worst case: each segment's greatest timestamp
// is in its first batch, and the leader epochs are lost.
func TestVerifyingReadsLittle(t *testing.T) {
	fs := &countReads{FS: disktest.NewCrash(1)}
	cfg := config(fs)
	cfg.Settings.SegmentBytes = 2 << 20
	l := openLog(t, cfg)
	for o := range cluster.Offset(3500) {
		b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: o, LeaderEpoch: cluster.LeaderEpoch(o / 2500)})
		b.Add(1, nil, make([]byte, 1000))
		_, err := l.Append(b.Build())
		require.NoError(t, err)
	}
	want := l.Epochs().Entries()
	require.NoError(t, l.Close(true))
	require.NoError(t, fs.Remove(l.epochCheckpointPath()))
	cfg.CleanStop = true
	l = openLog(t, cfg)
	require.NoError(t, l.VerifyMaxTimestamps())
	require.Equal(t, want, l.Epochs().Entries())
	require.Less(t, fs.logBytes, l.Bytes()/10)
}

// TestMissingCompactionCheckpoint: a gap that compaction left is no torn end.
func TestMissingCompactionCheckpoint(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg, l, _ := segmented(t, fs)
	require.NoError(t, rewriteKeeping(l, 0, l.Segments()[2].Next, 3, func(b recordbatch.Batch) bool {
		return b.BaseOffset() < 10
	}))
	want := readAll(t, l, 0, 1<<20)
	require.NoError(t, fs.Remove(l.compactionCheckpointPath()))
	cfg.FS, cfg.RecoveryPoint = fs.Kill(), 0
	requireBatches(t, want, readAll(t, openLog(t, cfg), 0, 1<<20))
}

func TestOnlyANewLogLeavesItsLeaderEpochsToItsClose(t *testing.T) {
	for records, deferred := range map[cluster.Offset]bool{2: true, 200: false} {
		fs := disktest.NewCrash(1)
		cfg := config(fs)
		l := openLog(t, cfg)
		fill(t, l, records)
		want := l.Epochs().Entries()
		require.NotEmpty(t, want)
		l.PrepareClose()
		require.NoError(t, l.Flush(t.Context()))
		_, err := fs.Stat(l.epochCheckpointPath())
		require.Equal(t, deferred, err != nil, "%d records", records)

		cfg.FS, cfg.CleanStop = fs.Clone(rand.New(rand.NewPCG(1, 1))), true
		require.Equal(t, want, openLog(t, cfg).Epochs().Entries())

		require.NoError(t, l.Close(true))
		_, err = fs.Stat(l.epochCheckpointPath())
		require.NoError(t, err)
	}
}
