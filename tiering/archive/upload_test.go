package archive_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/internal/hold"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/archive"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/segmentobject"
)

// host makes r answer for every partition.
func (w *world) host(r archive.Replica) {
	w.cfg.Replica = func(cluster.TopicPartition) (archive.Replica, bool) { return r, true }
}

// submitted returns the requests of one type that the catalog has got.
func submitted[R request.Request](w *world) (all []R) {
	for _, req := range w.catalog.Requests() {
		if r, ok := req.(R); ok {
			all = append(all, r)
		}
	}
	return all
}

// A replica that starts at the tier's end takes both from the last object.
func TestAnObjectHasTheProducersAndEpochsAtItsEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		r := w.replicas[1]
		end := r.AddSegment(3, 10).Next
		w.start()
		w.pass(time.Second)
		s := w.live(r)[0]
		index, err := segmentobject.OpenIndex(t.Context(), w.store, s.Key, s.Object.ObjectBytes)
		require.NoError(t, err)
		require.Equal(t, fmt.Sprint("snapshot at ", end), string(index.ProducerSnapshot()))
		require.Equal(t, []leaderepoch.Entry{{Epoch: 1}}, index.Epochs())
	})
}

// A recovery reads the footer if no manifest lists the object.
func TestAnObjectSaysWhereItBelongs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		r := w.replicas[1]
		backlog(r, 2)
		w.start()
		w.pass(time.Second)
		s := w.live(r)[1]
		index, err := segmentobject.OpenIndex(t.Context(), w.store, s.Key, s.Object.ObjectBytes)
		require.NoError(t, err)
		footer := index.Footer()
		require.Equal(t, r.Name, footer.TopicName)
		require.Equal(t, r.TP, cluster.TopicPartition{Topic: footer.Topic, Partition: footer.Partition})
		require.Equal(t, s.ID, footer.Segment)
		require.Equal(t, s.Base, footer.Base)
		require.Equal(t, s.End, footer.End)
		require.Equal(t, s.LeaderEpoch, footer.LeaderEpoch)
	})
}

type unreadableTxnIndex struct{ *tiertest.Replica }

func (unreadableTxnIndex) AbortedTxns(_, _ cluster.Offset) ([]producerstate.AbortedTxn, error) {
	return nil, disktest.ErrInjected
}

// Aborted records would read as committed.
func TestNothingIsUploadedWithoutItsAbortedTransactions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.AddSegment(3, 10)
		w.host(unreadableTxnIndex{r})
		w.start()
		w.pass(time.Second)
		require.Zero(t, w.store.puts.Load())
		require.Contains(t, w.a.LastError(r.TP), disktest.ErrInjected.Error())
	})
}

// reelected offers its segments in one leader epoch, and is in the next by the time of any other call.
type reelected struct{ *tiertest.Replica }

func (r reelected) Archivable(from cluster.Offset) ([]locallog.SegmentInfo, cluster.LeaderEpoch) {
	segments, epoch := r.Replica.Archivable(from)
	return segments, epoch - 1
}

func TestNothingIsDecidedFromTheStateOfTwoEpochs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		end := r.AddSegment(3, 10).Next
		w.host(reelected{r})
		w.start()
		w.a.Wake(r.TP)
		synctest.Wait()
		r.SetCompacted(end, end)
		w.a.Wake(r.TP)
		synctest.Wait()
		require.Empty(t, w.catalog.Requests())
	})
}

// sealer changes what SealForImport returns.
type sealer struct {
	*tiertest.Replica
	seal func() (cluster.Offset, cluster.LeaderEpoch, error)
}

func (r sealer) SealForImport() (cluster.Offset, cluster.LeaderEpoch, error) { return r.seal() }

func TestAnImportBeginsOnlyWithTheLogThatWasJudged(t *testing.T) {
	for name, seal := range map[string]func(*tiertest.Replica) (cluster.Offset, cluster.LeaderEpoch, error){
		"it has lost its head and leads again": func(r *tiertest.Replica) (cluster.Offset, cluster.LeaderEpoch, error) {
			r.DropLocal(r.Segments()[0].Next)
			r.SetLeader(2, true)
			return r.SealForImport()
		},
		"it cannot be sealed": func(r *tiertest.Replica) (cluster.Offset, cluster.LeaderEpoch, error) {
			end, epoch, _ := r.SealForImport()
			return end, epoch, disktest.ErrInjected
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			r := w.replicas[0]
			r.SetCompacted(backlog(r, 2).Next, 0)
			w.host(sealer{r, func() (cluster.Offset, cluster.LeaderEpoch, error) { return seal(r) }})
			w.start()
			w.pass(time.Second)
			require.Empty(t, submitted[request.BeginImport](w), name)
		})
	}
}

func TestAnImportAsksOtherBrokersBeforeAndAfterAnUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		var allowed atomic.Bool
		w.cfg.MayRewrite = func(context.Context) error {
			if !allowed.Load() {
				return location.ErrUnconfirmed
			}
			return nil
		}
		var shown location.Object
		w.cfg.ConfirmRewrite = func(_ context.Context, o location.Object) error {
			shown = o
			return nil
		}
		r := w.replicas[0]
		r.AddSegment(3, 10)
		w.demandImport(r)
		w.start()
		w.pass(10 * time.Second)
		require.Zero(t, w.store.puts.Load())
		allowed.Store(true)
		w.pass(time.Minute)
		s := w.live(r)[0]
		require.Equal(t, location.Object{Key: s.Key, Bytes: s.Object.ObjectBytes}, shown)
	})
}

// An object that began with the next batch would silently lack the rest of this one.
func TestNoUploadBeginsInsideABatch(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		inside := cluster.NoOffset
		for _, b := range r.AddSegment(10, 10).Batches[:9] {
			if b.NextOffset()-b.BaseOffset() > 1 {
				inside = b.BaseOffset() + 1
			}
		}
		_, err := w.catalog.Submit(t.Context(), request.AdvanceLogStart{
			Partition:   r.TP,
			LeaderEpoch: 1,
			Offset:      inside,
			BatchBase:   inside,
		})
		require.NoError(t, err)
		w.start()
		w.pass(time.Second)
		require.Zero(t, w.store.puts.Load())
		require.Contains(t, w.a.LastError(r.TP), archive.ErrOffsetGap.Error())
	})
}

// Local retention removes whatever lies below the remote end offset.
func TestASegmentThatCannotBeOpenedIsNotSkipped(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.SetLogStartOffset(r.AddSegment(3, 10).Batches[1].BaseOffset())
		r.AddSegment(3, 10)
		r.Opened = func(base cluster.Offset) error {
			if base == 0 {
				return disktest.ErrInjected
			}
			return nil
		}
		w.start()
		w.pass(time.Second)
		require.Empty(t, w.live(r))
		require.Contains(t, w.a.LastError(r.TP), disktest.ErrInjected.Error())
	})
}

// A9.
func TestAnUploadIsPlannedAgainIfItsSegmentIsRewritten(t *testing.T) {
	for name, rewrite := range map[string]func(*tiertest.Segment) error{
		"it is joined to another": func(*tiertest.Segment) error { return locallog.ErrNoSegment },
		"it ends earlier": func(s *tiertest.Segment) error {
			s.Next, s.Bytes = s.Batches[2].BaseOffset(), s.Batches[2].Position
			return nil
		},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			r := w.replicas[0]
			s := r.AddSegment(3, 10)
			var opened atomic.Bool
			r.Opened = func(cluster.Offset) error {
				if opened.Swap(true) {
					return nil
				}
				return rewrite(s)
			}
			w.start()
			w.pass(time.Second)
			require.Empty(t, w.a.LastError(r.TP), name)
			require.Len(t, w.live(r), 1, name)
			require.Equal(t, s.Next, w.live(r)[0].End, "%s: the object covers no offsets whose records it lacks", name)
		})
	}
}

type unreadableBatches struct{ *tiertest.Replica }

func (unreadableBatches) BatchBase(o cluster.Offset) (cluster.Offset, error) {
	return o, disktest.ErrInjected
}

func TestTheCatalogGetsNoOffsetThatCouldNotBeLookedUp(t *testing.T) {
	for name, change := range map[string]func(*tiertest.Replica){
		"log start": func(r *tiertest.Replica) { r.SetLogStartOffset(1) },
		"import":    func(r *tiertest.Replica) { r.SetCompacted(1, 0) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			r := w.replicas[0]
			r.AddSegment(3, 10)
			change(r)
			w.host(unreadableBatches{r})
			w.start()
			w.pass(time.Second)
			require.Empty(t, w.catalog.Requests(), name)
			require.Contains(t, w.a.LastError(r.TP), disktest.ErrInjected.Error(), name)
		})
	}
}

// The recovery window covers expired records only if they reach the store before retention deletes them.
func TestExpeditedRecordsAreUploadedAtOnceDespiteTheirExpiry(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		backlog(r, 3)
		r.ChangeSettings(func(s *config.Topic) { s.RetentionTime = time.Second })
		below := r.Segments()[1].Next
		w.cfg.Due = w.catalog.Due()
		w.a = archive.New(w.cfg)
		defer func() { require.NoError(t, w.a.Close()) }()
		w.a.Hurry(r.TP, below, archive.HurryDue)
		w.a.Hurry(r.TP, 1, archive.HurryDue)
		w.a.Start()
		synctest.Wait()
		w.requireArchived(r, below)
	})
}

func TestASegmentIsUploadedUnlessTheBytesAfterItExceedRetention(t *testing.T) {
	for spare, uploads := range map[int64]int{0: 0, 1: 1} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			r := w.replicas[0]
			undecided := backlog(r, 2)
			r.SetLastStableOffset(undecided.Base)
			r.ChangeSettings(func(s *config.Topic) { s.RetentionBytes = undecided.Bytes + spare })
			w.start()
			w.pass(time.Second)
			require.Len(t, w.live(r), uploads)
		})
	}
}

func TestABacklogStopsAsSoonAsItMayNotGoOn(t *testing.T) {
	for name, stop := range map[string]func(*tiertest.Replica){
		"withheld":        func(r *tiertest.Replica) { r.SetWritableError(disktest.ErrInjected) },
		"copies disabled": func(r *tiertest.Replica) { r.ChangeSettings(func(s *config.Topic) { s.TierCopyDisabled = true }) },
	} {
		synctest.Test(t, func(t *testing.T) {
			w := newWorld(t, 1)
			r := w.replicas[0]
			backlog(r, 3)
			w.cfg.Hook = func(string) { stop(r) }
			w.start()
			w.pass(time.Second)
			require.EqualValues(t, 1, w.store.puts.Load(), name)
		})
	}
}

// The log may have been truncated between the two epochs.
func TestABacklogGoesOnUnderTheEpochThatOfferedIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		end := backlog(r, 2).Next
		w.cfg.Hook = func(step string) {
			if step == archive.StepPublish {
				r.SetLeader(2, true)
			}
		}
		w.start()
		w.pass(2 * time.Second)
		w.requireArchived(r, end)
		require.EqualValues(t, 2, submitted[request.StartSegment](w)[1].LeaderEpoch)
	})
}

func TestAnObjectThatIsBuiltWhenAHoldBeginsIsNotSent(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		r.AddSegment(3, 10)
		var opened atomic.Bool
		r.Opened = func(cluster.Offset) error {
			opened.Store(true)
			return nil
		}
		w.cfg.Permit = func() *hold.Hold {
			if opened.Load() {
				return &hold.Hold{Reason: "different stores"}
			}
			return nil
		}
		w.start()
		w.pass(time.Second)
		require.True(t, opened.Load())
		require.Zero(t, w.store.puts.Load())
	})
}

func TestALocationThatIsTakenOverBetweenProbesGetsNoUpload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		w.cfg.ProbeInterval = time.Hour
		r.AddSegment(3, 10)
		w.start()
		w.pass(time.Second)
		id, _ := w.cfg.Ownership.Location()
		other := location.NewOwnership(location.OwnershipConfig{Store: w.store, ClusterID: "other"})
		require.NoError(t, other.PutOwner(t.Context(), location.Owner{LocationID: id, Generation: 2}))
		w.pass(2 * time.Minute)
		r.AddSegment(3, 10)
		w.pass(time.Second)
		require.EqualValues(t, 1, w.store.puts.Load())
	})
}

// A1, and the mark by which a recovery knows that an earlier object may never have arrived.
func TestAnIntentOutlivesItsUploadAndSaysWhetherItOverlaps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		backlog(w.replicas[0], 3)
		w.start()
		w.pass(time.Second)
		ahead := 0
		for _, start := range submitted[request.StartSegment](w) {
			require.Greater(t, start.Lasts, archive.DefaultUploadDeadline)
			require.Greater(t, time.Until(start.Deadline), archive.DefaultUploadDeadline)
			require.Equal(t, start.Ahead, manifest.IsOverlappingUpload(start.Span.ID))
			if start.Ahead {
				ahead++
			}
		}
		require.Equal(t, 1, ahead)
	})
}

// A11 holds for an upload that ends before the one ahead of it.
func TestAnUnconfirmedObjectIsNotPublishedWithTheOneBeforeIt(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		unconfirmed := backlog(r, 3).Base
		w.demandImport(r)
		w.cfg.ConfirmRewrite = func(ctx context.Context, o location.Object) error {
			if base, _ := manifest.SegmentBase(o.Key); base == unconfirmed {
				return location.ErrUnconfirmed
			}
			return sleep(ctx, time.Second)
		}
		w.start()
		w.pass(5 * time.Second)
		w.requireArchived(r, unconfirmed)
	})
}

// loggedReplica reads its only segment from a real log, and has synced all of it.
type loggedReplica struct {
	*tiertest.Replica
	log *locallog.Log
}

func (w *world) hostInLog(r *tiertest.Replica) *locallog.Log {
	log, err := locallog.Open(locallog.Config{
		FS:       w.fs,
		Dir:      "/log",
		Settings: partition.LogSettings(config.EffectiveTopic(config.Layers{})),
	})
	require.NoError(w.t, err)
	w.t.Cleanup(func() { require.NoError(w.t, log.Close(false)) })
	for _, b := range r.Batches() {
		_, err := log.Append(b.Batch)
		require.NoError(w.t, err)
	}
	_, err = log.Roll()
	require.NoError(w.t, err)
	require.NoError(w.t, log.Flush(w.t.Context()))
	w.host(loggedReplica{r, log})
	return log
}

func (r loggedReplica) OpenSealed(base cluster.Offset) (*locallog.SealedView, error) {
	return r.log.Sealed(base)
}

func (r loggedReplica) Status() partition.Status {
	s := r.Replica.Status()
	s.FlushedOffset = r.log.FlushedOffset()
	return s
}

// A3 and A7.
func TestAnUrgentUploadEndsAtTheLastStableOffset(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		s := r.AddSegment(3, 10)
		undecided := s.Batches[2]
		r.SetLastStableOffset(undecided.BaseOffset())
		w.hostInLog(r)
		w.start()
		w.a.Hurry(r.TP, s.Next, archive.HurryDue)
		w.pass(5 * time.Second)
		w.requireArchived(r, undecided.BaseOffset())
		require.Equal(t, undecided.Position, w.live(r)[0].Object.SegmentBytes)
	})
}

// Only a replica that knows its damage is healed while the others still have the records.
func TestAnUploadTellsTheLogOfTheDamageThatItMeets(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1)
		r := w.replicas[0]
		s := r.AddSegment(3, 100)
		log := w.hostInLog(r)
		f, err := w.fs.Open(log.SegmentFile(0))
		require.NoError(t, err)
		at := s.Batches[1].Position - 1
		_, err = f.WriteAt([]byte{^s.Batches[0].Batch[at]}, at)
		require.NoError(t, err)
		require.NoError(t, f.Close())
		w.start()
		w.pass(time.Second)
		require.Empty(t, w.live(r))
		require.NotEmpty(t, log.Damage())
	})
}

// A15.
func TestOnlyAnObjectThatLacksRecordsHasTheBasisInItsID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 2)
		r := w.replicas[1]
		r.AddSegment(3, 10)
		r.Gap = 5
		basis := r.AddSegment(3, 10).Next
		r.AddSegment(3, 10)
		r.SetBasis(basis)
		w.start()
		w.pass(time.Second)
		var bases []cluster.Offset
		for _, s := range w.live(r) {
			index, err := segmentobject.Verify(t.Context(), w.store, s.Key, s.Object.ObjectBytes)
			require.NoError(t, err)
			require.Equal(t, s.Object, index.Summary())
			require.Equal(t, s.ID, index.Footer().Segment)
			require.Contains(t, s.Key, s.ID.String())
			bases = append(bases, manifest.BasisOf(s.ID))
		}
		require.Equal(t, []cluster.Offset{0, basis, 0}, bases)
	})
}
