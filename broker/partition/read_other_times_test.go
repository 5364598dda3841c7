package partition

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

type offsetRanges = [][2]cluster.Offset

// appendDated appends a batch whose header hides its second timestamp.
func (f *fixture) appendDated(origin AppendOrigin, first, second int64, valueBytes int) {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(first, nil, make([]byte, valueBytes))
	b.Add(second, nil, nil)
	_, _, err := f.p.Append(AppendRequest{Records: b.Build(), CurrentLeaderEpoch: -1, RequiredAcks: 1, Origin: origin})
	require.NoError(f.t, err)
}

// ruledOut asks until it has the whole answer, with time for one batch in each call.
func (f *fixture) ruledOut(fromMs, untilMs int64) (skipped offsetRanges, batchesRead int) {
	q := TimeQuery{End: math.MaxInt64, FromMs: fromMs, UntilMs: untilMs}
	q.Late = func() bool { batchesRead++; return true }
	q.Skip = func(from, end cluster.Offset) { skipped = append(skipped, [2]cluster.Offset{from, end}) }
	for answered := false; !answered; {
		q.From, answered = f.p.RuleOutTimes(q)
	}
	return skipped, batchesRead
}

// fourSegments has two offsets in each. The second segment hides a record without a timestamp, and the third an old one.
func fourSegments(t *testing.T, settings config.Topic, origin AppendOrigin) (_ *fixture, now int64) {
	f := leadAlone(t, settings)
	now = f.now.UnixMilli()
	for i, second := range []int64{now, -1, now - 50, now} {
		if i > 0 {
			_, err := f.p.log.Roll()
			require.NoError(t, err)
		}
		f.appendDated(origin, now, second, 1)
	}
	return f, now
}

func TestALeaderRulesOutTimesWhoeverWroteItsSegments(t *testing.T) {
	for name, c := range map[string]struct {
		origin      AppendOrigin
		restart     bool
		batchesRead int
	}{
		"validated":       {FromClient, false, 0},
		"not validated":   {FromCoordinator, false, 4},
		"after a restart": {FromClient, true, 4},
	} {
		t.Run(name, func(t *testing.T) {
			f, now := fourSegments(t, testSettings(), c.origin)
			if c.restart {
				require.NoError(t, f.p.Close(true))
				f.open(locallog.Config{LogStart: cluster.NoOffset})
				skipped, _ := f.ruledOut(math.MinInt64, now)
				require.Empty(t, skipped, "only a leader answers")
				f.lead(2)
			}
			skipped, read := f.ruledOut(now+1, math.MaxInt64)
			require.Equal(t, offsetRanges{{0, 2}, {2, 4}, {4, 6}, {6, 8}}, skipped)
			require.Zero(t, read, "the indexes have the highest timestamps")

			skipped, read = f.ruledOut(math.MinInt64, retention.EarliestTimestamp)
			require.Equal(t, offsetRanges{{0, 2}, {4, 6}, {6, 8}}, skipped)
			require.Equal(t, c.batchesRead, read)

			f.appendDated(FromClient, now, now-1, 1)
			skipped, read = f.ruledOut(now-60, now)
			require.Equal(t, offsetRanges{{0, 2}}, skipped)
			require.Zero(t, read, "a batch is read once")
		})
	}
}

func TestAppendTimesReplaceTheProducersInWhatIsRuledOut(t *testing.T) {
	settings := testSettings()
	settings.TimestampType = config.LogAppendTime
	f, now := fourSegments(t, settings, FromClient)
	skipped, _ := f.ruledOut(math.MinInt64, now)
	require.Len(t, skipped, 4)
	skipped, _ = f.ruledOut(math.MinInt64, now+1)
	require.Empty(t, skipped)
}

func TestPartsOfALargeSegmentAreRuledOut(t *testing.T) {
	settings := testSettings()
	settings.SegmentBytes, settings.MaxMessageBytes = 1<<30, 1<<20
	f := leadAlone(t, settings)
	now := f.now.UnixMilli()
	for _, age := range []int64{9, 0, 0, 0, 0, 9, 0} { // two batches fill a span
		f.appendDated(FromClient, now, now-age, 600<<10)
	}
	skipped, _ := f.ruledOut(math.MinInt64, now)
	require.Equal(t, offsetRanges{{4, 8}, {12, 14}}, skipped)
}

func TestATruncatedSegmentForgetsItsTimes(t *testing.T) {
	f, now := fourSegments(t, testSettings(), FromClient)
	f.appendDated(FromClient, now, now, 1)
	require.NoError(t, f.p.log.raw().TruncateTo(8))
	f.p.log.AssignEpoch(1)
	f.appendDated(FromCoordinator, now, -1, 1)
	skipped, _ := f.ruledOut(math.MinInt64, now)
	require.Equal(t, offsetRanges{{0, 2}}, skipped)
}

func TestTheOffsetsOfALostSegmentAreNotRuledOut(t *testing.T) {
	f, now := fourSegments(t, testSettings(), FromClient)
	require.NoError(t, f.p.Close(true))
	require.NoError(t, f.fs.Remove(dir+"/"+segment.Name(2, segment.LogSuffix)))
	f.open(locallog.Config{LogStart: cluster.NoOffset})
	f.lead(2)
	skipped, _ := f.ruledOut(math.MinInt64, now)
	require.Equal(t, offsetRanges{{0, 2}}, skipped)
}
