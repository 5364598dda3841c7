package archive

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
)

// expiringUpload has the segment [10, 20) waiting. Retention keeps 100 bytes, and the timestamps from 1000 on.
func expiringUpload(stamp int64) uploadState {
	return uploadState{
		expiryNow: time.UnixMilli(2000).Add(time.Microsecond),
		settings: config.Topic{
			Tiered:         true,
			CleanupPolicy:  config.CleanupDelete,
			RetentionTime:  time.Second,
			RetentionBytes: 100,
		},
		archivable: []locallog.SegmentInfo{{Base: 10, Next: 20, MaxTimestamp: stamp}},
	}
}

func TestOnlyWhatRetentionDeletesIsNotUploaded(t *testing.T) {
	for stamp, skipped := range map[int64]bool{-1: false, 0: true, 999: true, 1000: false, math.MaxInt64: false} {
		require.Equal(t, skipped, nextAction(expiringUpload(stamp)) == actionNone, "timestamp %d", stamp)
	}
	s := expiringUpload(1000)
	s.logStart = 19
	require.False(t, s.isPastRetention(s.archivable[0], 99))
	require.True(t, s.isPastRetention(s.archivable[0], 100))
	s.logStart = 20
	require.True(t, s.isPastRetention(s.archivable[0], 99))
}

// Retention stops at the first segment that it keeps, so it would not delete the old one.
func TestAnOldSegmentIsUploadedAfterAYoungerOne(t *testing.T) {
	s := expiringUpload(1)
	s.summary = catalog.Summary{RemoteEnd: 10, LiveCount: 1, MaxTimestamp: 1000}
	require.Equal(t, actionUpload, nextAction(s))
	s.summary.MaxTimestamp = 999
	require.Equal(t, actionNone, nextAction(s))
}

func TestAnImportReplacesObjectsOnlyIfItMustAndCan(t *testing.T) {
	imports := func(tombstonesBelow, ownStart, catalogStart cluster.Offset) bool {
		s := uploadState{leading: true, localStart: 5, logStart: ownStart, tombstonesBelow: tombstonesBelow}
		s.summary = catalog.Summary{LogStart: catalogStart, RemoteEnd: 10, LiveCount: 1}
		return s.needsLogImport()
	}
	require.True(t, imports(11, 5, 0))
	require.True(t, imports(11, 0, 5))
	require.False(t, imports(10, 5, 5), "the tier has all removed tombstones")
	require.False(t, imports(11, 4, 4), "only the tier has the first record")
}
