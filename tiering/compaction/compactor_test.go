package compaction

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

func TestOnlyWhatPaysIsRewritten(t *testing.T) {
	inWorld(t, func(w *world) {
		var paced atomic.Int64
		w.cfg.Pace = func(_ context.Context, bytes int64) error {
			paced.Add(bytes)
			return nil
		}
		w.object(values("a", 60)...)
		w.object(values("b", 60)...)
		w.object(append(values("a", 19), values("b", 21)...)...)
		before := w.live()
		w.start()
		w.rests()
		after := w.live()
		require.Equal(t, []any{before[0], before[2]}, []any{after[0], after[2]})
		require.EqualValues(t, 39, after[1].Object.RecordCount)
		s := w.status()
		require.Equal(t, TooLittleIsDead, s.Activity)
		require.InEpsilon(t, before[0].Object.SegmentBytes*19/60, s.DeadBytes, 0.01)
		require.Equal(t, w.summary().LiveSegmentBytes, s.LiveBytes+s.DeadBytes)
		indexed := before[0].Object.ObjectBytes + before[1].Object.ObjectBytes + before[2].Object.ObjectBytes
		stats := w.c.Stats()
		require.Equal(t, Stats{
			Rewrites:        1,
			RecordsRemoved:  21,
			IndexedBytes:    indexed,
			DownloadedBytes: before[1].Object.ObjectBytes,
			UploadedBytes:   after[1].Object.ObjectBytes,
			RemovedBytes:    before[1].Object.SegmentBytes - after[1].Object.SegmentBytes,
		}, stats)
		require.Equal(t, stats.IndexedBytes+stats.DownloadedBytes+stats.UploadedBytes, paced.Load())
	})
}

func TestNewLeaderReadsKeyBlocksAndRestartReadsNothing(t *testing.T) {
	inWorld(t, func(w *world) {
		w.keyBlocks = true
		w.object(values("a", 60)...)
		w.object(values("a", 30)...)
		w.start()
		w.rests()
		w.start()
		w.rests()
		require.Zero(t, w.c.Stats())

		w.cfg.Index = w.newIndex()
		w.start()
		w.rests()
		require.Equal(t, Stats{IndexedBytes: w.summary().LiveBytes - w.summary().LiveSegmentBytes}, w.c.Stats())
	})
}

func TestTombstonesForceRewritesOnlyIfTheWholeJobPays(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.SegmentBytes = 1 })
		w.object(values("a", 60)...)
		w.object("a0")
		w.start()
		w.rests()
		require.Len(t, w.stored(), 61)

		w.object(tombstones("never written ", 400)...)
		w.pass(5 * time.Second)
		require.Len(t, w.stored(), 460)
		s := w.status()
		require.Equal(t, WaitingForPurge, s.Activity)
		require.Equal(t, time.UnixMilli(w.summary().CleanPointMs).Add(tombstoneRetention+deleteDelay), s.Until)
		w.pass(time.Until(s.Until) - time.Second)
		require.Len(t, w.stored(), 460)
		w.rests()
		require.Len(t, w.stored(), 59)

		// A key that has been forgotten is new again.
		w.object("a0=again")
		w.object("a0=and again")
		w.rests()
		require.Len(t, w.stored(), 60)
		require.Equal(t, Clean, w.status().Activity)
	})
}

func TestErasureKeepsItsBound(t *testing.T) {
	inWorld(t, func(w *world) {
		const lag = 40 * time.Second
		w.set(func(s *config.Topic) { s.MaxCompactionLag, s.DeleteRetention = lag, config.Forever })
		w.object(values("a", 60)...)
		w.start()
		w.pass(time.Hour)
		for i := range 40 { // small objects that invite merges
			w.object(fmt.Sprintf("a%d=new", i))
			w.pass(time.Second)
			require.Zero(t, w.status().Overdue)
			latest := w.latest()
			for _, r := range w.waste() {
				require.Less(t, time.Since(latest[string(r.key)].written), lag/2)
			}
		}
		w.rests()
		require.Empty(t, w.waste())
		rewrites := 0
		for s := range w.catalog.Segments(w.replica.TP, 0) {
			if s.Base == 0 && s.Object.Rewritten {
				rewrites++
			}
		}
		require.LessOrEqual(t, rewrites, 5, "once in a quarter of the lag")
	})
}

func TestYoungObjectsMakeNothingDead(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.MinCompactionLag, s.MaxCompactionLag = time.Hour, time.Hour })
		w.object(values("a", 10)...)
		w.start()
		w.pass(2 * time.Hour)
		w.object(values("a", 10)...)
		until := time.Now().Add(time.Hour)
		w.pass(time.Hour - time.Second)
		s := w.status()
		require.Equal(t, []any{WaitingForMinLag, until.UnixMilli(), time.Duration(0)},
			[]any{s.Activity, s.Until.UnixMilli(), s.Overdue})
		require.Len(t, w.stored(), 20)
		w.pass(3 * time.Second)
		require.Len(t, w.stored(), 10)
	})
}

func TestDisabledCleanerSaysSoAndBecomesOverdue(t *testing.T) {
	inWorld(t, func(w *world) {
		w.cfg.Cleaner = func() config.Cleaner { return config.Cleaner{Threads: 1, Backoff: time.Second} }
		w.table()
		before := w.requests()
		w.start()
		w.pass(time.Minute)
		s := w.status()
		require.Equal(t, []any{Disabled, 45 * time.Second, w.summary().LiveSegmentBytes},
			[]any{s.Activity, s.Overdue, s.UnindexedBytes})
		require.Equal(t, before, w.requests())
	})
}

func TestMarkerGoesOnlyWithItsWholeTransaction(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.SegmentBytes, s.MaxCompactionLag = 1, time.Minute })
		w.write(1, "began earlier=1") // 0
		w.write(2, "aborted earlier=1")
		w.seal()
		w.decide(1, recordbatch.ControlCommit) // 2
		w.decide(2, recordbatch.ControlAbort)
		w.write(1, "overwritten=1")
		w.decide(1, recordbatch.ControlCommit)
		w.write(2, "aborted=1")
		w.decide(2, recordbatch.ControlAbort)
		w.write(2, "overwritten=2", "deleted")
		w.decide(2, recordbatch.ControlCommit) // 10
		w.write(3, "last=1")
		w.decide(3, recordbatch.ControlAbort) // 12
		w.seal()
		w.start()
		w.rests()
		require.Equal(t, []cluster.Offset{0, 8}, w.stored())
		require.Equal(t, []cluster.Offset{2, 3, 10, 12}, slices.Sorted(maps.Keys(w.read().markers)))
	})
}

func TestMarkersThatMustStayAreTriedOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.SegmentBytes = 1 })
		for _, end := range []bool{false, true} {
			for producer := range cluster.ProducerID(10) {
				if end {
					w.decide(producer+1, recordbatch.ControlCommit)
				} else {
					w.write(producer+1, fmt.Sprint(producer, "=v"))
				}
			}
			w.seal()
		}
		w.start()
		w.rests()
		require.Positive(t, w.c.Stats().DownloadedBytes)
		require.Zero(t, w.c.Stats().UploadedBytes)
		require.Equal(t, Clean, w.status().Activity)
	})
}

func TestSmallObjectsAreMerged(t *testing.T) {
	for policy, most := range map[config.CleanupPolicy]time.Duration{
		config.CleanupCompact:                        0,
		config.CleanupCompact | config.CleanupDelete: time.Minute,
	} {
		inWorld(t, func(w *world) {
			w.set(func(s *config.Topic) { s.CleanupPolicy, s.RetentionTime = policy, 10*time.Minute })
			w.start()
			for i := range 40 {
				w.object(fmt.Sprint(i, "=v"))
				w.pass(10 * time.Second)
			}
			w.rests()
			if most == 0 {
				require.Len(t, w.live(), 1)
				return
			}
			require.Less(t, len(w.live()), 10)
			for _, s := range w.live() {
				require.LessOrEqual(t, s.Object.MaxTimestamp-s.Object.MinTimestamp, most.Milliseconds())
			}
		})
	}
}

func TestRecordsBelowTheLogStartAreDead(t *testing.T) {
	inWorld(t, func(w *world) {
		w.object(values("a", 60)...)
		w.start()
		w.deleteRecords(10)
		w.rests()
		require.Len(t, w.stored(), 60)
		w.deleteRecords(30)
		w.rests()
		require.Len(t, w.stored(), 30)
		w.object(values("a", 30)...)
		w.rests()
		require.Equal(t, Clean, w.status().Activity)
	})
}

func TestMalformedBatchIsKeptAndCounted(t *testing.T) {
	inWorld(t, func(w *world) {
		b := recordbatch.NewBuilder(recordbatch.Options{LeaderEpoch: 1, Codec: recordbatch.Gzip})
		b.Add(1, []byte("k"), []byte("v"))
		batch := b.Build()
		batch[recordbatch.HeaderBytes] ^= 0xff
		binary.BigEndian.PutUint32(batch[17:], batch.ComputeCRC())
		w.append(batch)
		w.object(append(values("a", 10), values("a", 10)...)...)
		w.start()
		w.rests()
		require.EqualValues(t, 11, w.live()[0].Object.RecordCount)
		require.EqualValues(t, 1, w.status().UnreadableBatches)
	})
}

func TestEpochListsAreJoined(t *testing.T) {
	list := func(n ...int) (out []leaderepoch.Entry) {
		for pair := range slices.Chunk(n, 2) {
			out = append(out, leaderepoch.Entry{Epoch: cluster.LeaderEpoch(pair[0]), Start: cluster.Offset(pair[1])})
		}
		return out
	}
	require.Equal(t, list(1, 0, 3, 10, 5, 80, 6, 90), joinEpochs(list(3, 10, 5, 80), list(1, 0, 3, 50, 5, 80, 6, 90)))
}

// TestCostOfSkewedUpdates holds the two bounds that follow from the default ratio.
func TestCostOfSkewedUpdates(t *testing.T) {
	inWorld(t, func(w *world) {
		const perObject = 200
		keys := 4000
		if testing.Short() {
			keys = 1600
		}
		w.keyBlocks = true
		w.set(func(s *config.Topic) { s.SegmentBytes = perObject * 220 })
		w.cfg.Cleaner = func() config.Cleaner {
			return config.Cleaner{Enabled: true, Threads: 1, Backoff: time.Second, DedupeBytes: 1 << 20}
		}
		all := values("k", keys)
		for part := range slices.Chunk(all, perObject) {
			w.object(part...)
		}
		live := w.summary().LiveSegmentBytes
		w.start()
		zipf := rand.NewZipf(rand.New(rand.NewPCG(1, 2)), 1.01, 1, uint64(keys-1))
		order := rand.New(rand.NewPCG(3, 4)).Perm(keys)
		for range 10 * keys / perObject {
			var records []string
			for range perObject {
				records = append(records, all[order[zipf.Uint64()]])
			}
			w.object(records...)
			time.Sleep(2 * time.Second) // of synctest
		}
		w.rests()
		stats := w.c.Stats()
		stored := float64(w.summary().LiveSegmentBytes) / float64(live)
		cost := float64(stats.UploadedBytes) / float64(stats.RemovedBytes)
		t.Logf(
			"%.2f times the live data in %d objects, %.2f bytes uploaded per byte removed; a full rewrite after each upload: %.0f",
			stored,
			len(w.live()),
			cost,
			float64(keys)/perObject,
		)
		require.Less(t, stored, 1.5)
		require.Less(t, cost, 2.0)
	})
}
