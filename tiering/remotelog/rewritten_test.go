package remotelog_test

import (
	"bytes"
	"encoding/hex"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/archive/tiertest"
	"strandline/tiering/objstore"
	"strandline/tiering/remotelog"
	"strandline/tiering/segmentobject"
)

// swap replaces objects by one with the batches that keep accepts, and with no aborted
// transaction. The last batch stays, emptied if need be.
func (w *world) swap(r *tiertest.Replica, inputs []catalog.Segment, keep func(recordbatch.Batch) bool) catalog.Segment {
	w.t.Helper()
	ctx, first, last := w.t.Context(), inputs[0], inputs[len(inputs)-1]
	epoch, _ := r.Leading()
	var (
		data   []byte
		ids    []cluster.SegmentID
		epochs []leaderepoch.Entry
	)
	for _, seg := range inputs {
		x, err := segmentobject.ReadIndex(ctx, w.store.Store, seg.Key, seg.Object)
		require.NoError(w.t, err)
		ids, epochs = append(ids, seg.ID), append(epochs, x.Epochs()...)
		for b, err := range x.Batches(ctx, w.store.Store) {
			require.NoError(w.t, err)
			if keep(b) {
				data = append(data, b...)
			} else if b.NextOffset() == last.End {
				data = b.AppendWithoutRecords(data)
			}
		}
	}
	span := request.SegmentSpan{
		ID:          cluster.NewSegmentID(),
		Base:        first.Base,
		End:         last.End,
		LeaderEpoch: epoch,
		Location:    "here",
	}
	span.Key = w.layout.SegmentKey(r.TP, span.Base, span.ID)
	object, err := segmentobject.Build(ctx, segmentobject.Source{
		TopicName:   r.Name,
		Topic:       r.TP.Topic,
		Partition:   r.TP.Partition,
		Segment:     span.ID,
		Base:        span.Base,
		End:         span.End,
		LeaderEpoch: epoch,
		Batches:     bytes.NewReader(data),
		Bytes:       int64(len(data)),
		Epochs:      leaderepoch.FromEntries(epochs).Entries(),
		Rewritten:   true,
		FirstEpoch:  first.Object.FirstEpoch,
		LastEpoch:   last.Object.LastEpoch,
	})
	require.NoError(w.t, err)
	_, err = w.catalog.Submit(ctx, request.StartSegment{
		Partition:   r.TP,
		LeaderEpoch: epoch,
		Span:        span,
		Deadline:    time.Now().Add(time.Hour),
		Rewrite:     true,
	})
	require.NoError(w.t, err)
	_, err = w.store.Put(ctx, span.Key, object, object.PutOptions())
	require.NoError(w.t, err)
	_, err = w.catalog.Submit(ctx, request.SwapSegments{
		Partition:   r.TP,
		LeaderEpoch: epoch,
		Inputs:      ids,
		Output:      span.ID,
		Object:      object.Summary(),
		FilteredAt:  span.End,
	})
	require.NoError(w.t, err)
	seg, _, err := w.catalog.Find(r.TP, span.ID)
	require.NoError(w.t, err)
	return seg
}

func keepAll(recordbatch.Batch) bool  { return true }
func keepNone(recordbatch.Batch) bool { return false }

func TestLookupsOverRewrittenObjects(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 0, 0, 0)
		for _, epoch := range []cluster.LeaderEpoch{1, 2, 4, 4, 7} {
			r.SetLeader(epoch, true)
			r.AddSegment(6, 20)
		}
		w.tier(r)
		old := w.live(r)
		keep := func(b recordbatch.Batch) bool {
			return b.BaseOffset() >= old[2].Base && b.BaseOffset() < old[3].End && b.BaseOffset()%2 == 0
		}
		w.swap(r, old[:3], keep)
		w.swap(r, old[3:4], keep)
		w.swap(r, old[4:], keepNone)
		end := old[4].End
		require.Equal(t, end, w.log.Floor(r.TP))

		for from := range end {
			for o := from; o < end; { // a client goes by the batches alone
				s, err := w.read(r, o, 1)
				require.NoError(t, err)
				b, _, err := recordbatch.First(contents(t, s))
				require.NoError(t, err, "offset %d", o)
				require.Greater(t, b.NextOffset(), o)
				require.Equal(t, keep(b), b.RecordCount() > 0)
				o = b.NextOffset()
			}
		}
		for _, asked := range r.Batches() {
			ts, want := asked.MaxTimestamp(), cluster.NoOffset
			for _, b := range slices.Backward(r.Batches()) {
				if o, _, ok, _ := recordbatch.OffsetForTimestamp(b.Batch, ts, newDecoder()); ok && keep(b.Batch) {
					want = o
				}
			}
			got, ok, err := w.log.OffsetForTimestamp(t.Context(), r.TP, ts, 0)
			require.NoError(t, err)
			require.Equal(t, want >= 0, ok)
			require.True(t, !ok || got.Offset == want, "timestamp %d: offset %d, not %d", ts, got.Offset, want)
		}
		w.wipe()
		w.log.EpochEnd(r.TP, 1) // loads the index
		synctest.Wait()
		for asked, want := range map[cluster.LeaderEpoch]leaderepoch.Entry{
			1: {Epoch: 1, Start: old[0].End},
			3: {Epoch: 2, Start: old[1].End},
			4: {Epoch: 4, Start: old[3].End},
			7: {Epoch: 7, Start: end},
		} {
			epoch, at, ok := w.log.EpochEnd(r.TP, asked)
			require.True(t, ok)
			require.Equal(t, want, leaderepoch.Entry{Epoch: epoch, Start: at}, "no batch of epochs 1 and 2 is left")
		}
		state, err := w.log.State(t.Context(), r.TP)
		require.NoError(t, err)
		require.Equal(t, []leaderepoch.Entry{
			{Epoch: 1}, {Epoch: 2, Start: old[1].Base}, {Epoch: 4, Start: old[2].Base}, {Epoch: 7, Start: old[4].Base},
		}, state.Epochs)
	})
}

func TestConsumersGetOnlyTheLastEmptiedBatch(t *testing.T) {
	w := newWorld(t, 16<<20)
	r := w.replica(0, 6, 3, 20)
	old := w.live(r)
	end := old[5].End
	var kept []recordbatch.Batch
	for i := range old {
		w.swap(r, old[i:i+1], func(b recordbatch.Batch) bool {
			keep := i%4 == 0 && b.NextOffset() < old[i].End
			if keep {
				kept = append(kept, bytes.Clone(b))
			}
			return keep
		})
	}
	w.store.before = func(key string, _, _ int64) error {
		if key == w.live(r)[2].Key {
			t.Error("an object without records was read")
		}
		return nil
	}
	for from := range end {
		var want, got []byte
		for _, b := range kept {
			if b.NextOffset() > from {
				want = append(want, b...)
			}
		}
		for o := from; ; {
			s, err := w.log.Read(t.Context(), r.TP, partition.RemoteRead{
				Offset:      o,
				Bound:       end,
				MaxBytes:    1 << 20,
				SkipEmptied: true,
			})
			require.NoError(t, err)
			data := contents(t, s)
			require.NotEmpty(t, data, "offset %d", o)
			if o = s.NextOffset; o == end {
				require.Len(t, data, recordbatch.HeaderBytes)
				break
			}
			got = append(got, data...)
		}
		require.Equal(t, want, got, "from %d", from)
	}
	s, err := w.log.Read(t.Context(), r.TP, partition.RemoteRead{
		Offset:      old[4].End - 1,
		Bound:       end + 1,
		MaxBytes:    1 << 20,
		SkipEmptied: true,
	})
	require.NoError(t, err)
	require.Equal(t, partition.RemoteSlice{NextOffset: end}, s, "the local log goes on")
}

func TestASwapDuringARead(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 0, 0, 0)
		r.Aborted = []producerstate.AbortedTxn{{ProducerID: 1, First: 0, Last: r.AddSegment(4, 20).Next - 1}}
		w.tier(r)
		committed := partition.RemoteRead{Bound: noBound, MaxBytes: 1 << 20, Committed: true}
		w.store.before = func(_ string, off, _ int64) error {
			if off == 0 {
				w.swap(r, w.live(r), keepAll)
			}
			return nil
		}
		s, err := w.log.Read(t.Context(), r.TP, committed)
		require.NoError(t, err)
		require.Equal(t, local(r, 0), contents(t, s))
		require.Equal(t, r.Aborted, s.Aborted, "the old object's batches come with its own list")

		swaps := 0
		w.store.before = func(key string, _, _ int64) error {
			if swaps++; swaps > 3 {
				return nil
			}
			w.swap(r, w.live(r), keepNone)
			return w.store.Delete(t.Context(), key)
		}
		s, err = w.log.Read(t.Context(), r.TP, committed)
		require.NoError(t, err, "an object that was replaced and deleted is not missing")
		require.Len(t, contents(t, s), recordbatch.HeaderBytes)
		require.Empty(t, s.Aborted)
	})
}

func TestAReaderAtABoundaryThatWasMergedAway(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 64<<20)
		r := w.replica(0, 1, 20, 100_000)
		r.AddSegment(2, 10)
		w.tier(r)
		old := w.live(r)
		s, err := w.read(r, old[0].End-1, 1<<20)
		require.NoError(t, err)
		contents(t, s)
		merged := w.swap(r, old, keepAll)
		w.store.bytes.Store(0)
		s, err = w.read(r, old[0].End, 1<<20)
		require.NoError(t, err)
		require.Equal(t, local(r, old[0].End), contents(t, s))
		synctest.Wait()
		require.Less(t, w.store.bytes.Load(), merged.Object.SegmentBytes/2, "the object is not read from its start")
	})
}

func TestRetiredObjectsLeaveTheCaches(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20)
		r := w.replica(0, 5, 2, 10)
		old := w.live(r)
		cached := func() (which []int) {
			time.Sleep(11 * time.Second)
			names, err := w.fs.List(cacheDir)
			require.NoError(t, err)
			for i, seg := range old {
				if strings.Contains(strings.Join(names, " "), hex.EncodeToString(seg.ID[:])) {
					which = append(which, i)
				}
			}
			return which
		}
		read := func(i int) partition.RemoteSlice {
			s, err := w.read(r, old[i].Base+1, 1)
			require.NoError(t, err)
			return s
		}
		defer w.catalog.SubscribeCatalog(func(tp cluster.TopicPartition) { w.log.CatalogChanged(tp) })()
		w.log.Start()
		for range 2 { // the second read gives an object a file
			for _, i := range []int{0, 1, 3, 4} {
				contents(t, read(i))
			}
			time.Sleep(3 * time.Minute)
		}
		held := read(1)
		require.Equal(t, []int{0, 1, 3, 4}, cached())
		require.False(t, w.log.CachesRetired(r.TP.Topic))
		w.swap(r, old[:2], keepNone)
		require.Equal(t, []int{1, 3, 4}, cached())
		require.True(t, w.log.CachesRetired(r.TP.Topic))
		require.False(t, w.log.CachesRetired(cluster.TopicID{}))
		require.True(t, bytes.HasPrefix(local(r, old[1].Base+1), contents(t, held)))
		require.Equal(t, []int{3, 4}, cached(), "after the read has let go")
		require.False(t, w.log.CachesRetired(r.TP.Topic))

		w.store.before = func(_ string, off, _ int64) error {
			if off == 0 {
				w.swap(r, old[2:3], keepNone)
				time.Sleep(20 * time.Second)
			}
			return nil
		}
		contents(t, read(2))
		require.Equal(t, []int{3, 4}, cached())
		require.Zero(t, w.cache.Stats().MemoryBytes, "a download that ended after the swap")

		w.close()
		w.swap(r, old[3:4], keepNone)
		w.open(16 << 20)
		require.True(t, w.log.CachesRetired(r.TP.Topic))
		w.log.Start()
		require.Equal(t, []int{4}, cached(), "a swap while the broker was stopped")
		w.swap(r, old[4:], keepNone)
		require.Empty(t, cached(), "an object that was not read since the restart")
	})
}

func TestReachableEndLooksForReplacements(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20, func(c *remotelog.Config) { c.Clustered = func() bool { return true } })
		r := w.replica(0, 4, 2, 10)
		old := w.live(r)
		w.log.ReachableEnd(r.TP, 0)
		synctest.Wait()
		for range 3 {
			w.swap(r, w.live(r)[:1], keepAll)
			w.log.CatalogChanged(r.TP)
			synctest.Wait()
			require.Equal(t, old[3].End, w.log.ReachableEnd(r.TP, 0), "a swap before each call holds no trim back")
		}

		merged := w.swap(r, old[1:3], keepAll)
		data, err := objstore.ReadAll(t.Context(), w.store.Store, merged.Key, 1<<20)
		require.NoError(t, err)
		require.NoError(t, w.store.Delete(t.Context(), merged.Key))
		require.Equal(t, merged.Base, w.log.ReachableEnd(r.TP, 0))
		synctest.Wait()
		require.Equal(t, merged.Base, w.log.ReachableEnd(r.TP, 0), "this broker's store lacks the replacement")
		require.EqualValues(t, "object-is-not-confirmed", w.log.EvictionHold(r.TP, 0).Code)
		_, err = w.store.Put(t.Context(), merged.Key, objstore.NewBytesBody(data), objstore.PutOptions{})
		require.NoError(t, err)
		time.Sleep(time.Minute)
		w.log.ReachableEnd(r.TP, 0)
		synctest.Wait()
		require.Equal(t, old[3].End, w.log.ReachableEnd(r.TP, 0))
		require.Nil(t, w.log.EvictionHold(r.TP, 0))
	})
}

func TestRemedyForATopicThatRefusesDeleteRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 16<<20, func(c *remotelog.Config) {
			c.Topic = func(cluster.TopicID) (*image.Topic, bool) {
				return &image.Topic{Configs: map[string]string{"cleanup.policy": "compact"}}, true
			}
		})
		r := w.replica(0, 1, 2, 10)
		require.NoError(t, w.store.Delete(t.Context(), w.live(r)[0].Key))
		_, err := w.read(r, 0, 1)
		require.ErrorIs(t, err, remotelog.ErrMissingObject)
		require.Regexp(t, "start any stopped broker.*put the object back.*If there is no copy.*compact,delete.*topic trim",
			w.log.BadObjects()[0].Remedy())
	})
}
