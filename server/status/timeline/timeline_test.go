package timeline

import (
	"encoding/binary"
	"errors"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/broker/partition"
	"strandline/broker/storage/cleaner"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/catalog/catalogtest"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/sweep"
)

const (
	day = 24 * time.Hour
	// Each object of a test has this many offsets, bytes in the log, and bytes in the store.
	objectOffsets, segmentBytes, objectBytes = 10, 1000, 400
	// markedFooterBytes is the size of a footer with a bound, whose exponent is the size of the index.
	markedFooterBytes = 600
)

var today = time.Date(2027, 1, 1, 0, 0, 0, 0, time.UTC)

func ago(days int) int64 { return today.Add(-time.Duration(days) * day).UnixMilli() }

// leader is a partition whose objects and local segments a test sets.
type leader struct {
	*testing.T
	Timeline
	table     *catalogtest.Table
	status    partition.Status
	diskStart cluster.Offset
	now       time.Time
	batches   []recordbatch.Batch
	diskReads int
	scans     int // how many more batches Scan returns
}

func newLeader(t *testing.T) *leader {
	return &leader{T: t, table: catalogtest.NewTable(), status: partition.Status{Leading: true, Remote: true}, now: today}
}

func (l *leader) Summary(cluster.TopicPartition) (catalog.Summary, bool) {
	return l.table.Summary, true
}

func (l *leader) View(_ cluster.TopicPartition, read func(catalog.Summary, catalog.Reader) error) error {
	return read(l.table.Summary, l.table)
}

func (l *leader) FindFirstRecord(from cluster.Offset) (partition.FirstRecord, error) {
	return partition.FirstRecord{Offset: from, TierEnd: l.diskStart}, nil
}

func (l *leader) ReadDecided(dst []byte, from cluster.Offset, maxBytes int) ([]byte, error) {
	l.diskReads++
	for _, b := range l.batches {
		if b.NextOffset() > from && len(dst) < maxBytes {
			dst = append(dst, b...)
		}
	}
	return dst, nil
}

func (l *leader) scan(from cluster.Offset) []byte {
	i := slices.IndexFunc(l.batches, func(b recordbatch.Batch) bool { return b.NextOffset() > from })
	if i < 0 || l.scans == 0 {
		return nil
	}
	l.scans--
	return l.batches[i]
}

// upload adds an object that is not on the disk.
func (l *leader) upload(lowest, highest, uploadedMs int64) {
	sum := l.table.Summary
	s := catalog.Segment{State: catalog.Live, UploadedMs: uploadedMs}
	binary.BigEndian.PutUint64(s.ID[:], uint64(sum.RemoteEnd))
	s.Base, s.End = sum.RemoteEnd, sum.RemoteEnd+objectOffsets
	s.Object.MinTimestamp, s.Object.MaxTimestamp = lowest, highest
	s.Object.RecordCount, s.Object.SegmentBytes, s.Object.ObjectBytes = objectOffsets, segmentBytes, objectBytes
	s.Object.FooterBytes = markedFooterBytes
	sum.RemoteEnd = s.End
	sum.LiveCount++
	sum.LiveSegmentBytes += segmentBytes
	l.table.Commit(catalog.Edit{Summary: sum, Put: []catalog.Segment{s}})
	l.status.RemoteEndOffset, l.status.HighWatermark, l.diskStart = s.End, s.End, s.End
}

// write adds a local segment with a batch for each timestamp, as a restart leaves it.
func (l *leader) write(written int64, timestamps ...int64) {
	s := locallog.SegmentInfo{Base: l.status.HighWatermark, MaxTimestamp: -1, Sealed: true, Bytes: segmentBytes}
	s.Created, s.Modified = time.UnixMilli(written), time.UnixMilli(written)
	for _, ts := range timestamps {
		batch := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: l.status.HighWatermark})
		batch.Add(ts, nil, nil)
		l.batches = append(l.batches, batch.Build())
		l.status.HighWatermark++
		s.MaxTimestamp = max(s.MaxTimestamp, ts)
	}
	s.Next = l.status.HighWatermark
	l.status.Segments = append(l.status.Segments, s)
}

func (l *leader) trim(start cluster.Offset) {
	edit := catalog.Edit{Summary: l.table.Summary}
	for _, s := range l.table.All() {
		if s.End <= start {
			edit.Delete = append(edit.Delete, s.ID)
			edit.Summary.LiveCount--
			edit.Summary.LiveSegmentBytes -= segmentBytes
		}
	}
	edit.Summary.LogStart, l.status.LogStartOffset = start, start
	l.table.Commit(edit)
}

func (l *leader) source() Source {
	l.status.ReadsNeedStore = l.status.LogStartOffset < l.diskStart
	return Source{Status: l.status, Log: l, Catalog: l, Now: l.now, Scan: l.scan}
}

func entries(n int) *Budget { return &Budget{Entries: n, Late: func() bool { return false }} }

func (l *leader) history() History {
	h, err := l.History(l.source(), entries(1<<30))
	require.NoError(l, err)
	return h
}

func (l *leader) expiry(age time.Duration, bytes int64) report.Deleted {
	local := cleaner.RetentionState{
		Now:           l.now,
		Leading:       true,
		Tiered:        l.status.Remote,
		LogStart:      l.status.LogStartOffset,
		HighWatermark: l.status.HighWatermark,
		RemoteEnd:     l.status.RemoteEndOffset,
	}
	for _, s := range l.status.Segments {
		local.Segments = append(local.Segments, cleaner.Segment{
			Base: s.Base, Next: s.Next, Bytes: s.Bytes, MaxTimestamp: s.MaxTimestamp, Written: s.Modified, Sealed: true,
		})
	}
	deleted, err := l.Expiry(l.source(), local, limits(age, bytes), entries(1<<30))
	require.NoError(l, err)
	return deleted
}

func limits(age time.Duration, bytes int64) config.Topic {
	return config.Topic{CleanupPolicy: config.CleanupDelete, RetentionTime: age, RetentionBytes: bytes}
}

func shown(oldest, onDisksSince, remoteOnly int64) report.History {
	return report.History{OldestMs: oldest, OnDisksSinceMs: onDisksSince, RemoteOnlyBytes: &remoteOnly}
}

func TestWhatAHistoryShows(t *testing.T) {
	trimmed := shown(ago(300), 0, objectBytes)
	trimmed.OldestOrLater = true
	orEarlier := func(h report.History) report.History {
		h.OldestOrEarlier = true
		return h
	}
	for name, c := range map[string]struct {
		fill func(*leader)
		want report.History
	}{
		"no record": {func(*leader) {}, shown(0, 0, 0)},
		"all records deleted": {func(l *leader) {
			l.write(ago(1), ago(1))
			l.trim(1)
		}, shown(0, 0, 0)},
		"a gap between the store and the disk": {func(l *leader) {
			l.upload(ago(300), ago(200), ago(200))
			l.write(ago(0), ago(2), ago(1))
		}, shown(ago(300), ago(2), objectBytes)},
		"history that is loaded behind newer records": {func(l *leader) {
			l.upload(ago(9), ago(8), ago(8))
			l.write(ago(0), ago(1), ago(300), ago(200))
		}, shown(ago(300), ago(8), objectBytes)},
		"history in a later segment, which is too far for the first sample": {func(l *leader) {
			l.write(ago(0), make([]int64, 2000)...)
			l.write(ago(0), ago(300), ago(200))
		}, orEarlier(shown(ago(300), ago(300), 0))},
		"history that only the segment has noted": {func(l *leader) {
			l.write(ago(0), ago(1))
			l.status.Segments[0].OldestPublished = ago(300)
		}, shown(ago(300), ago(300), 0)},
		"no timestamps, or seconds": {func(l *leader) {
			l.upload(-1, -1, ago(5))
			l.upload(1_700_000_000, 1_700_000_001, ago(4))
			l.write(ago(3), -1, 1_700_000_000)
		}, orEarlier(shown(ago(5), ago(3), 2*objectBytes))},
		"a clock that is ahead": {func(l *leader) {
			l.upload(ago(9), ago(-9000), ago(8))
			l.write(ago(0), ago(1))
		}, shown(ago(9), ago(1), objectBytes)},
		"a trim within a segment": {func(l *leader) {
			l.write(ago(0), ago(300), ago(200), ago(100))
			l.status.Segments[0].OldestPublished = ago(300)
			l.trim(1)
		}, shown(ago(200), ago(200), 0)},
		"a trim within an object": {func(l *leader) {
			l.upload(ago(300), ago(200), ago(200))
			l.trim(1)
		}, trimmed},
		"a whole log that is more compacted than its backup": {func(l *leader) {
			l.upload(ago(300), ago(200), ago(200))
			l.write(ago(0), ago(1))
			l.diskStart, l.status.WholeLog = 0, true
		}, shown(ago(1), ago(1), 0)},
	} {
		t.Run(name, func(t *testing.T) {
			l := newLeader(t)
			c.fill(l)
			require.Equal(t, c.want, l.history().Report())
		})
	}
}

func TestWhenAnObjectHasOnlyABoundOnItsOldestRecord(t *testing.T) {
	const marked = markedFooterBytes
	for name, c := range map[string]struct {
		object        request.ObjectSummary
		oldest, bound int64
	}{
		"from 0.16":            {request.ObjectSummary{IndexBytes: 30}, ago(9), 0},
		"a little disorder":    {request.ObjectSummary{FooterBytes: marked, IndexBytes: 10}, ago(9), 0},
		"days of disorder":     {request.ObjectSummary{FooterBytes: marked, IndexBytes: 30}, ago(9), ago(9) - 1<<30 + 1},
		"a record has no time": {request.ObjectSummary{FooterBytes: marked, IndexBytes: 63}, ago(9), 0},
		"compacted":            {request.ObjectSummary{FooterBytes: marked, Rewritten: true}, 0, ago(9)},
	} {
		c.object.MinTimestamp = ago(9)
		oldest, bound := oldestOf(catalog.Segment{Object: c.object})
		require.Equal(t, []int64{c.oldest, c.bound}, []int64{oldest, bound}, name)
	}
}

func TestAnOldestTimestampIsExactOnlyIfEveryRecordIsDated(t *testing.T) {
	long := slices.Repeat([]int64{ago(1)}, 2000) // too long for a sample
	// uploadFromDisk gives the long segment an object.
	uploadFromDisk := func(l *leader, change func(*request.ObjectSummary)) {
		l.write(ago(0), long...)
		s := catalog.Segment{State: catalog.Live, UploadedMs: ago(0)}
		s.End = l.status.HighWatermark
		s.Object = request.ObjectSummary{MinTimestamp: ago(1), RecordCount: 2000, FooterBytes: markedFooterBytes}
		change(&s.Object)
		l.table.Commit(catalog.Edit{Summary: catalog.Summary{RemoteEnd: s.End, LiveCount: 1}, Put: []catalog.Segment{s}})
	}
	for name, c := range map[string]struct {
		fill  func(*leader)
		exact bool
	}{
		"a short segment from before the start": {func(l *leader) { l.write(ago(0), ago(1)) }, true},
		"a long one":                            {func(l *leader) { l.write(ago(0), long...) }, false},
		"a long one that its leader has noted": {func(l *leader) {
			l.write(ago(0), long...)
			l.status.Segments[0].DatedEnd = 2000
		}, true},
		"noted only in part": {func(l *leader) {
			l.write(ago(0), long...)
			l.status.Segments[0].DatedEnd = 1999
		}, false},
		"noted, but trimmed": {func(l *leader) {
			l.write(ago(0), long...)
			l.status.Segments[0].DatedEnd = 2000
			l.trim(1)
		}, false},
		"uploaded": {func(l *leader) { uploadFromDisk(l, func(*request.ObjectSummary) {}) }, true},
		"uploaded by 0.16": {func(l *leader) {
			uploadFromDisk(l, func(o *request.ObjectSummary) { o.FooterBytes = 0 })
		}, false},
		"uploaded with days of disorder": {func(l *leader) {
			uploadFromDisk(l, func(o *request.ObjectSummary) { o.IndexBytes = 30 })
		}, false},
		"only in an object of 0.16": {func(l *leader) {
			uploadFromDisk(l, func(o *request.ObjectSummary) { o.FooterBytes = 0 })
			l.status.Segments, l.diskStart = nil, 2000
		}, false},
	} {
		l := newLeader(t)
		c.fill(l)
		require.Equal(t, !c.exact, l.history().Report().OldestOrEarlier, name)
	}
}

func TestTheDisksHaveATopicSinceItsLastRemoteOnlyRecord(t *testing.T) {
	h := History{OldestLocalMs: ago(300)}
	h.Add(History{OldestRemoteOnlyMs: ago(200), NewestRemoteOnlyMs: ago(100), OldestLocalMs: ago(99), RemoteOnlyBytes: 5})
	h.Add(History{OldestBoundMs: ago(250), NewestRemoteOnlyMs: ago(150), RemoteOnlyBytes: 2})
	require.Equal(t, shown(ago(300), ago(100), 7), h.Report())
}

func TestLocalSegmentsExpireOnlyAfterTheObjects(t *testing.T) {
	l := newLeader(t)
	l.upload(ago(30), ago(20), ago(20))
	l.write(ago(5), ago(300))
	l.write(ago(5), ago(9))
	l.write(ago(0), ago(0))
	require.Zero(t, l.expiry(25*day, config.Unlimited))
	object := report.Deleted{Offsets: objectOffsets, Bytes: objectBytes, RemoteBytes: objectBytes, UntilMs: ago(20)}
	require.Equal(t, object, l.expiry(config.Forever, 2*segmentBytes+1))
	object.Add(report.Deleted{Offsets: 1, Bytes: segmentBytes})
	require.Equal(t, object, l.expiry(config.Forever, 2*segmentBytes))
	require.Equal(t, object, l.expiry(10*day, config.Unlimited))
	object.Add(report.Deleted{Offsets: 1, Bytes: segmentBytes, UntilMs: ago(9)})
	require.Equal(t, object, l.expiry(8*day, config.Unlimited))
}

func TestHistoryThatWasLoadedTodayIsSparedOnlyForADay(t *testing.T) {
	l := newLeader(t)
	l.upload(ago(300), ago(290), ago(290))
	l.upload(ago(200), ago(190), ago(0))
	l.write(ago(0), ago(100))
	l.write(ago(0), -1)
	want := report.Deleted{
		Offsets:     2*objectOffsets + 1,
		Bytes:       2*objectBytes + segmentBytes,
		RemoteBytes: 2 * objectBytes,
		SparedBytes: objectBytes + segmentBytes,
		UntilMs:     ago(100),
	}
	require.Equal(t, want, l.expiry(30*day, config.Unlimited))
	want.SparedBytes = 0
	require.Equal(t, want, l.expiry(day, config.Unlimited))
}

// TestTheOutlineAnswersAsTheEntriesWould changes a catalog at random, and compares with a reading of every entry.
func TestTheOutlineAnswersAsTheEntriesWould(t *testing.T) {
	for seed := range uint64(8) {
		random, l := rand.New(rand.NewPCG(seed, 1)), newLeader(t)
		for range 40 {
			for range random.IntN(30) {
				highest := ago(400 - int(l.table.Summary.RemoteEnd)/objectOffsets/2)
				switch random.IntN(40) {
				case 0:
					highest = -1
				case 1:
					highest = l.now.Add(day * time.Duration(random.IntN(30))).UnixMilli()
				case 2:
					highest = ago(random.IntN(900))
				}
				l.upload(highest-random.Int64N(1e9), highest, l.now.Add(-day*time.Duration(random.IntN(200))).UnixMilli())
			}
			sum := l.table.Summary
			l.trim(min(sum.LogStart+cluster.Offset(random.IntN(100)), sum.RemoteEnd))
			l.diskStart = sum.RemoteEnd - cluster.Offset(random.IntN(300))
			l.now = l.now.Add(time.Duration(random.IntN(48)) * time.Hour)
			if all := l.table.All(); len(all) > 0 && random.IntN(8) == 0 { // compaction
				s := all[random.IntN(len(all))]
				s.Object.ObjectBytes /= 2
				s.Object.Rewritten = true
				l.table.Summary.Generation++
				l.table.Commit(catalog.Edit{Summary: l.table.Summary, Put: []catalog.Segment{s}})
			}
			require.Equal(t, l.historyOfEachEntry(), l.history(), "seed %d", seed)
			for range 10 {
				age, bytes := day*time.Duration(random.IntN(450)), random.Int64N(400*segmentBytes)
				require.Equal(t, l.expiryOfEachEntry(age, bytes), l.expiry(age, bytes), "seed %d", seed)
			}
		}
	}
}

func (l *leader) historyOfEachEntry() History {
	start := l.status.LogStartOffset
	h := tierHistory{basis: tierBasis{logStart: start, diskStart: max(start, l.diskStart)}}
	for _, s := range l.table.All() {
		h.take(runOf(s, l.now))
	}
	h.Add(History{OldestBoundMs: earlier(h.trimmed.oldestMs, h.trimmed.boundMs), MayBeOlder: h.trimmed.unbounded})
	return h.History
}

func (l *leader) expiryOfEachEntry(age time.Duration, bytes int64) (deleted report.Deleted) {
	left, spared := l.table.Summary.LiveSegmentBytes, false
	for _, s := range l.table.All() {
		left -= segmentBytes
		times := sweep.AgeOf(s, l.now)
		if !sweep.Expires(sweep.Age{RecordsMs: times.RecordsMs}, left, limits(age, bytes), l.now) {
			break
		}
		size := s.Object.ObjectBytes
		spared = spared || !sweep.Expires(times, left, limits(age, bytes), l.now)
		if spared {
			deleted.SparedBytes += size
		}
		deleted.Add(report.Deleted{Bytes: size, RemoteBytes: size, UntilMs: runOf(s, l.now).newestMs})
		deleted.Offsets = int64(s.End - l.status.LogStartOffset)
	}
	return deleted
}

func TestNoCallReadsALargeCatalogWhole(t *testing.T) {
	const objects, budget = 20_000, 3000
	l := newLeader(t)
	for i := range objects {
		l.upload(ago(300)+int64(i), ago(300)+int64(i), ago(300)+objects)
	}
	l.upload(ago(365), ago(1), ago(1))
	l.write(ago(0), ago(0))
	err := ErrUnfinished
	for calls := 0; errors.Is(err, ErrUnfinished); calls++ {
		l.table.Reads = 0
		_, err = l.History(l.source(), entries(budget))
		require.LessOrEqual(t, l.table.Reads, budget+1)
		require.LessOrEqual(t, calls, objects/budget)
	}
	l.table.Reads, l.diskReads = 0, 0
	require.Equal(t, shown(ago(365), ago(0), (objects+1)*objectBytes), l.history().Report())
	require.Zero(t, l.table.Reads+l.diskReads, "nothing has changed")

	l.trim(1005)
	l.table.Reads = 0
	l.history()
	require.EqualValues(t, (objects-100)*objectBytes, l.expiry(100*day, config.Unlimited).Bytes)
	require.Less(t, l.table.Reads, 6*runObjects)
}

func TestALateRequestReadsNothing(t *testing.T) {
	late := &Budget{Entries: 100, Late: func() bool { return true }}
	for _, fill := range []func(*leader){
		func(l *leader) { l.upload(ago(2), ago(1), ago(1)) },
		func(l *leader) { l.write(ago(0), ago(0)) },
	} {
		l := newLeader(t)
		fill(l)
		_, err := l.History(l.source(), late)
		require.ErrorIs(t, err, ErrUnfinished)
		require.Zero(t, l.diskReads)
	}
}

func TestADoubtfulOldestRecordHasBothBounds(t *testing.T) {
	got := History{OldestBoundMs: ago(250), OldestRemoteOnlyMs: ago(200), OldestLocalMs: ago(1)}.Report()
	require.True(t, got.OldestOrLater)
	require.Equal(t, []int64{ago(250), ago(200)}, []int64{got.OldestMs, got.OldestAtLatestMs})
}

func TestScansDateTheSegmentsFromBeforeARestart(t *testing.T) {
	for name, c := range map[string]struct{ last, oldest int64 }{
		"in order":              {ago(1), ago(300)},
		"a backfill at the end": {ago(350), ago(350)},
	} {
		l := newLeader(t)
		l.upload(ago(300), ago(200), ago(200))
		l.write(ago(0), append(slices.Repeat([]int64{ago(2)}, 2000), c.last)...)
		l.scans = 600
		require.True(t, l.history().MayBeOlder, name)
		l.scans = 600 // enough only if the scan continues
		got := l.history().Report()
		require.False(t, got.OldestOrEarlier, name)
		require.Equal(t, c.oldest, got.OldestMs, name)
		l.scans = 1
		require.Equal(t, got, l.history().Report(), name)
		require.Equal(t, 1, l.scans, name)
	}
}

func TestWhatIsNotScanned(t *testing.T) {
	for name, change := range map[string]func(*locallog.SegmentInfo){
		"a noted segment": func(s *locallog.SegmentInfo) { s.DatedEnd = s.Next },
		"a whole disk":    func(s *locallog.SegmentInfo) { s.Bytes = undatedBytesMax + 1 },
	} {
		l := newLeader(t)
		l.write(ago(0), slices.Repeat([]int64{ago(2)}, 2000)...)
		change(&l.status.Segments[0])
		l.scans = 5000
		require.Equal(t, name == "a whole disk", l.history().MayBeOlder, name)
		require.Equal(t, 5000, l.scans, name)
	}
}

func TestAScanDatesWhatATrimHasLeftOfAnObject(t *testing.T) {
	l := newLeader(t)
	l.write(ago(0), ago(300), ago(290), ago(280), ago(270), ago(260), ago(250), ago(240), ago(230), ago(275), ago(200))
	l.status.Segments = nil
	l.upload(ago(300), ago(200), ago(200))
	l.trim(3)
	l.scans = 2
	got := l.history().Report()
	require.True(t, got.OldestOrLater)
	require.Equal(t, []int64{ago(300), ago(270)}, []int64{got.OldestMs, got.OldestAtLatestMs})
	l.scans = 5
	require.Equal(t, shown(ago(275), 0, objectBytes), l.history().Report())
	l.trim(9)
	l.scans = 1
	require.Equal(t, shown(ago(200), 0, objectBytes), l.history().Report())
}

func TestWhenRetentionSparesExpiredRecords(t *testing.T) {
	for name, c := range map[string]struct {
		fill   func(*leader)
		limit  time.Duration
		spares bool
	}{
		"no record":           {func(*leader) {}, 180 * day, false},
		"uploaded today":      {func(l *leader) { l.upload(ago(300), ago(200), ago(0)) }, 180 * day, true},
		"uploaded long ago":   {func(l *leader) { l.upload(ago(300), ago(200), ago(2)) }, 180 * day, false},
		"not expired":         {func(l *leader) { l.upload(ago(300), ago(100), ago(0)) }, 180 * day, false},
		"written today":       {func(l *leader) { l.write(ago(0), ago(200)) }, 180 * day, true},
		"a purge":             {func(l *leader) { l.write(ago(0), ago(200)) }, day, false},
		"without a timestamp": {func(l *leader) { l.write(ago(0), -1) }, 180 * day, false},
		"behind newer records": {func(l *leader) {
			l.upload(ago(9), ago(8), ago(8))
			l.write(ago(0), ago(200))
		}, 180 * day, false},
	} {
		l := newLeader(t)
		c.fill(l)
		require.Equal(t, c.spares, Spares(l.source(), limits(c.limit, 0)), name)
	}
}
