package archive

import (
	"math"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/retention"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
)

const t0 = retention.EarliestTimestamp

// expiringUpload has the segment [10, 20) waiting. Retention keeps 100 bytes, and the timestamps from t0+1000 on.
func expiringUpload(stamp int64) uploadState {
	return uploadState{
		expiryNow: time.UnixMilli(t0 + 2000).Add(time.Microsecond),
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
	for stamp, skipped := range map[int64]bool{
		-1: false, t0 - 1: false, t0: true, t0 + 999: true, t0 + 1000: false, math.MaxInt64: false,
	} {
		require.Equal(t, skipped, nextAction(expiringUpload(stamp)) == actionNone, "timestamp %d", stamp)
	}
	s := expiringUpload(t0 + 1000)
	s.logStart = 19
	require.False(t, s.isPastRetention(s.archivable[0], 99))
	require.True(t, s.isPastRetention(s.archivable[0], 100))
	s.logStart = 20
	require.True(t, s.isPastRetention(s.archivable[0], 99))
}

func TestABackfillIsUploadedWhileRetentionSparesIt(t *testing.T) {
	s := expiringUpload(t0)
	s.settings.RetentionTime = 7 * 24 * time.Hour
	s.now = time.UnixMilli(1_800_000_000_000)
	s.expiryNow = s.now
	s.archivable[0].Modified = s.now.Add(-23 * time.Hour)
	require.Equal(t, actionUpload, nextAction(s))
	s.archivable[0].Modified = s.now.Add(-24 * time.Hour)
	require.Equal(t, actionNone, nextAction(s))
}

// Retention stops at the first segment that it keeps, so it would not delete the old one.
func TestAnOldSegmentIsUploadedAfterAYoungerOne(t *testing.T) {
	s := expiringUpload(t0 + 1)
	s.summary = catalog.Summary{RemoteEnd: 10, LiveCount: 1, MaxTimestamp: t0 + 1000}
	require.Equal(t, actionUpload, nextAction(s))
	s.summary.MaxTimestamp = t0 + 999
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
