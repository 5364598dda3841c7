package recordbatch

import (
	"encoding/binary"

	"strandline/internal/cluster"
)

// VerifyCopied checks a batch from another cluster's log. Beyond Verify, it parses a marker and uncompressed records.
// It does not decompress records: the log's readers pass over compressed records that they cannot read (ErrUnreadable).
func (b Batch) VerifyCopied() error {
	if err := b.Verify(); err != nil {
		return err
	}
	if _, _, err := b.Marker(); err != nil || b.Compression() != None {
		return err
	}
	w := newRecordIterator(b, b.Payload())
	for more := true; more; {
		more = w.next()
	}
	return w.err
}

// SetProducerID sets the producer id and computes the checksum again.
func (b Batch) SetProducerID(id cluster.ProducerID) {
	binary.BigEndian.PutUint64(b[posProducerID:], uint64(id))
	b.setCRC()
}

// Suffix returns a copy of b that begins at from, which must lie inside it. The remaining records keep their offsets,
// timestamps, sequence numbers and codec.
func (b Batch) Suffix(from cluster.Offset) (Batch, error) {
	var d Decoder
	payload, err := d.Payload(b)
	if err != nil {
		return nil, err
	}
	var result FilterResult
	greatest, err := d.collectKeptRecords(b, payload, Filter{
		Keep: func(r KeyedRecord) bool { return r.Offset >= from },
	}, &result)
	if err != nil {
		return nil, err
	}
	cut := int32(from - b.BaseOffset())
	out := append(Batch(nil), b[:HeaderBytes]...)
	out.SetBaseOffset(from)
	binary.BigEndian.PutUint32(out[posLastOffsetDelta:], uint32(b.LastOffsetDelta()-cut))
	if b.BaseSequence() != NoSequence {
		binary.BigEndian.PutUint32(out[posBaseSequence:], uint32(IncrementSequence(b.BaseSequence(), cut)))
	}
	if result.Kept == 0 {
		return out.AppendWithoutRecords(nil), nil
	}
	if !b.LogAppendTime() {
		binary.BigEndian.PutUint64(out[posMaxTimestamp:], uint64(greatest))
	}
	binary.BigEndian.PutUint32(out[posRecordCount:], uint32(result.Kept))
	out = b.Compression().Compress(out, shiftDeltas(nil, d.kept, 0, -cut))
	out.setCodec(b.Compression())
	return out, nil
}
