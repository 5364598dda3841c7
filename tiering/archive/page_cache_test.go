package archive_test

import (
	"context"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/tiering/archive"
	"strandline/tiering/compressor"
	"strandline/tiering/manifest"
	"strandline/tiering/rangecache"
)

// flushedWorld has five partitions. A flush waits for a segment of about 6 MB in each of the first four.
type flushedWorld struct {
	*world
	// putsBegun counts the puts of segments, each of which takes putTime.
	putsBegun atomic.Int64
}

func newFlushedWorld(t *testing.T, memoryBytes int64, putTime time.Duration) *flushedWorld {
	w := &flushedWorld{world: newWorld(t, 5)}
	w.cfg.Workers = 5
	w.cfg.MemoryBytes = memoryBytes
	w.cfg.Interval = time.Hour
	w.store.put = func(ctx context.Context, key string) error {
		if strings.HasSuffix(key, manifest.SegmentSuffix) {
			w.putsBegun.Add(1)
			select {
			case <-time.After(putTime):
			case <-ctx.Done():
			}
		}
		return ctx.Err()
	}
	for _, r := range w.replicas[:4] {
		r.ZeroBytes = 100_000
		r.AddSegment(25, r.ZeroBytes)
	}
	return w
}

func (w *flushedWorld) flush() {
	w.start()
	for _, r := range w.replicas[:4] {
		w.a.Hurry(r.TP, r.Segments()[0].Next, archive.HurryFlush)
		synctest.Wait()
	}
}

func TestAFlushUploadsNoMoreAtOnceThanThePageCacheKeeps(t *testing.T) {
	for name, c := range map[string]struct{ memoryBytes, atOnce int64 }{
		"unknown memory":  {0, 4},
		"room for all":    {1 << 30, 4},
		"room for three":  {80e6, 3},
		"no room for one": {1 << 20, 2},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				w := newFlushedWorld(t, c.memoryBytes, time.Second)
				w.cfg.UploadDeadline = 1500 * time.Millisecond // the wait does not count
				w.flush()
				require.Equal(t, c.atOnce, w.putsBegun.Load())
				w.pass(2 * time.Second)
				for _, r := range w.replicas[:4] {
					w.requireArchived(r, r.Segments()[0].Next)
				}
				require.EqualValues(t, 4, w.putsBegun.Load(), "no upload was repeated")
			})
		})
	}
}

func TestStuckUploadsDelayLargeOnesForAMinuteAndSmallOnesNotAtAll(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFlushedWorld(t, 1<<20, time.Hour)
		w.flush()
		w.replicas[4].AddSegment(5, 100)
		w.a.Wake(w.replicas[4].TP)
		w.pass(59 * time.Second)
		require.EqualValues(t, 3, w.putsBegun.Load())
		w.pass(time.Second)
		require.EqualValues(t, 5, w.putsBegun.Load())
	})
}

func TestUploadsThatMayAwaitAnEncoderTakeNoShareOfThePageCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFlushedWorld(t, 1<<20, time.Hour)
		w.cfg.Compressor = compressor.New(compressor.Config{
			NewSpool: func() *rangecache.Spool { return &rangecache.Spool{} },
			DiskLow:  func() bool { return true }, // spares the test the encoding
			Logger:   slog.New(slog.DiscardHandler),
		})
		for _, r := range w.replicas[:2] {
			r.ChangeSettings(func(s *config.Topic) { s.TierCompressed = true })
		}
		w.flush()
		require.EqualValues(t, 4, w.putsBegun.Load())
	})
}

func TestPacedUploadsTakeNoShareOfThePageCache(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newFlushedWorld(t, 1<<20, time.Hour)
		w.start()
		paced := w.replicas[0]
		paced.ChangeSettings(func(s *config.Topic) { s.TierCopyMaxLag = time.Hour })
		paced.Segments()[0].Created = time.Now().Add(-time.Minute)
		w.a.Wake(paced.TP)
		synctest.Wait()
		require.Zero(t, w.putsBegun.Load(), "the pace spreads the verification")
		for _, r := range w.replicas[1:4] {
			w.a.Hurry(r.TP, r.Segments()[0].Next, archive.HurryFlush)
		}
		synctest.Wait()
		require.EqualValues(t, 3, w.putsBegun.Load())
	})
}
