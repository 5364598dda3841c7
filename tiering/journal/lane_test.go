package journal

import (
	"context"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/locallog"
	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// traffic describes a partition's writes and its way to the store. Sizes are in records of recordBytes.
type traffic struct {
	// burst records arrive once in each period.
	burst   int
	period  time.Duration
	segment cluster.Offset
	// link and limit are in records per second, or 0.
	link, limit float64
	// compression divides the bytes that a segment sends.
	compression int64
}

const recordBytes = 10_000

// backupFigures says how far the store was behind in a run.
type backupFigures struct {
	// These count records: the most that waited in sealed segments, and the mean of those that the store lacked.
	waiting, unsaved float64
	// offsetsWait is the longest time for which group offsets waited for the journal.
	offsetsWait time.Duration
	sentBytes   int64
}

// uploadSegments stands in for the archiver: it takes whole segments from the limit, and sends one after another.
func (tr traffic) uploadSegments(ctx context.Context, w *world, l *fakeLog) {
	for chans.Sleep(ctx, 100*time.Millisecond) {
		w.uploads.Store(0)
		for s := l.Status(); s.RemoteEndOffset < s.Segments[0].Next; s = l.Status() {
			w.uploads.Store(1)
			bytes := int64(tr.segment) * recordBytes
			if w.limit.Take(bytes).Wait(ctx) != nil || w.link.carry(ctx, bytes/max(1, tr.compression)) != nil {
				return
			}
			l.change(func(s *partition.Status) { s.RemoteEndOffset += tr.segment })
		}
		w.uploads.Store(0)
	}
}

const runTime = 10 * time.Minute

// run writes for runTime, with a journal of some interval.
func (tr traffic) run(t *testing.T, journalEvery time.Duration) (got backupFigures) {
	bubble(t, journalEvery, func(t *testing.T, w *world) {
		w.link.rate.Store(int64(tr.link * recordBytes))
		if tr.limit > 0 {
			w.limit.SetRate(tr.limit * recordBytes)
		}
		l := w.addTopic("t")
		ctx, cancel := context.WithCancel(t.Context())
		var others sync.WaitGroup
		defer others.Wait()
		defer cancel()
		others.Go(func() { tr.uploadSegments(ctx, w, l) })
		others.Go(func() {
			for chans.Sleep(ctx, 30*time.Second) {
				began := time.Now()
				_ = w.service.Settle(ctx)
				got.offsetsWait = max(got.offsetsWait, time.Since(began))
			}
		})
		for at := time.Duration(0); at < runTime; at += time.Second {
			if at%tr.period == 0 {
				l.write(tr.burst, recordBytes)
			}
			l.change(func(s *partition.Status) {
				if end := s.LogEndOffset / tr.segment * tr.segment; end > l.sealed.Next {
					l.sealed = locallog.SegmentInfo{
						Next:     end,
						Bytes:    int64(end) * recordBytes,
						Sealed:   true,
						Modified: time.Now(),
					}
				}
			})
			w.pass(time.Second)
			s := l.Status()
			saved, _, _ := w.service.Saved(&s)
			got.waiting = max(got.waiting, float64(s.Segments[0].Next-s.RemoteEndOffset))
			got.unsaved += float64(s.LogEndOffset-max(saved, s.RemoteEndOffset)) / runTime.Seconds()
		}
		got.sentBytes = w.link.carried.Load()
		w.link.rate.Store(0)
		w.limit.SetRate(1e18)
	})
	return got
}

func TestTheBackupIsNoWorseOnAWayThatCarriesTheWritesOnlyOnce(t *testing.T) {
	const s = time.Second
	for name, tr := range map[string]traffic{
		"small segments":                   {3, s, 20, 4, 0, 1},
		"large segments":                   {3, s, 400, 4, 0, 1},
		"a link that is just too slow":     {5, s, 100, 9, 0, 1},
		"a link that is nearly full":       {9, s, 50, 10, 0, 1},
		"bursts":                           {90, 30 * s, 30, 4, 0, 1},
		"compression makes the writes fit": {8, s, 100, 4, 0, 3},
		"compression leaves some room":     {3, s, 50, 4, 0, 2},
		"a limit":                          {3, s, 20, 0, 4, 1},
		"a limit and large segments":       {3, s, 400, 0, 4, 1},
		"a limit and bursts":               {90, 30 * s, 30, 0, 4, 1},
		"a limit and compression":          {3, s, 50, 0, 4, 3},
		"a limit below the writes":         {5, s, 20, 0, 4, 1},
	} {
		t.Run(name, func(t *testing.T) {
			without, with := tr.run(t, 0), tr.run(t, interval)
			t.Logf("%s: without: %+v, with: %+v", name, without, with)
			// The journal learns of a narrow link only by trying it, for half an interval.
			oneTry := tr.link * slowAfter(interval).Seconds()
			assert.LessOrEqual(t, with.waiting, without.waiting+max(oneTry, float64(tr.segment)))
			assert.LessOrEqual(t, with.unsaved, 1.03*without.unsaved)
			assert.LessOrEqual(t, with.offsetsWait, 3*interval)
			if tr.limit > 0 {
				assert.LessOrEqual(t, float64(with.sentBytes), (tr.limit*runTime.Seconds()+float64(tr.segment))*recordBytes)
			}
		})
	}
}

func TestTheJournalKeepsUpOnAWayThatCarriesTheWritesTwice(t *testing.T) {
	for _, tr := range []traffic{{3, time.Second, 400, 30, 0, 1}, {3, time.Second, 50, 0, 12, 1}} {
		assert.Less(t, tr.run(t, interval).unsaved, 3*interval.Seconds(), "%+v", tr)
	}
}

func TestAJournalCatchesUpOnAFastLinkBesideSegments(t *testing.T) {
	bubble(t, interval, func(t *testing.T, w *world) {
		w.link.rate.Store(1e6)
		w.uploads.Store(1)
		l := w.addTopic("t")
		w.SetOutage(true)
		l.write(20, mib)
		for i := range 15 {
			w.pass(interval)
			l.write(1, 10_000)
			w.SetOutage(i < 2)
		}
		require.NoError(t, w.service.Status().Late)
		require.Less(t, w.service.Status().Lag, interval)
	})
}

func TestAJournalThatYieldsSaysSoAndReturns(t *testing.T) {
	for segmentsEnd, within := range map[bool]time.Duration{true: interval * 3 / 2, false: yieldMax + interval} {
		bubble(t, interval, func(t *testing.T, w *world) {
			l := w.addTopic("t")
			w.pass(interval)
			w.link.rate.Store(10_000)
			w.uploads.Store(1)
			l.write(1, 600_000)
			w.pass(2 * interval)
			require.ErrorIs(t, w.service.Status().Late, errYields)
			require.Zero(t, w.sending.Load(), "its PUT is cancelled")

			w.link.rate.Store(0)
			if segmentsEnd {
				w.uploads.Store(0)
			}
			w.pass(within)
			require.Len(t, w.spans(l), 1)
			require.NoError(t, w.service.Status().Late)
		})
	}
}
