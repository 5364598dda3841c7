package archive_test

import (
	"context"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/metadata/watch"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/manifest"
)

func sleep(ctx context.Context, d time.Duration) error {
	select {
	case <-time.After(d):
		return nil
	case <-ctx.Done():
		return ctx.Err()
	}
}

// distantCatalog answers after a round trip.
type distantCatalog struct {
	watch.Submitter
	roundTrip time.Duration
}

func (c distantCatalog) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	if err := sleep(ctx, c.roundTrip); err != nil {
		return nil, err
	}
	return c.Submitter.Submit(ctx, req)
}

// backlog gives a replica many segments, and returns the last.
func backlog(r *tiertest.Replica, segments int) (last *tiertest.Segment) {
	for range segments {
		last = r.AddSegment(3, 100)
	}
	return last
}

// onSegmentPut runs put before each upload of a segment. It returns the most that ran at once.
func (w *world) onSegmentPut(put func(ctx context.Context, key string) error) (peak func() int) {
	var mu sync.Mutex
	var running, most int
	add := func(n int) int {
		mu.Lock()
		defer mu.Unlock()
		running += n
		most = max(most, running)
		return most
	}
	w.store.put = func(ctx context.Context, key string) error {
		if !strings.HasSuffix(key, manifest.SegmentSuffix) {
			return nil
		}
		add(1)
		defer add(-1)
		return put(ctx, key)
	}
	return func() int { return add(0) }
}

// requireNoOrphan checks that the catalog knows every segment object (A1).
func (w *world) requireNoOrphan(r *tiertest.Replica) {
	known := map[string]bool{}
	for s := range w.catalog.Segments(r.TP, 0) {
		known[s.Key] = true
	}
	for _, key := range w.keys() {
		require.True(w.t, known[key] || w.partitionOf(key) != r.TP, key)
	}
}

func TestBacklogGoesUpSeveralSegmentsAtOnce(t *testing.T) {
	for _, c := range []struct {
		workers, peak int
		within        time.Duration
	}{
		{1, 1, 200 * 60 * time.Millisecond},
		{10, 19, 700 * time.Millisecond}, // less than a round trip to the catalog for each

	} {
		t.Run(fmt.Sprint(c), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newWorld(t, 1)
				r := w.replicas[0]
				last := backlog(r, 200)
				w.cfg.Workers = c.workers
				w.cfg.Submitter = distantCatalog{w.catalog, 10 * time.Millisecond}
				peak := w.onSegmentPut(func(ctx context.Context, _ string) error { return sleep(ctx, 40*time.Millisecond) })
				w.start()
				w.pass(w.cfg.Interval + c.within + 100*time.Millisecond)
				w.requireArchived(r, last.Next)
				require.Equal(t, c.peak, peak())
				require.Len(t, w.catalog.Requests(), 2*200, "nothing was refused or repeated")
			})
		})
	}
}

func TestFailureOfAnEarlierSegmentLeavesNoGapAndNoOrphan(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		last := backlog(r, 20)
		bad := r.Segments()[3].Base
		var repaired atomic.Bool
		w.cfg.Workers = 10
		w.onSegmentPut(func(ctx context.Context, key string) error {
			if base, _ := manifest.SegmentBase(key); base == bad && !repaired.Load() {
				_ = sleep(ctx, time.Second)
				return unavailable(key)
			}
			return nil
		})
		w.start()
		w.pass(5 * time.Minute)
		w.requireArchived(r, bad)
		w.requireNoOrphan(r)
		require.Greater(t, len(w.keys()), 1+3, "later segments went ahead")
		require.LessOrEqual(t, w.summary(r).StartedCount, int64(19), "retries add no intents")

		repaired.Store(true)
		w.pass(time.Minute)
		w.requireArchived(r, last.Next)
		require.Zero(t, w.summary(r).StartedCount)
		require.Len(t, w.keys(), 1+20, "one object a segment")
	})
}

func TestRandomFailuresOfOverlappingUploads(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 3)
			var mu sync.Mutex
			random := rand.New(rand.NewPCG(seed, 0))
			draw := func(n int) int {
				mu.Lock()
				defer mu.Unlock()
				return random.IntN(n)
			}
			sometimes := func(err error) error {
				if draw(25) == 0 {
					return err
				}
				return nil
			}
			w.cfg.Workers = 3
			peak := w.onSegmentPut(func(ctx context.Context, key string) error {
				if err := sleep(ctx, time.Duration(draw(100))*time.Millisecond); err != nil {
					return err
				}
				return sometimes(unavailable(key))
			})
			w.store.post = func(key string) error { return sometimes(unavailable(key)) }
			w.catalog.Refuse = func(request.Request, bool) error { return sometimes(request.ErrOutcomeUnknown) }
			for _, r := range w.replicas {
				backlog(r, 30)
			}
			w.start()
			w.pass(2 * time.Second)
			w.catalog.SetEpoch(w.replicas[0].TP, 2)
			w.replicas[0].SetLeader(2, true)
			w.pass(5 * time.Minute)
			for _, r := range w.replicas {
				w.requireArchived(r, r.Segments()[29].Next)
				require.Len(t, w.live(r), 30)
				w.requireNoOrphan(r)
			}
			require.LessOrEqual(t, peak(), 3+4)
		})
	}
}

// A5: neither a long backlog nor one whose uploads hang takes every worker.
func TestBacklogLeavesRoomForOtherPartitions(t *testing.T) {
	for _, hangs := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 6)
			busy := w.replicas[0]
			backlog(busy, 300)
			w.onSegmentPut(func(ctx context.Context, key string) error {
				if base, _ := manifest.SegmentBase(key); hangs && base > 0 && w.partitionOf(key) == busy.TP {
					return sleep(ctx, time.Hour)
				}
				return sleep(ctx, 100*time.Millisecond)
			})
			w.start()
			w.pass(2 * time.Second)
			for _, r := range w.replicas[1:] {
				backlog(r, 2)
				w.a.Wake(r.TP)
			}
			w.pass(time.Second)
			for _, r := range w.replicas[1:] {
				w.requireArchived(r, r.Segments()[1].Next)
			}
			require.Less(t, len(w.live(busy)), 300)
		})
	}
}

// A10: the deadline does not stop uploads that only share a slow link.
func TestSlowLink(t *testing.T) {
	for _, partitions := range []int{1, 10} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, partitions)
			for _, r := range w.replicas {
				backlog(r, 12)
			}
			// One segment alone takes about a third of the deadline.
			const alone = 3 * time.Minute
			w.cfg.Workers, w.cfg.Interval = 10, time.Minute
			w.cfg.Store = tiertest.SlowLink(w.store, alone*100/time.Duration(w.replicas[0].Segments()[0].Bytes+400))
			w.start()
			w.pass(2 * 12 * alone * time.Duration(partitions))
			for _, r := range w.replicas {
				w.requireArchived(r, r.Segments()[11].Next)
			}
			if partitions == 1 {
				require.Zero(t, w.summary(w.replicas[0]).StartedCount, "no upload was cancelled")
			}
		})
	}
}

func TestOverlappingUploadsStopAtTheEndOfAnImport(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		end := backlog(r, 6).Next
		w.demandImport(r)
		w.cfg.Workers = 10
		more := sync.OnceFunc(func() { backlog(r, 6) })
		peak := w.onSegmentPut(func(ctx context.Context, _ string) error {
			more()
			return sleep(ctx, 100*time.Millisecond)
		})
		w.start()
		w.pass(time.Minute)
		w.requireArchived(r, r.Segments()[11].Next)
		require.Equal(t, 5, peak())
		for s := range w.catalog.Segments(r.TP, 0) {
			require.Equal(t, catalog.Live, s.State)
			require.Equal(t, s.End <= end, s.Object.Imported)
		}
	})
}
