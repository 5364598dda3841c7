package locallog

import (
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

// producerMix writes random batches and markers of four producers, of which two use transactions.
type producerMix struct {
	t   *testing.T
	log *Log
	rng *rand.Rand
}

func (p producerMix) write(batches int) {
	for range batches {
		id := cluster.ProducerID(p.rng.IntN(4))
		o := recordbatch.Options{
			BaseOffset:    p.log.EndOffset(),
			Producer:      &recordbatch.Producer{ID: id, BaseSequence: p.rng.Int32N(1000)},
			Transactional: id < 2,
		}
		b := batchOf(o.BaseOffset, 1+p.rng.IntN(3), o)
		if o.Transactional && p.rng.IntN(2) == 0 {
			outcomes := []recordbatch.ControlType{recordbatch.ControlAbort, recordbatch.ControlCommit}
			b = recordbatch.NewMarkerBatch(o, p.lastTimestampOf(id), recordbatch.Marker{Type: outcomes[p.rng.IntN(2)]})
		}
		_, err := p.log.Append(b)
		require.NoError(p.t, err)
	}
}

// lastTimestampOf is for a producer's marker. Kafka's snapshot has one timestamp for the marker and the batch before it.
// If they differed, a state that was replayed from a snapshot would give that batch the marker's.
func (p producerMix) lastTimestampOf(id cluster.ProducerID) int64 {
	for _, e := range p.log.Producers().Entries() {
		if e.ProducerID == id {
			return e.LastTimestamp
		}
	}
	return startTime.UnixMilli()
}

// seal writes batches and syncs them before the roll. The segment may then be uploaded, though its snapshot has no file.
func (p producerMix) seal(batches int) {
	p.write(batches)
	require.NoError(p.t, p.log.Flush(p.t.Context()))
	p.roll()
}

func (p producerMix) roll() {
	rolled, err := p.log.Roll()
	require.NoError(p.t, err)
	require.True(p.t, rolled)
}

// requireReplayedState compares the state in the view of each sealed segment with the replayed one. It also requires
// that the last one has no snapshot file, and that a view reads only the header that checks its index.
func requireReplayedState(t *testing.T, l *Log, reads *countReads) {
	t.Helper()
	require.NotContains(t, l.snapshotOffsets(), l.ActiveBase())
	require.NoError(t, l.VerifyMaxTimestamps()) // after Open, this reads a few headers once
	segs := l.segments.Load().list
	for _, seg := range segs[:len(segs)-1] {
		reads.logBytes = 0
		view, err := l.Sealed(seg.Base())
		require.NoError(t, err)
		view.Release()
		require.LessOrEqual(t, reads.logBytes, int64(recordbatch.HeaderBytes), "bytes read of segment %d", seg.Base())
		replayed, err := l.producersAt(seg.Next(), segs)
		require.NoError(t, err)
		require.Equal(t, replayed.Snapshot(), view.ProducerSnapshot, "segment %d", seg.Base())
		_, open := replayed.FirstUndecidedOffset()
		require.Equal(t, open, view.InTransaction, "segment %d", seg.Base())
	}
}

func TestASealedViewHasTheReplayedStateWithoutAReplay(t *testing.T) {
	// Each history leaves the log with a last sealed segment that awaits its sync.
	for name, history := range map[string]func(p producerMix){
		"one roll": func(p producerMix) { p.seal(8) },
		"several rolls without a sync": func(p producerMix) {
			for range 3 {
				p.write(4)
				p.roll()
			}
		},
		"a truncation to the roll": func(p producerMix) {
			p.seal(8)
			p.write(4)
			require.NoError(p.t, p.log.TruncateTo(p.log.ActiveBase()))
		},
		"a truncation, and another roll at the same offset": func(p producerMix) {
			p.write(4)
			cut := p.log.EndOffset()
			p.seal(4)
			end := p.log.EndOffset()
			require.NoError(p.t, p.log.TruncateTo(cut))
			_, err := p.log.Append(batchOf(cut, int(end-cut), recordbatch.Options{Producer: &recordbatch.Producer{ID: 9}}))
			require.NoError(p.t, err)
			p.roll()
		},
		"a compaction before the roll": func(p producerMix) {
			p.compact()
			p.seal(8)
		},
		"a compaction after the roll": func(p producerMix) {
			p.seal(8)
			p.compact()
		},
		"a truncation into compacted records": func(p producerMix) {
			p.compact()
			require.NoError(p.t, p.log.TruncateTo(p.log.ActiveBase()-1))
			p.seal(4)
		},
	} {
		t.Run(name, func(t *testing.T) {
			for seed := range uint64(10) {
				reads := &countReads{FS: disktest.NewCrash(seed)}
				p := producerMix{t, openLog(t, config(reads)), rand.New(rand.NewPCG(seed, 3))}
				p.seal(8)
				p.seal(8)
				require.NoError(t, p.log.Flush(t.Context()))
				history(p)
				p.write(2) // the view must not have the state at the log's end
				requireReplayedState(t, p.log, reads)
			}
		})
	}
}

// compact removes about half of the batches outside transactions from the first two segments.
func (p producerMix) compact() {
	keep := func(b recordbatch.Batch) bool { return b.IsTransactional() || p.rng.IntN(2) == 0 }
	require.NoError(p.t, rewriteKeeping(p.log, 0, p.log.Segments()[1].Next, 0, keep))
}

func TestASegmentThatRecoverySealedHasTheReplayedState(t *testing.T) {
	fs := disktest.NewCrash(1)
	p := producerMix{t, openLog(t, config(fs)), rand.New(rand.NewPCG(1, 3))}
	p.seal(8)
	p.write(2)
	reads := &countReads{FS: fs.Kill()}
	requireReplayedState(t, openLog(t, config(reads)), reads)
}

// A retry of an upload keeps its key only if it builds the same object.
func TestASealedViewIsTheSameBeforeAndAfterItsSync(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	p := producerMix{t, l, rand.New(rand.NewPCG(1, 3))}
	p.write(8)
	require.NotZero(t, l.Producers().Expire(startTime.Add(producerstate.DefaultExpiration))) // a replay would keep them
	appendBatch(t, l, 1)
	p.seal(0)
	before, err := l.Sealed(0)
	require.NoError(t, err)
	defer before.Release()
	require.NoError(t, l.Flush(t.Context()))
	after, err := l.Sealed(0)
	require.NoError(t, err)
	defer after.Release()
	require.Equal(t, after.EndState, before.EndState)
}

func TestAViewThatEndsInsideItsSegmentLacksTheLaterProducers(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	p := producerMix{t, l, rand.New(rand.NewPCG(1, 3))}
	p.write(4)
	middle, want := l.EndOffset(), l.Producers().Snapshot()
	p.seal(4)
	view, err := l.Sealed(0)
	require.NoError(t, err)
	defer view.Release()
	require.NoError(t, view.EndAt(middle))
	require.Equal(t, want, view.ProducerSnapshot)
}

func TestAnOutdatedViewDoesNotGetTheStateOfOtherBatches(t *testing.T) {
	l := openLog(t, config(disktest.NewCrash(1)))
	p := producerMix{t, l, rand.New(rand.NewPCG(1, 3))}
	p.seal(4)
	end, outdated := l.EndOffset(), slices.Clone(l.segments.Load().list)
	require.NoError(t, l.TruncateTo(0))
	appendBatch(t, l, int(end))
	p.roll()
	_, err := l.stateAt(end, outdated)
	require.ErrorIs(t, err, segment.ErrRemoved)
}
