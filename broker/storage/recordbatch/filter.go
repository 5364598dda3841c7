package recordbatch

import (
	"encoding/binary"
	"errors"
)

// Filter selects the records of a batch that compaction keeps.
type Filter struct {
	// Keep reports whether to keep a record. It is called once per record, in order.
	Keep func(r KeyedRecord) bool
	// DeleteHorizon, unless 0, is the time in ms after which tombstones and markers may be
	// removed (KIP-534). It is set on a batch without a horizon that keeps a tombstone or
	// is a control batch.
	DeleteHorizon int64
}

// FilterResult is the result of applying a Filter to a batch.
type FilterResult struct {
	Kept, Dropped int // numbers of records
	// KeptBytes is the size of the records that stayed, without compression.
	KeptBytes int64
	// Tombstones counts the kept records that have a null value.
	Tombstones int
	// Stamped is true if this filter set the batch's delete horizon.
	Stamped bool
}

// Unchanged reports whether the batch was appended as it was.
func (f FilterResult) Unchanged() bool { return f.Dropped == 0 && !f.Stamped }

// AppendFiltered appends to dst a batch with only the records that filter keeps, unchanged (B5), and with b's offsets,
// codec, epochs, producer and sequence. It appends nothing if no record is kept, and b itself if all are kept and no
// delete horizon is set. It holds both the decompressed and the kept records in memory. An unreadable batch
// (ErrUnreadable) is kept whole, without calling the filter.
func (d *Decoder) AppendFiltered(dst []byte, b Batch, filter Filter) ([]byte, FilterResult, error) {
	var f FilterResult
	payload, err := d.checkedPayload(b)
	if errors.Is(err, ErrUnreadable) {
		return append(dst, b...), FilterResult{Kept: int(b.RecordCount()), KeptBytes: int64(len(b))}, nil
	}
	if err != nil {
		return dst, f, err
	}
	greatest, err := d.collectKeptRecords(b, payload, filter, &f)
	if err != nil || f.Kept == 0 {
		return dst, f, err
	}
	f.Stamped = filter.DeleteHorizon != 0 && !b.HasDeleteHorizon() && (f.Tombstones > 0 || b.IsControl())
	if f.Unchanged() {
		return append(dst, b...), f, nil
	}
	out := Batch(d.header[:])
	copy(out, b)
	if f.Stamped {
		d.spare, d.kept = d.kept, shiftDeltas(d.spare[:0], d.kept, b.FirstTimestamp()-filter.DeleteHorizon, 0)
		binary.BigEndian.PutUint16(out[posAttributes:], uint16(b.Attributes()|attrDeleteHorizon))
		binary.BigEndian.PutUint64(out[posFirstTimestamp:], uint64(filter.DeleteHorizon))
	}
	if !b.LogAppendTime() {
		binary.BigEndian.PutUint64(out[posMaxTimestamp:], uint64(greatest))
	}
	binary.BigEndian.PutUint32(out[posRecordCount:], uint32(f.Kept))
	at := len(dst)
	dst = append(dst, out...)
	dst = b.Compression().Compress(dst, d.kept)
	Batch(dst[at:]).setCodec(b.Compression())
	return dst, f, nil
}

// collectKeptRecords copies the records that filter keeps into d.kept, and returns their greatest timestamp.
func (d *Decoder) collectKeptRecords(b Batch, payload []byte, filter Filter, f *FilterResult) (int64, error) {
	if cap(d.kept) > retainedBufferBytesMax || cap(d.spare) > retainedBufferBytesMax {
		d.kept, d.spare = nil, nil
	}
	d.kept = d.kept[:0]
	greatest := NoTimestamp
	w := newRecordIterator(b, payload)
	for start := 0; w.next(); start = w.c.pos {
		r := w.keyedRecord(start)
		if !filter.Keep(r) {
			f.Dropped++
			continue
		}
		f.Kept++
		f.KeptBytes += int64(r.Bytes)
		if r.Tombstone {
			f.Tombstones++
		}
		greatest = max(greatest, w.timestamp())
		d.kept = append(d.kept, payload[start:w.c.pos]...)
	}
	return greatest, w.err
}

// shiftDeltas appends well-formed records to dst with their timestamp and offset deltas moved.
func shiftDeltas(dst, records []byte, timestampBy int64, offsetBy int32) []byte {
	for len(records) > 0 {
		size, n := binary.Varint(records)
		body := records[n : n+int(size)]
		records = records[n+int(size):]
		timestamp, at := varlong(body, 1)
		offset, at := varint(body, at)
		timestamp, offset = timestamp+timestampBy, offset+offsetBy
		rest := body[at:]
		dst = binary.AppendVarint(dst, int64(1+varlongBytes(timestamp)+varlongBytes(int64(offset))+len(rest)))
		dst = append(dst, body[0])
		dst = binary.AppendVarint(dst, timestamp)
		dst = binary.AppendVarint(dst, int64(offset))
		dst = append(dst, rest...)
	}
	return dst
}

// AppendWithoutRecords appends the batch to dst without its records. The empty batch
// preserves its offsets and its producer's sequence.
func (b Batch) AppendWithoutRecords(dst []byte) []byte {
	at := len(dst)
	dst = append(dst, b[:HeaderBytes]...)
	out := Batch(dst[at:])
	noTimestamp := NoTimestamp
	binary.BigEndian.PutUint16(out[posAttributes:], uint16(b.Attributes()&^attrDeleteHorizon))
	binary.BigEndian.PutUint64(out[posFirstTimestamp:], uint64(noTimestamp))
	binary.BigEndian.PutUint32(out[posRecordCount:], 0)
	out.setCodec(None)
	return dst
}
