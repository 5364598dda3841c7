package replay

import (
	"crypto/sha256"
	"fmt"
	"hash"
	"slices"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/segmentobject"
)

// builder describes the segment object of some batches, and keeps the state that a log would. It does no I/O.
type builder struct {
	source    segmentobject.Source
	producers *producerstate.Manager
	epochs    *leaderepoch.List
	// decidedBelow is the end of the segment objects, or 0 without any. Each transaction that began below it was decided
	// (I6), and abortedBefore has those whose abort lies after it.
	decidedBelow  cluster.Offset
	abortedBefore []producerstate.AbortedTxn
	lastTimestamp int64
	identity      hash.Hash
}

// newBuilder continues a log at source.Base. last is the index of the segment object that ends there, or nil.
func newBuilder(source segmentobject.Source, last *segmentobject.Index) *builder {
	source.End = source.Base
	b := &builder{
		source:    source,
		producers: producerstate.New(producerstate.Config{}),
		epochs:    &leaderepoch.List{},
		identity:  sha256.New(),
	}
	if last != nil {
		_ = b.producers.Load(last.ProducerSnapshot(), source.Created) // an object may have none
		b.epochs = leaderepoch.FromEntries(last.Epochs())
		b.decidedBelow = source.Base
		b.abortedBefore = last.Aborted(source.Base, source.Base)
	}
	return b
}

// fits reports whether a checked piece has whole batches from the log's end up to the offset end. In one history, all
// batches have the same bounds. Only the log start may lie inside one.
func (b *builder) fits(data []byte, end cluster.Offset) bool {
	atLogStart := b.decidedBelow == 0 && b.source.Bytes == 0
	for batch, rest, err := recordbatch.First(data); err == nil; batch, rest, err = recordbatch.First(rest) {
		isCutAt := func(o cluster.Offset) bool { return batch.BaseOffset() < o && o < batch.NextOffset() }
		if isCutAt(end) || (isCutAt(b.source.End) && !atLogStart) {
			return false
		}
	}
	return true
}

// addPiece appends those batches of a piece that the log lacks, up to the offset end. They are data[from:to].
func (b *builder) addPiece(data []byte, end cluster.Offset) (from, to int) {
	for to < len(data) {
		batch, _, _ := recordbatch.First(data[to:]) // the piece is checked
		switch {
		case batch.NextOffset() > end:
			return from, to
		case batch.NextOffset() <= b.source.End:
			from += len(batch)
		default:
			b.add(batch)
		}
		to += len(batch)
	}
	return from, to
}

func (b *builder) add(batch recordbatch.Batch) {
	s := &b.source
	ended, ends, _ := b.producers.Update(batch, s.Created) // it fails only for a marker that the piece's check refuses
	if ends && ended.Aborted {
		s.Aborted = append(s.Aborted, ended.AbortedTxn())
	}
	if latest, found := b.epochs.Latest(); !found || latest.Epoch < batch.PartitionLeaderEpoch() {
		b.epochs.Assign(batch.PartitionLeaderEpoch(), batch.BaseOffset())
	}
	s.Base = min(s.Base, batch.BaseOffset())
	s.Sparse = s.Sparse || batch.BaseOffset() > s.End
	s.End = batch.NextOffset()
	s.Bytes += int64(len(batch))
	b.lastTimestamp = batch.MaxTimestamp()
	b.identity.Write(batch[:recordbatch.HeaderBytes]) // the header has the checksum of the rest
}

// finish ends the open transactions (R3), and returns the source without its Batches. The markers follow the pieces.
func (b *builder) finish() (s segmentobject.Source, markers []byte) {
	for _, t := range b.producers.OpenTxns() {
		marker := b.markerFor(t)
		b.add(marker)
		markers = append(markers, marker...)
	}
	s = b.source
	s.ProducerSnapshot, s.Epochs = b.producers.Snapshot(), b.epochs.Entries()
	_, _ = fmt.Fprint(b.identity, s.Topic, s.Partition, s.Base, s.LeaderEpoch, s.Created.UnixMilli())
	s.Segment = segmentIDOf(b.identity.Sum(nil))
	return s, markers
}

// markerFor ends a transaction as the segment objects say, if it began there. Any other is aborted.
func (b *builder) markerFor(t producerstate.OpenTxn) recordbatch.Batch {
	marker := recordbatch.Marker{Type: recordbatch.ControlAbort, CoordinatorEpoch: t.CoordinatorEpoch}
	isOwn := func(a producerstate.AbortedTxn) bool { return a.ProducerID == t.ProducerID }
	if t.First < b.decidedBelow && !slices.ContainsFunc(b.abortedBefore, isOwn) {
		marker.Type = recordbatch.ControlCommit
	}
	return recordbatch.NewMarkerBatch(recordbatch.Options{
		BaseOffset:  b.source.End,
		LeaderEpoch: b.source.LeaderEpoch,
		Producer:    &recordbatch.Producer{ID: t.ProducerID, Epoch: t.ProducerEpoch},
	}, b.lastTimestamp, marker)
}

// segmentIDOf makes an id of a digest (R4). It looks like a random one: of version 4, and without a leading dash.
func segmentIDOf(digest []byte) cluster.SegmentID {
	id := cluster.SegmentID(digest)
	id[0] &= 0x7f
	id[6] = id[6]&0x0f | 0x40
	id[8] = id[8]&0x3f | 0x80
	return id
}
