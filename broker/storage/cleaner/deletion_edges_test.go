package cleaner

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/keyindex"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
	"strandline/internal/cluster"
)

const t0 = retention.EarliestTimestamp

var edgeTime = time.UnixMilli(t0 + 1_000_000)

// planForSegment plans retention at edgeTime for a log with one segment, which was last written a minute ago.
func planForSegment(stamp int64, limit time.Duration) RetentionPlan {
	only := Segment{Next: 10, Bytes: 1, MaxTimestamp: stamp, Written: edgeTime.Add(-time.Minute)}
	s := RetentionState{Now: edgeTime, Leading: true, HighWatermark: 10, Segments: []Segment{only}}
	return PlanRetention(s, RetentionLimits{Delete: true, Age: limit, Bytes: -1, LocalAge: -1})
}

func TestASegmentExpiresOneMillisecondAfterItsAgeLimit(t *testing.T) {
	now := edgeTime.UnixMilli()
	for stamp, age := range map[int64]time.Duration{
		-1:      time.Minute,
		t0 - 1:  time.Minute,
		t0:      1000 * time.Second,
		now - 1: time.Millisecond,
		now + 1: time.Minute,
	} {
		require.Empty(t, planForSegment(stamp, age).Removals, "timestamp %d", stamp)
		require.Equal(t, edgeTime, planForSegment(stamp, age).Next, "timestamp %d", stamp)
		require.Len(t, planForSegment(stamp, age-time.Millisecond).Removals, 1, "timestamp %d", stamp)
	}
	require.Equal(t, RetentionPlan{TrimBelow: cluster.NoOffset, Next: edgeTime}, planForSegment(now, 0))
}

// R6: one producer's clock is a little ahead, and another producer replays old records.
func TestOldTimestampsDoNotExpireAnEarlierFreshSegment(t *testing.T) {
	limits := RetentionLimits{Delete: true, Age: time.Minute, Bytes: -1}
	for _, stamp := range []int64{edgeTime.UnixMilli() + 1, -1} {
		s := RetentionState{Now: edgeTime, Leading: true, HighWatermark: 11}
		s.Segments = []Segment{
			{Next: 10, Bytes: 1, MaxTimestamp: stamp, Written: edgeTime, Sealed: true},
			{Base: 10, Next: 11, MaxTimestamp: t0, Written: edgeTime},
		}
		require.Empty(t, PlanRetention(s, limits).Removals)

		s.Segments[0].Written = edgeTime.AddDate(10, 0, 0)
		require.Len(t, PlanRetention(s, limits).Removals, 2, "the broker's own clock was wrong")
	}
}

func TestAnEmptiedSegmentKeepsNoExpiredOne(t *testing.T) {
	s := RetentionState{Now: edgeTime, Leading: true, HighWatermark: 11}
	s.Segments = []Segment{
		{Next: 10, MaxTimestamp: -1, Written: edgeTime, Sealed: true},
		{Base: 10, Next: 11, Bytes: 1, MaxTimestamp: t0, Written: edgeTime},
	}
	require.Len(t, PlanRetention(s, RetentionLimits{Delete: true, Age: time.Minute, Bytes: -1}).Removals, 2)
}

func TestASizeLimitOfZeroKeepsOnlyUncommittedRecords(t *testing.T) {
	s := RetentionState{Now: edgeTime, Leading: true, HighWatermark: 10}
	s.Segments = []Segment{{Next: 10, Bytes: 1, Sealed: true}, {Base: 10, Next: 20, Bytes: 1, MaxTimestamp: t0}}
	plan := PlanRetention(s, RetentionLimits{Delete: true, Age: time.Hour})
	require.EqualValues(t, 10, plan.LogStart)
	require.Equal(t, time.UnixMilli(t0).Add(time.Hour), plan.Next, "the limit that has not passed yet")
}

func TestTheMinimumCompactionLagEndsOnTime(t *testing.T) {
	end := func(age, lag time.Duration) cluster.Offset {
		only := CompactionSegment{Next: 10, Sealed: true, MaxTimestamp: edgeTime.Add(-age).UnixMilli()}
		s := CompactionState{Now: edgeTime, Decided: 10, Segments: []CompactionSegment{only}}
		return s.cleanableEnd(CompactionLimits{MinLag: lag})
	}
	require.Zero(t, end(time.Minute-time.Millisecond, time.Minute))
	require.EqualValues(t, 10, end(time.Minute, time.Minute))
	require.EqualValues(t, 10, end(-time.Minute, 0), "without a lag, timestamps do not count")
}

func TestADeleteHorizonCallsForOneRewrite(t *testing.T) {
	passed := func(horizon, filteredAt, tombstones int64) bool {
		counts := keyindex.Segment{Horizon: horizon, FilteredAt: filteredAt, Tombstones: tombstones}
		return CompactionSegment{Known: true, Counts: counts}.deleteHorizonPassed(time.UnixMilli(100))
	}
	require.True(t, passed(100, 100, 1))
	require.False(t, passed(101, 100, 1))
	require.False(t, passed(99, 100, 1), "filtered since")
	require.False(t, passed(0, 0, 1), "no horizon")
	require.False(t, passed(100, 100, 0), "nothing to remove")
}

// cleanedThrough returns a log with ten offsets in each segment. All have dead records, and were last compacted when
// the key index had reached the given offsets.
func cleanedThrough(offsets ...cluster.Offset) CompactionState {
	s := CompactionState{Indexed: 100}
	for i, offset := range offsets {
		base := cluster.Offset(10 * i)
		seg := CompactionSegment{Base: base, Next: base + 10, Bytes: 100, Sealed: true, Known: true}
		seg.Counts = keyindex.Segment{Records: 10, DeadRecords: 1, CleanedThrough: offset}
		s.Segments = append(s.Segments, seg)
	}
	return s
}

func TestTheLeastCompactedEarlierSegmentHoldsTombstonesBack(t *testing.T) {
	s := cleanedThrough(40, 60, 70, 50)
	require.EqualValues(t, 60, s.compactedUpTo(SegmentRun{First: 10, Next: 30}))
	runs := groupsToRuns(s, s.Segments, []segmentGroup{{}, {first: 1, last: 1}, {first: 2, last: 2, needed: true}})
	require.Equal(t, []SegmentRun{{First: 20, Next: 30, TombstonesBelow: 40}}, runs)
}

func TestOnlyCleanableAndIndexedSegmentsAreRewritten(t *testing.T) {
	s := cleanedThrough(0, 0)
	require.Len(t, PlanRewrites(s, CompactionLimits{}, 20), 2)
	require.Len(t, PlanRewrites(s, CompactionLimits{}, 19), 1)
	s.Indexed = 19
	require.Len(t, PlanRewrites(s, CompactionLimits{}, 20), 1)
}

func TestAnExpiredTombstoneStaysAtTheBoundOfItsRun(t *testing.T) {
	r := rewriter{
		pass:   &pass{now: edgeTime},
		run:    SegmentRun{TombstonesBelow: 1},
		dead:   &keyindex.DeadCursor{},
		forget: new(keyindex.Partition).BeginKeyRemoval(),
	}
	b := recordbatch.NewBuilder(recordbatch.Options{DeleteHorizon: edgeTime.UnixMilli()})
	b.Add(1, []byte("below"), nil)
	b.Add(1, []byte("at"), nil)
	result, err := r.filterDataBatch(b.Build())
	require.NoError(t, err)
	require.Equal(t, 1, result.Kept)
	require.EqualValues(t, 1, r.removed)
}

func TestUnlimitedDeleteRetentionSetsNoHorizon(t *testing.T) {
	r := rewriter{pass: &pass{stamp: edgeTime, limits: CompactionLimits{DeleteRetention: forever}}}
	require.Zero(t, r.deleteHorizon())
}

// Such a segment ages from its last write, which each merge would renew.
func TestASegmentWithTimestampsInSecondsJoinsNoOther(t *testing.T) {
	seconds := CompactionSegment{FirstTimestamp: edgeTime.Unix(), MaxTimestamp: edgeTime.Unix()}
	require.True(t, seconds.retentionSpan(1, edgeTime).exceeds(time.Hour))
}
