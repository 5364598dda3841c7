package compaction

import (
	"encoding/binary"
	"errors"
	"maps"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/erasure"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
)

// erasureOf describes the erasure of some offsets from the first live object.
func (w *world) erasureOf(offsets ...cluster.Offset) erasure.Object {
	o := erasure.Object{
		Partition:  w.replica.TP,
		Segment:    w.live()[0],
		LogStart:   w.summary().LogStart,
		OnProgress: func() {},
	}
	for _, offset := range offsets {
		r := erasure.Record{Offset: offset}
		if written := w.records[offset]; written != nil {
			r.Timestamp = written.written.UnixMilli()
		}
		o.Records = append(o.Records, r)
	}
	return o
}

func (w *world) erase(o erasure.Object) (erasure.Outcome, error) {
	if w.c == nil {
		w.c = New(w.cfg)
	}
	return w.c.Erase(w.t.Context(), o)
}

func (w *world) mustErase(offsets ...cluster.Offset) erasure.Outcome {
	out, err := w.erase(w.erasureOf(offsets...))
	require.NoError(w.t, err)
	return out
}

func TestAnErasureRemovesOnlyTheNamedRecords(t *testing.T) {
	for _, codec := range []recordbatch.Codec{recordbatch.None, recordbatch.Gzip, recordbatch.Zstd} {
		inWorld(t, func(w *world) {
			w.codec = codec
			w.write(0, "a=1", "x=secret", "=no key", "tombstone", "a=2") // 0 to 4
			w.write(7, "b=aborted", "x=secret")                          // 5 and 6
			w.decide(7, recordbatch.ControlAbort)
			w.write(8, "x=secret") // 8
			w.decide(8, recordbatch.ControlCommit)
			w.object("x=secret") // 10
			before, input := w.read(), w.live()[0].ID

			out := w.mustErase(1, 6, 8, 10)
			after := w.read() // this compares each record, the epochs and the producers, and wants the last batch
			require.Equal(t, []cluster.Offset{0, 2, 3, 4, 5}, slices.Sorted(maps.Keys(after.records)))
			require.Equal(t, before.markers, after.markers)
			require.Equal(t, before.aborted, after.aborted)
			require.Equal(t, erasure.Outcome{Records: 4, Objects: 1, Bytes: w.live()[0].Object.ObjectBytes}, out)
			require.EqualValues(t, 11, w.summary().Floor)
			require.True(t, manifest.IsErasure(w.live()[0].ID))
			require.True(t, erasure.IsOutputOf(w.live()[0].ID, input))
		})
	}
}

func TestAnErasureDropsTrimmedRecordsOnce(t *testing.T) {
	inWorld(t, func(w *world) {
		w.write(8, "a=1")
		w.decide(8, recordbatch.ControlCommit)
		w.object("b=1", "c=1")
		w.deleteRecords(3)
		out := w.mustErase()
		require.Equal(t, []cluster.Offset{3}, w.stored())
		require.Zero(t, out.Records)
		require.Zero(t, w.mustErase(), "the marker below the log start stays, and causes no rewrite")

		forced := w.erasureOf()
		forced.Always = true
		out, err := w.erase(forced)
		require.NoError(t, err)
		require.EqualValues(t, 1, out.Objects)
	})
}

func TestARepeatedErasureDownloadsOnlyWhereTheRecordsWere(t *testing.T) {
	inWorld(t, func(w *world) {
		for range 400 {
			w.write(0, values("k", 100)...)
		}
		w.seal()
		require.EqualValues(t, 2, w.mustErase(150, 151).Records)
		downloaded := w.c.Stats().DownloadedBytes
		require.Zero(t, w.mustErase(150, 151))
		require.Less(t, w.c.Stats().DownloadedBytes-downloaded, w.live()[0].Object.SegmentBytes/4)
		require.EqualValues(t, 1, w.mustErase(150, 151, 39_999).Records, "a later record is still found")
	})
}

func TestAnErasureRefusesWhatItCannotIdentify(t *testing.T) {
	inWorld(t, func(w *world) {
		w.write(8, "a=1")
		w.decide(8, recordbatch.ControlCommit)
		b := recordbatch.NewBuilder(recordbatch.Options{BaseOffset: 2, LeaderEpoch: 1, Codec: recordbatch.Gzip})
		b.Add(1, []byte("k"), []byte("v"))
		batch := b.Build()
		batch[recordbatch.HeaderBytes] ^= 0xff
		binary.BigEndian.PutUint32(batch[17:], batch.ComputeCRC())
		w.append(batch)
		w.object("b=1", "c=1")
		refuses := func(o erasure.Object, why string) {
			_, err := w.erase(o)
			require.ErrorAs(t, err, new(erasure.Refusal))
			require.ErrorContains(t, err, why)
			require.Equal(t, o.Segment, w.live()[0])
		}
		for range 2 { // the second time, the object is a rewritten one
			otherTime := w.erasureOf(0, 3)
			otherTime.Records[1].Timestamp++
			refuses(otherTime, "offset 3 has another record")
			marker := w.erasureOf(1)
			marker.Records[0].Timestamp = w.records[0].written.UnixMilli()
			refuses(marker, "offset 1 has another record")
			refuses(w.erasureOf(2), "cannot be decoded")
			w.mustErase(4)
		}
		w.catalog.Refuse = func(r request.Request, _ bool) error {
			if _, swaps := r.(request.SwapSegments); swaps {
				return request.Refuse(request.ErrInvalidRequest, "topic table is not compacted in the tier")
			}
			return nil
		}
		refuses(w.erasureOf(3), "the controller refuses")
	})
}

func TestAnErasureMakesRoomAndReportsABadObject(t *testing.T) {
	inWorld(t, func(w *world) {
		var asked int64
		var reported error
		w.cfg.MakeRoom = func(bytes int64) { asked = bytes }
		w.cfg.ReportBadObject = func(_ cluster.TopicPartition, _ catalog.Segment, err error) { reported = err }
		w.object("a=1", "b=1")
		w.room.Store(0)
		size := w.live()[0].Object.SegmentBytes
		w.mustErase(0)
		require.Equal(t, size, asked)

		require.NoError(t, w.bucket.Delete(t.Context(), w.live()[0].Key))
		_, err := w.erase(w.erasureOf(1))
		require.False(t, errors.As(err, new(erasure.Refusal)), "a repair may help")
		require.ErrorIs(t, reported, objstore.ErrNotFound)
	})
}
