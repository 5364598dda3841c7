package locallog

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func TestADeletionTakesOnlyWholeSegmentsAndKeepsTheNextSnapshot(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	for range 3 {
		appendBatch(t, l, 10)
		_, err := l.Roll()
		require.NoError(t, err)
	}
	require.NoError(t, l.Flush(t.Context()))
	require.EqualValues(t, 19, l.LimitToSegments(19, 2))
	require.EqualValues(t, 20, l.LimitToSegments(21, 2))
	require.EqualValues(t, 30, l.LimitToSegments(31, 4))

	for _, below := range []cluster.Offset{19, 20} {
		removed, _, err := l.DeleteSealedBelow(below)
		require.NoError(t, err)
		require.Equal(t, 1, removed)
		require.Equal(t, l.LocalStartOffset(), l.mu.snapshots[0])
	}
}

func TestATruncationToTheLocalStartKeepsTheEarlierProducers(t *testing.T) {
	cfg := config(disktest.NewCrash(1))
	cfg.RemoteBelow = true
	l := openLog(t, cfg)
	_, err := l.Append(batchOf(0, 10, recordbatch.Options{Producer: &recordbatch.Producer{ID: 7}}))
	require.NoError(t, err)
	_, err = l.Roll()
	require.NoError(t, err)
	appendBatch(t, l, 10)
	require.NoError(t, l.Flush(t.Context()))
	_, _, err = l.DeleteSealedBelow(10)
	require.NoError(t, err)
	require.NoError(t, l.TruncateTo(10))
	require.Len(t, l.producers.Entries(), 1)
}

func TestAStaleCheckpointDoesNotPutTheLogStartBelowTheFirstSegment(t *testing.T) {
	cfg := config(disktest.NewCrash(1))
	cfg.LogStart = 0
	l, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, l.Reset(10, nil, nil))
	require.NoError(t, l.Close(true))
	require.EqualValues(t, 10, openLog(t, cfg).StartOffset())
}
