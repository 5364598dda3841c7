package archive_test

import (
	"context"
	"log/slog"
	"runtime"
	"strings"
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

// The first request may still arrive, and a store without conditional writes would let it replace the second.
func TestARetryInAnotherFormTakesANewKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		w.cfg.Compressor = compressor.New(compressor.Config{
			NewSpool: func() *rangecache.Spool { return &rangecache.Spool{} },
			DiskLow:  func() bool { return false },
			Logger:   slog.New(slog.DiscardHandler),
		})
		r := w.replicas[0]
		segment := r.AddSegment(200, 1)
		var keys []string
		w.store.put = func(_ context.Context, key string) error {
			if !strings.HasSuffix(key, manifest.SegmentSuffix) {
				return nil
			}
			keys = append(keys, key)
			if len(keys) == 3 {
				return nil
			}
			r.ChangeSettings(func(t *config.Topic) { t.TierCompressed = true })
			return unavailable(key)
		}
		w.start()
		w.pass(time.Minute)
		w.requireArchived(r, segment.Next)
		require.True(t, w.live(r)[0].Object.Compressed())
		require.NotEqual(t, keys[0], keys[1])
		require.Equal(t, keys[1], keys[2], "an equal object keeps its key")
	})
}

// slowEncoder makes each check between two chunks take a while, and runs one encoder.
func slowEncoder(t *testing.T, step time.Duration) *compressor.Compressor {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(2))
	return compressor.New(compressor.Config{
		NewSpool: func() *rangecache.Spool { return &rangecache.Spool{} },
		DiskLow: func() bool {
			<-time.After(step)
			return false
		},
		Logger: slog.New(slog.DiscardHandler),
	})
}

// newWave seals a segment in each of many compressed partitions.
func newWave(t *testing.T, partitions int, step time.Duration) *world {
	w := newWorld(t, partitions)
	w.cfg.Compressor = slowEncoder(t, step)
	for _, r := range w.replicas {
		r.ChangeSettings(func(t *config.Topic) {
			t.TierCompressed = true
			t.TierCopyMaxLag = time.Hour
		})
		r.AddSegment(200, 1)
	}
	w.start()
	for _, r := range w.replicas {
		w.a.Wake(r.TP)
	}
	return w
}

func TestAWaveIsCompressedAndDelaysNoOtherUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWave(t, 20, 5*time.Second)
		wave, plain, shortLag, deleted := w.replicas[:17], w.replicas[17], w.replicas[18], w.replicas[19]
		w.pass(91 * time.Second)

		plain.ChangeSettings(func(t *config.Topic) { t.TierCompressed = false })
		w.a.Wake(plain.TP)
		synctest.Wait()
		require.Len(t, w.live(plain), 1)

		shortLag.ChangeSettings(func(t *config.Topic) { t.TierCopyMaxLag = 5 * time.Minute })
		w.a.Wake(shortLag.TP)
		w.a.Hurry(deleted.TP, 1, archive.HurryRetention)
		w.pass(15 * time.Second)
		require.True(t, w.live(shortLag)[0].Object.Compressed())
		require.False(t, w.live(deleted)[0].Object.Compressed())
		require.Empty(t, w.live(wave[16]))

		w.pass(5 * time.Minute)
		for _, r := range wave {
			require.True(t, w.live(r)[0].Object.Compressed())
		}
	})
}

func TestThePatienceOfAWaveIncludesItsWaitForWorkers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWave(t, 30, 20*time.Second)
		w.pass(time.Hour) // the wave takes 13 to 16 minutes, by the order in which equal timers fire
		plain := 0
		for _, r := range w.replicas {
			require.Len(t, w.live(r), 1)
			if !w.live(r)[0].Object.Compressed() {
				plain++
			}
		}
		require.Positive(t, plain)
	})
}
