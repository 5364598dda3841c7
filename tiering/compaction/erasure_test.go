package compaction

import (
	"context"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
)

func TestRewriteStretchesItsDeadlineOnASlowLink(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.MaxCompactionLag = time.Minute })
		w.object(values("a", 40)...)
		w.object("a0=new")
		w.cfg.Store = tiertest.SlowLink(w.store, 2*time.Second) // about three deadlines
		w.start()
		w.pass(10 * w.cfg.UploadDeadline)
		require.Empty(t, w.waste())
		require.EqualValues(t, 2, w.c.Stats().Failures)
	})
}

func TestEveryWaitCountsAsOverdue(t *testing.T) {
	type wait struct {
		activity Activity
		set      func(w *world, waits *atomic.Bool)
	}
	for name, wait := range map[string]wait{
		"recovery": {Paused, func(w *world, waits *atomic.Bool) {
			w.cfg.Topic = topicWith(1, waits.Load)
		}},
		"store ahead": {Paused, func(w *world, _ *atomic.Bool) { w.replica.SetWritableError(disktest.ErrInjected) }},
		"no permission": {WaitingAfterError, func(w *world, waits *atomic.Bool) {
			w.cfg.Permit = func() *hold.Hold {
				return map[bool]*hold.Hold{true: {Reason: disktest.ErrInjected.Error()}}[waits.Load()]
			}
		}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorld(t, func(w *world) {
				var waits atomic.Bool
				waits.Store(true)
				wait.set(w, &waits)
				w.table()
				before := len(w.catalog.Requests())
				w.start()
				w.pass(time.Minute)
				require.Equal(t, []any{wait.activity, 45 * time.Second}, []any{w.status().Activity, w.status().Overdue})
				require.Zero(t, w.summary().Generation)
				if wait.activity == Paused {
					require.Len(t, w.catalog.Requests(), before)
				}
				waits.Store(false)
				w.replica.SetWritableError(nil)
				if name == "recovery" {
					w.cfg.Due.Add(w.replica.TP) // the end of a hold changes the topic
				}
				w.ends()
			})
		})
	}
}

func TestImportCountsAsOverdue(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.MaxCompactionLag = 20 * time.Second })
		w.replica.AddSegment(1, 1)
		w.submit(request.BeginImport{Partition: w.replica.TP, LeaderEpoch: w.epoch(), End: catalog.ImportEndUnknown})
		w.start()
		time.Sleep(time.Minute) // of synctest
		require.Equal(t, []any{Importing, 45 * time.Second}, []any{w.status().Activity, w.status().Overdue})
	})
}

func TestHeldPartitionWithoutDeadRecordsIsNotOverdue(t *testing.T) {
	inWorld(t, func(w *world) {
		w.set(func(s *config.Topic) { s.MaxCompactionLag = 20 * time.Second })
		w.cfg.Topic = topicWith(1, func() bool { return true })
		w.object(values("a", 5)...)
		w.start()
		w.pass(time.Hour)
		require.Equal(t, []any{Paused, time.Duration(0)}, []any{w.status().Activity, w.status().Overdue})
	})
}

func TestErasureDoesNotWaitForItsOwnTurnWithALowPriority(t *testing.T) {
	inWorld(t, func(w *world) {
		var starves atomic.Bool
		w.cfg.LowerPriority = func() { starves.Store(true) }
		w.cfg.Pace = func(ctx context.Context, _ int64) error {
			if starves.Swap(false) {
				<-ctx.Done()
			}
			return ctx.Err()
		}
		w.table()
		w.start()
		w.pass(4 * time.Second)
		require.Zero(t, w.c.Stats().IndexedBytes)
		w.pass(4 * time.Second)
		require.Positive(t, w.c.Stats().Rewrites)
		require.Zero(t, w.c.Stats().Failures)
	})
}

func TestErasureDoesNotWaitForAnotherTurnWithALowPriority(t *testing.T) {
	inWorld(t, func(w *world) {
		other := tiertest.NewReplica(w.fs, w.catalog, "other", 1)
		other.ChangeSettings(func(s *config.Topic) { *s = settings() })
		var both atomic.Bool
		w.cfg.Replica = func(tp cluster.TopicPartition) (Replica, bool) {
			if tp == other.TP {
				return other, true
			}
			return w.replica, both.Load()
		}
		starved := make(chan struct{})
		defer close(starved)
		w.cfg.LowerPriority = func() { <-starved }
		w.start()
		w.pass(time.Second)
		w.table()
		both.Store(true)
		w.cfg.Due.Add(w.replica.TP)
		w.pass(8 * time.Second)
		require.Positive(t, w.c.Stats().Rewrites)
		require.Equal(t, 1, w.c.Stats().Running)
	})
}

// X8: another replica may have removed a tombstone that only this leader's log has.
func TestFirstRewriteOfAReplicatedPartitionWaitsForTheLeadersLog(t *testing.T) {
	inWorld(t, func(w *world) {
		end := w.replica.AddSegment(50, 1).Next
		var urged atomic.Int64
		w.cfg.Topic = topicWith(2, nil)
		w.cfg.ExpediteUpload = func(_ cluster.TopicPartition, below cluster.Offset) { urged.Store(int64(below)) }
		w.object(values("a", 20)...)
		w.object(values("a", 20)...)
		w.start()
		w.pass(time.Minute)
		require.Equal(t, WaitingForUpload, w.status().Activity)
		require.EqualValues(t, end, urged.Load())
		require.Zero(t, w.summary().Floor)
		w.object(values("b", int(end-w.end))...)
		w.rests()
		require.Empty(t, w.waste())
	})
}

// X11.
func TestAnObjectWaitsForItsBasisOnlyIfTheLogHasIt(t *testing.T) {
	inWorld(t, func(w *world) {
		w.basis = w.replica.AddSegment(50, 1).Next
		w.object(values("a", 20)...)
		w.object(values("a", 20)...)
		w.start()
		w.pass(time.Minute)
		require.Equal(t, WaitingForUpload, w.status().Activity)
		require.Zero(t, w.summary().Floor)
		w.object(values("b", int(w.basis-w.end))...)
		w.rests()
		require.Empty(t, w.waste())

		w.basis += 1000
		w.object(values("a", 20)...)
		w.rests()
		require.Empty(t, w.waste())
	})
}
