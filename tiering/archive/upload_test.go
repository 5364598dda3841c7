package archive_test

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/request"
	"strandline/tiering/archive"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/location"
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
