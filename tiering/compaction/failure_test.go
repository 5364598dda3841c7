package compaction

import (
	"bytes"
	"context"
	"fmt"
	"runtime"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
	"strandline/tiering/objstore/faultstore"
)

// table uploads objects with work for every step, and asks for all of it to be done.
func (w *world) table() {
	w.set(func(s *config.Topic) { s.MaxCompactionLag = 20 * time.Second })
	w.object(values("a", 20)...)
	w.keyBlocks = true
	w.write(1, values("b", 5)...)
	w.object(values("a", 12)...)
	w.decide(1, recordbatch.ControlAbort)
	w.object(append(tombstones("a", 4), "c=1")...)
}

// ends requires that the table ends up with its 17 values and nothing else, and that
// the catalog knows every object, so that the sweeper finds it.
func (w *world) ends() {
	w.t.Helper()
	w.rests()
	require.Empty(w.t, w.waste())
	require.Len(w.t, w.stored(), 17)
	known := map[string]bool{}
	for s, err := range w.catalog.Segments(w.replica.TP, 0) {
		require.NoError(w.t, err)
		known[s.Key] = true
	}
	layout, err := w.cfg.Ownership.Check(context.Background())
	require.NoError(w.t, err)
	for info, err := range w.bucket.List(context.Background(), layout.PartitionPrefix(w.replica.TP), "") {
		require.NoError(w.t, err)
		require.True(w.t, known[info.Key], info.Key)
	}
}

// everyCall runs the table with a fault at the first call, then at the second, and so
// on, until a run has too few calls. inject returns whether its fault has happened.
func everyCall(t *testing.T, inject func(w *world, i int) func() bool) {
	i := 0
	for hit := true; hit && !t.Failed(); i++ {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			inWorld(t, func(w *world) {
				w.table()
				happened := inject(w, i)
				w.start()
				w.ends()
				hit = happened()
			})
		})
	}
	require.Greater(t, i, 2)
}

func TestErrorAtEveryCallToTheStore(t *testing.T) {
	for name, rule := range map[string]faultstore.Rule{
		"refused":     {Class: objstore.ErrUnavailable},
		"answer lost": {Verb: objstore.VerbPut, Class: objstore.ErrUnavailable, AfterEffect: true},
		"cut":         {Verb: objstore.VerbGet, CutBody: 20},
		"flipped":     {Verb: objstore.VerbGet, Flip: true},
	} {
		t.Run(name, func(t *testing.T) {
			everyCall(t, func(w *world, i int) func() bool {
				rule.From, rule.Count = i, 1
				injected := w.store.Add(rule)
				return func() bool {
					require.LessOrEqual(w.t, w.c.Stats().Failures, int64(injected()))
					return injected() > 0
				}
			})
		})
	}
}

func TestErrorAtEveryCallToTheCatalog(t *testing.T) {
	for _, afterEffect := range []bool{false, true} {
		for _, count := range []int{1, swapAttempts + 1} {
			t.Run(fmt.Sprint(afterEffect, count), func(t *testing.T) {
				everyCall(t, func(w *world, i int) func() bool {
					var calls atomic.Int64
					w.catalog.Refuse = func(_ request.Request, done bool) error {
						if done != afterEffect {
							return nil
						}
						if n := int(calls.Add(1)) - 1; n >= i && n < i+count {
							return request.ErrOutcomeUnknown
						}
						return nil
					}
					return func() bool { return int(calls.Load()) > i }
				})
			})
		}
	}
}

func TestErrorAtEveryCallToTheDisk(t *testing.T) {
	everyCall(t, func(w *world, i int) func() bool {
		fs := disktest.NewFault(w.fs, disktest.FailOnce(int64(i)))
		w.cfg.Scratch = func(int64) (disk.File, error) { return fs.Create("/" + cluster.NewSegmentID().String()) }
		return func() bool { return fs.Calls() > int64(i) }
	})
}

func TestKillAfterEveryStep(t *testing.T) {
	steps := map[string]bool{}
	everyCall(t, func(w *world, i int) func() bool {
		var calls atomic.Int64
		w.cfg.Hook = func(step string) {
			steps[step] = true
			if int(calls.Add(1))-1 == i {
				runtime.Goexit()
			}
		}
		w.start()
		for n := 0; n < 10 && int(calls.Load()) <= i; n++ {
			w.pass(tombstoneRetention / 2)
		}
		return func() bool { return int(calls.Load()) > i }
	})
	require.Len(t, steps, 7)
}

func TestDeposedLeaderCannotSwap(t *testing.T) {
	inWorld(t, func(w *world) {
		w.table()
		w.cfg.Hook = func(step string) {
			if step == StepUploaded {
				w.catalog.SetEpoch(w.replica.TP, 2)
			}
		}
		w.start()
		w.pass(10 * time.Second)
		require.Zero(t, w.summary().Generation)
		require.EqualValues(t, 1, w.summary().StartedCount)
		require.Zero(t, w.c.Stats().Failures)

		w.replica.SetLeader(2, false)
		w.pass(2 * time.Second)
		_, ok := w.c.Status(w.replica.TP)
		require.False(t, ok)
		before := w.requests()
		w.pass(time.Minute)
		require.Equal(t, before, w.requests())
	})
}

// damage replaces an object's bytes, and returns a function that restores them.
func (w *world) damage(s catalog.Segment) (restore func()) {
	ctx := context.Background()
	whole, err := objstore.ReadRange(ctx, w.bucket, s.Key, 0, s.Object.ObjectBytes)
	require.NoError(w.t, err)
	put := func(b []byte) {
		_, err := w.bucket.Put(ctx, s.Key, bytes.NewReader(b), objstore.PutOptions{})
		require.NoError(w.t, err)
	}
	put(append([]byte{^whole[0]}, whole[1:]...))
	return func() { put(whole) }
}

func TestUnreadableObjectIsNamedAndHoldsUpOnlyWhatNeedsIt(t *testing.T) {
	for during, keyBlocks := range map[Activity]bool{Indexing: false, Rewriting: true} {
		inWorld(t, func(w *world) {
			w.keyBlocks = keyBlocks
			w.set(func(s *config.Topic) { s.SegmentBytes, s.MaxCompactionLag = 1, time.Minute })
			for _, prefix := range []string{"a", "a", "b", "b"} {
				w.object(values(prefix, 20)...)
			}
			bad := w.live()[2]
			restore := w.damage(bad)
			w.start()
			time.Sleep(10 * time.Minute) // of synctest
			s := w.status()
			require.Equal(t, WaitingAfterError, s.Activity)
			require.Equal(t, during, s.Failure.During)
			require.Equal(t, bad.Key, s.Failure.Object)
			require.Contains(t, s.Detail, bad.Key)
			require.Less(t, s.Failure.Count, 40)
			require.Equal(t, 10*time.Minute-45*time.Second, s.Overdue)
			require.Zero(t, w.live()[0].Object.RecordCount)

			restore()
			w.rests()
			require.Len(t, w.stored(), 40)
		})
	}
}

func TestFloorDoesNotPassAnUnreadableObject(t *testing.T) {
	inWorld(t, func(w *world) {
		w.keyBlocks = true
		w.set(func(s *config.Topic) { s.SegmentBytes = 1 })
		w.object(append(values("a", 20), values("kept", 1)...)...)
		for _, prefix := range []string{"a", "b", "b"} {
			w.object(values(prefix, 20)...)
		}
		restore := w.damage(w.live()[0])
		w.start()
		time.Sleep(10 * time.Minute) // of synctest
		require.Equal(t, WaitingAfterError, w.status().Activity)
		require.Zero(t, w.c.Stats().Rewrites)
		restore()
		w.rests()
		require.Len(t, w.stored(), 41)
	})
}

func TestRewriteAsksForTheRoomThatItNeeds(t *testing.T) {
	inWorld(t, func(w *world) {
		w.room.Store(-1)
		w.cfg.MakeRoom = w.room.Store
		w.table()
		w.start()
		w.ends()
		require.Positive(t, w.c.Stats().Rewrites)
	})
}

func TestRewriteWaitsForRoomAndPermission(t *testing.T) {
	inWorld(t, func(w *world) {
		var permitted atomic.Bool
		w.cfg.CheckCatalog = func(context.Context, cluster.TopicPartition, cluster.LeaderEpoch) error {
			if !permitted.Load() {
				return disktest.ErrInjected
			}
			return nil
		}
		w.room.Store(-1)
		w.table()
		w.start()
		w.pass(time.Minute)
		require.Equal(t, WaitingForRoom, w.status().Activity)
		w.room.Store(1 << 20)
		w.pass(time.Minute)
		require.ErrorIs(t, w.status().Failure.Err, disktest.ErrInjected)
		require.Zero(t, w.c.Stats().DownloadedBytes)
		permitted.Store(true)
		w.ends()
	})
}
