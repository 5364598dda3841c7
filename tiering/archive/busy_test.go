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

	"strandline/internal/ratelimit"
	"strandline/metadata/config"
	"strandline/tiering/archive"
	"strandline/tiering/compressor"
	"strandline/tiering/manifest"
	"strandline/tiering/pace"
	"strandline/tiering/rangecache"
)

// busyCounts counts the calls of Config.OnBusy.
type busyCounts struct{ begun, running atomic.Int64 }

// countBusy also makes each upload of a segment take a second.
func countBusy(w *world) *busyCounts {
	var c busyCounts
	w.cfg.OnBusy = func(busy bool) {
		if busy {
			c.begun.Add(1)
			c.running.Add(1)
		} else {
			c.running.Add(-1)
		}
	}
	w.store.put = func(_ context.Context, key string) error {
		if strings.HasSuffix(key, manifest.SegmentSuffix) {
			time.Sleep(time.Second)
		}
		return nil
	}
	return &c
}

func TestSmallAndPacedUploadsAreNotBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		busy := countBusy(w.world)
		w.begin()
		w.sealSmall(w.replicas[2])
		w.pass(10 * time.Second)
		for _, r := range w.replicas {
			require.Len(t, w.live(r), 1)
		}
		require.Zero(t, busy.begun.Load())
	})
}

func TestAPacedUploadIsBusyOnceItIsHurried(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		busy := countBusy(w.world)
		w.begin()
		w.a.Hurry(w.replicas[2].TP, 1, archive.HurryFlush)
		w.pass(150 * time.Millisecond)
		require.EqualValues(t, 2, busy.running.Load())
		w.pass(10 * time.Second)
		require.Zero(t, busy.running.Load())
	})
}

func TestAnUploadAtFullSpeedIsBusyOnlyAfterItsWaitForTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		busy := countBusy(w.world)
		w.cfg.Limit = new(ratelimit.Limiter)
		w.cfg.Limit.SetRate(float64(w.replicas[0].Segments()[0].Bytes) / 60)
		for _, r := range w.replicas[:2] {
			r.SetLeader(2, true) // an inherited segment is not paced
		}
		w.begin()
		require.EqualValues(t, 1, busy.running.Load())
		w.pass(30 * time.Second)
		require.Zero(t, busy.running.Load())
		w.pass(time.Minute)
		require.EqualValues(t, 2, busy.begun.Load())
		require.Zero(t, busy.running.Load())
	})
}

func TestAHurriedUploadIsNotBusyWhileItWaitsForTheLimit(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newPacedWorld(t)
		busy := countBusy(w.world)
		w.cfg.Limit = new(ratelimit.Limiter)
		w.cfg.Limit.SetRate(1)
		w.begin()
		w.a.Hurry(w.replicas[2].TP, 1, archive.HurryFlush)
		w.pass(150 * time.Millisecond)
		require.EqualValues(t, 1, busy.running.Load(), "only the first has passed the limit")
	})
}

func TestSmallUploadsAreBusyOnlyInAWave(t *testing.T) {
	for pause, wantBusy := range map[time.Duration]bool{0: true, 2 * time.Second: false} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 4)
			busy := countBusy(w)
			w.start()
			for _, r := range w.replicas {
				r.ZeroBytes = 100_000
				require.Less(t, r.AddSegment(10, r.ZeroBytes).Bytes, int64(pace.SmallBytes))
				w.a.Wake(r.TP)
				w.pass(pause)
			}
			w.pass(10 * time.Second)
			require.Equal(t, wantBusy, busy.begun.Load() > 0)
			require.Zero(t, busy.running.Load())
		})
	}
}

func TestCompressionIsBusy(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		busy := countBusy(w)
		w.cfg.Compressor = compressor.New(compressor.Config{
			NewSpool: func() *rangecache.Spool { return &rangecache.Spool{} },
			DiskLow:  func() bool { return false },
			Logger:   slog.New(slog.DiscardHandler),
		})
		w.replicas[0].ChangeSettings(func(s *config.Topic) { s.TierCompressed = true })
		w.replicas[0].AddSegment(200, 1)
		w.start()
		w.pass(10 * time.Second)
		require.EqualValues(t, 1, busy.begun.Load())
		require.Zero(t, busy.running.Load())
	})
}
