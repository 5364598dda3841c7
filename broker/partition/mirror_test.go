package partition

import (
	"encoding/binary"
	"errors"
	"math"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// sourceBatch makes a batch as the source of a mirror has stored it.
func sourceBatch(base cluster.Offset, count int, options ...func(*recordbatch.Options)) recordbatch.Batch {
	b := (&fixture{now: startTime}).batch(count, options...)
	b.SetBaseOffset(base)
	b.SetPartitionLeaderEpoch(99)
	return b
}

func sourceTxnBatch(base cluster.Offset, id cluster.ProducerID) recordbatch.Batch {
	return sourceBatch(base, 1, idempotent(id, 0, 0), func(o *recordbatch.Options) { o.Transactional = true })
}

func writerOf(t testing.TB, p *Partition) *MirrorWriter {
	w, err := p.MirrorWriter()
	require.NoError(t, err)
	return w
}

func (f *fixture) leadMirror(epoch cluster.LeaderEpoch) *MirrorWriter {
	one := []cluster.BrokerID{self}
	require.NoError(f.t,
		become(f.t.Context(), f.p, Leadership{Leader: self, LeaderEpoch: epoch, Replicas: one, ISR: one, Mirror: true}))
	return writerOf(f.t, f.p)
}

func (tr *trio) leadMirror() *MirrorWriter {
	tr.state.Mirror = true
	tr.tellAll()
	return writerOf(tr.t, tr.members[tr.state.Leader].Partition)
}

func mustCopy(t *testing.T, w *MirrorWriter, batches ...[]byte) {
	t.Helper()
	_, err := w.Append(slices.Concat(batches...))
	require.NoError(t, err)
}

func (f *fixture) batchesFrom(offset cluster.Offset) []recordbatch.Batch {
	r, err := f.read(consumer(offset))
	require.NoError(f.t, err)
	return batchesOf(f.t, bytesOf(f.t, &r))
}

func TestMirrorChangesOnlyEpochAndProducerID(t *testing.T) {
	settings := testSettings()
	settings.MaxMessageBytes, settings.CompressionType, settings.TimestampBeforeMax = 100, "zstd", 0
	f := newFixture(t, settings)
	w := f.leadMirror(1)
	const mirrored = 7 | producerstate.MirroredBit
	source := [][]byte{
		sourceBatch(0, 5), sourceBatch(20, 5, idempotent(7, 3, 40)), sourceBatch(25, 5, idempotent(mirrored, 0, 40)),
	}
	mustCopy(t, w, source[0], source[1][:70])
	mustCopy(t, w, source...)
	want := []recordbatch.Batch{source[0], sourceBatch(20, 5, idempotent(mirrored, 3, 40)), source[2]}
	for _, b := range want {
		b.SetPartitionLeaderEpoch(1)
	}
	require.Equal(t, want, f.batchesFrom(0))
}

func TestMirrorStopsAtAnInvalidBatch(t *testing.T) {
	changed := func(position int, to uint32) recordbatch.Batch {
		b := sourceBatch(5, 2)
		binary.BigEndian.PutUint32(b[position:], to)
		return b
	}
	badRecord := changed(recordbatch.HeaderBytes, 0)
	badRecord.SetProducerID(1) // corrects the checksum
	for name, c := range map[string]struct {
		batch recordbatch.Batch
		want  error
	}{
		"checksum":    {changed(70, 0), ErrCorruptBatch},
		"record":      {badRecord, ErrCorruptBatch},
		"marker":      {sourceBatch(5, 1, func(o *recordbatch.Options) { o.Control = true }), ErrCorruptBatch},
		"order":       {sourceBatch(4, 2), ErrCorruptBatch},
		"huge offset": {sourceBatch(math.MaxInt64, 2), ErrCorruptBatch},
		"format 1":    {changed(13, 1), ErrUnsupportedMagic},
		"size":        {changed(8, 200<<20), ErrMessageTooLarge},
	} {
		f := newFixture(t, testSettings())
		w := f.leadMirror(1)
		_, err := w.Append(slices.Concat(sourceBatch(0, 5), c.batch, sourceBatch(7, 1)))
		require.ErrorIs(t, err, c.want, name)
		_, err = w.Append(sourceBatch(4, 2))
		require.ErrorIs(t, err, ErrMirrorOverlap)
		require.EqualValues(t, 5, f.p.HighWatermark(), name)
	}
}

func TestMirrorIsReadOnlyUntilPromoted(t *testing.T) {
	f := newFixture(t, testSettings())
	deposed := f.leadMirror(1)
	mustCopy(t, deposed, sourceBatch(0, 1, idempotent(7, 0, 0)), sourceTxnBatch(1, 8), sourceTxnBatch(2, 8))
	w := f.leadMirror(2)
	require.ErrorIs(t, deposed.Err(), ErrNotLeader)
	require.Equal(t, []producerstate.OpenTxn{{
		ProducerID:       8 | producerstate.MirroredBit,
		CoordinatorEpoch: -1,
		First:            1,
		Last:             2,
		Since:            f.now,
	}}, w.OpenTxns())
	_, err := f.try(f.batch(1), 1)
	require.ErrorIs(t, err, ErrMirrorTopic)
	_, err = f.p.AppendMarker(Marker{ProducerID: 8})
	require.ErrorIs(t, err, ErrMirrorTopic)
	_, err = f.p.DeleteRecords(t.Context(), 1)
	require.ErrorIs(t, err, ErrMirrorTopic)

	f.lead(2)
	_, err = w.Append(sourceBatch(9, 1))
	require.ErrorIs(t, err, ErrNotLeader)
	require.EqualValues(t, 4, f.p.LastStableOffset())
	aborted, err := f.p.AbortedTxns(0, 4)
	require.NoError(t, err)
	require.Len(t, aborted, 1)
	require.EqualValues(t, 4, f.append(f.batch(1, idempotent(7, 0, 0))).BaseOffset,
		"no duplicate of the source's producer 7")
}

func TestFailoverKeepsTheOutcomesThatTheTierLists(t *testing.T) {
	uploader := tieredLog(t)
	mustCopy(t, uploader.leadMirror(1), sourceTxnBatch(0, 1), sourceTxnBatch(1, 2))
	require.NoError(t, uploader.p.Roll())
	f := tieredLog(t)
	f.remote.publish(t, uploader.p, uploader.p.Status().Segments[0])
	f.remote.state.Aborted = []producerstate.AbortedTxn{{ProducerID: 2 | producerstate.MirroredBit, First: 1, Last: 9}}
	w := f.leadMirror(2)
	require.EqualValues(t, 2, f.p.LogEndOffset(), "a marker would take an offset of the source")
	mustCopy(t, w, sourceTxnBatch(2, 3))

	f.remote.down = errors.New("store down")
	f.leadMirror(3)
	require.ErrorIs(t, f.ledBy(self, 3), ErrRemote)
	f.remote.down = nil
	f.lead(3)
	committed := map[cluster.ProducerID]bool{}
	for _, b := range f.batchesFrom(3) {
		m, _, _ := b.Marker()
		committed[b.ProducerID()&^producerstate.MirroredBit] = m.Type == recordbatch.ControlCommit
	}
	require.Equal(t, map[cluster.ProducerID]bool{1: true, 2: false, 3: false}, committed)
}

func TestMirrorFindsItsLastRecordInEitherTier(t *testing.T) {
	f := tieredLog(t)
	w := f.leadMirror(1)
	last := func() recordbatch.Batch {
		b, err := w.LastBatch(t.Context())
		require.NoError(t, err)
		return b
	}
	require.Nil(t, last())
	mustCopy(t, w, sourceBatch(0, 3), sourceBatch(3, 1).AppendWithoutRecords(nil), sourceBatch(10, 3))
	require.EqualValues(t, 10, last().BaseOffset())
	require.NoError(t, f.p.Roll())
	f.p.flushers.Wait()
	f.remote.publish(t, f.p, f.p.Status().Segments[0])
	removed, _, _ := f.p.TrimLocal(t.Context(), 13)
	require.Equal(t, 1, removed)
	mustCopy(t, w, sourceBatch(500, 3).AppendWithoutRecords(nil), sourceBatch(1<<40, 3).AppendWithoutRecords(nil))
	require.EqualValues(t, 10, last().BaseOffset())
}

func TestMirrorPausesForItsFollowersAndItsDisk(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		w := c.leadMirror()
		mustCopy(t, w, sourceBatch(0, 1))
		require.NoError(t, w.Ready())
		mustCopy(t, w, sourceBatch(1, 1))
		require.ErrorIs(t, w.Ready(), ErrMirrorBacklog)
		c.fetch(2, b, z)
		require.NoError(t, w.Ready())
		a.cfg.DiskLow = func() bool { return true }
		require.ErrorIs(t, w.Ready(), ErrDiskFull)
	})
}

func TestMirrorRestartsInsideABatch(t *testing.T) {
	for _, codec := range []recordbatch.Codec{
		recordbatch.None, recordbatch.Gzip, recordbatch.Snappy, recordbatch.LZ4, recordbatch.Zstd,
	} {
		withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
			w := c.leadMirror()
			mustCopy(t, w, sourceTxnBatch(0, 1))
			c.fetch(2, b, z)
			mustCopy(t, w, sourceBatch(1, 4))
			_, err := w.FollowLogStart(t.Context(), 3)
			require.NoError(t, err)
			require.EqualValues(t, 1, a.LogStartOffset(), "the high watermark")

			skipped, err := w.FollowLogStart(t.Context(), 198)
			require.NoError(t, err)
			require.EqualValues(t, 193, skipped)
			require.EqualValues(t, 198, a.checkpoint().LogStart)
			require.False(t, w.LogStartConfirmed())
			mustCopy(t, w, sourceBatch(100, 100, idempotent(2, 0, 0), func(o *recordbatch.Options) { o.Codec = codec }),
				sourceBatch(200, 1))
			c.settle()
			require.True(t, w.LogStartConfirmed())
			require.EqualValues(t, 201, z.LastStableOffset())
			first, values := batchesOf(t, c.content(z, 198))[0], map[cluster.Offset]string{}
			for r, err := range new(recordbatch.Decoder).Records(first) {
				require.NoError(t, err)
				values[r.Offset] = string(r.Value)
			}
			require.Equal(t, map[cluster.Offset]string{198: "value 00000098", 199: "value 00000099"}, values)
			require.Equal(t, codec, first.Compression())
			require.EqualValues(t, 99, first.LastSequence())
		})
	}
}

func TestMirrorAppendsNothingWhileARestartIsInDoubt(t *testing.T) {
	f := tieredLog(t)
	w := f.leadMirror(1)
	f.remote.down = errors.New("no answer")
	_, err := w.FollowLogStart(t.Context(), 3)
	require.Error(t, err)
	_, err = w.Append(sourceBatch(0, 5))
	require.ErrorIs(t, err, ErrOffsetOutOfRange)
	f.remote.down = nil
	_, err = w.FollowLogStart(t.Context(), 3)
	require.NoError(t, err)
	mustCopy(t, w, sourceBatch(0, 5))
	require.Equal(t, f.remote.end, f.batchesFrom(3)[0].BaseOffset(), "an upload must begin with a batch")
}

func TestWideGapsAreNoLostSegments(t *testing.T) {
	bases := []cluster.Offset{1 << 33, 1<<33 + 9, 1<<33 + 10 + math.MaxInt32, 1 << 40}
	for _, clean := range []bool{false, true} {
		f := newFixture(t, testSettings())
		f.p.cfg.FlushSlots = func() chan struct{} { return nil } // only Close syncs
		mustCopy(t, f.leadMirror(1), sourceBatch(bases[0], 2), sourceBatch(bases[1], 2), sourceBatch(bases[2], 3),
			sourceBatch(bases[3], 2))
		require.NoError(t, f.p.Close(clean))
		f.fs = disktest.NewFault(f.crash.Kill(), nil)
		f.open(locallog.Config{CleanStop: clean})
		f.lead(2)
		require.Empty(t, f.p.log.LostRanges())
		next := cluster.Offset(0)
		for _, base := range bases {
			b := f.batchesFrom(next)[0]
			require.Equal(t, base, b.BaseOffset())
			next = b.NextOffset()
		}
	}
}

func TestFollowerDropsRecordsInAGapOfTheMirror(t *testing.T) {
	withTrio(t, testSettings(), func(t *testing.T, c *trio, a, b, z *member) {
		w := c.leadMirror()
		mustCopy(t, w, sourceBatch(0, 1))
		c.fetch(2, b, z)
		mustCopy(t, w, sourceTxnBatch(1, 1))
		c.elect(1, 1, 2)
		mustCopy(t, c.leadMirror(), sourceBatch(1<<35, 1)) // the source has removed the transaction meanwhile
		c.fetch(2, z)
		c.elect(2, 1, 2)
		c.settle()
		require.Equal(t, c.content(z, 0), c.content(a, 0))
		require.EqualValues(t, 1<<35+1, a.LastStableOffset())
	})
}
