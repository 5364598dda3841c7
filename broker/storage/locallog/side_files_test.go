package locallog

import (
	"path"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/disk/disktest"
)

// failReads gives EIO for the first n reads of each file whose name ends in suffix.
func failReads(suffix string, n int) disktest.Injector {
	reads := map[string]int{}
	return func(op disktest.Op) error {
		if op.Kind != disktest.OpReadAt || !strings.HasSuffix(op.Name, suffix) {
			return nil
		}
		reads[op.Name]++
		if reads[op.Name] > n {
			return nil
		}
		return syscall.EIO
	}
}

var sideFileSuffixes = []string{
	segment.SnapshotSuffix, segment.LeaderEpochCheckpointName, CompactionCheckpointName, BasisName, InventoryName,
}

// closedLogWithSideFiles returns the configuration of a log that has a file for each of sideFileSuffixes.
func closedLogWithSideFiles(t *testing.T, fs *disktest.Crash) Config {
	cfg := config(fs)
	l := openLog(t, cfg)
	l.AssignEpoch(0)
	fill(t, l, 60)
	someTransactions(t, l)
	require.NoError(t, l.Flush(t.Context()))
	first := l.Segments()[0]
	keepFirstBatch := func(b recordbatch.Batch) bool { return b.BaseOffset() == 0 }
	require.NoError(t, rewriteKeeping(l, first.Base, first.Next, 0, keepFirstBatch))
	require.NoError(t, l.SetCompactionBasis(l.BasisAt(first.Next)))
	require.NoError(t, l.Close(true))
	cfg.CleanStop = true
	cfg.RecoveryPoint = l.EndOffset()
	return cfg
}

func TestUnreadableSideFileCountsAsDamaged(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg := closedLogWithSideFiles(t, fs)
	sound := openLog(t, cfg)
	aborted, err := sound.AbortedTxns(0, sound.EndOffset())
	require.NoError(t, err)
	for _, suffix := range sideFileSuffixes {
		for _, clean := range []bool{true, false} {
			var reported []string
			cfg.CleanStop = clean
			cfg.FS = disktest.NewFault(fs.Kill(), failReads(suffix, 1<<30))
			cfg.OnUnreadable = func(file string) { reported = append(reported, path.Base(file)) }
			l := openLog(t, cfg)
			require.NotEmpty(t, reported, suffix)
			require.Contains(t, reported[0], suffix)
			requireBatches(t, readAll(t, sound, 0, 1<<20), readAll(t, l, 0, 1<<20))
			require.Equal(t, sound.Epochs().Entries(), l.Epochs().Entries(), suffix)
			require.Equal(t, sound.Producers().Entries(), l.Producers().Entries(), suffix)
			got, err := l.AbortedTxns(0, l.EndOffset())
			require.NoError(t, err)
			require.Equal(t, aborted, got, suffix)
			require.NoError(t, l.Close(true))
		}
	}
}

func TestOneFailedReadDoesNotCostASideFile(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg := closedLogWithSideFiles(t, fs)
	sound := openLog(t, cfg)
	for _, suffix := range sideFileSuffixes {
		cfg.FS = disktest.NewFault(fs.Kill(), failReads(suffix, 1))
		cfg.OnUnreadable = func(file string) { t.Errorf("%s counts as unreadable", file) }
		l := openLog(t, cfg)
		require.Equal(t, sound.CompactionBasis(), l.CompactionBasis(), suffix)
		require.Equal(t, sound.CompactedTombstonesBelow(), l.CompactedTombstonesBelow(), suffix)
	}
}
