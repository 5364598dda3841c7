package recordbatch

import (
	"errors"
	"fmt"
	"iter"

	"strandline/internal/cluster"
)

// DecodedBytesMax is a Decoder's default limit on the decompressed size of a
// batch.
const DecodedBytesMax = 128 << 20

// retainedBufferBytesMax is the largest buffer that a Decoder keeps for the next
// batch.
const retainedBufferBytesMax = 8 << 20

// Decoder decodes the records of batches, reusing its buffers. The zero value is ready to use, with a limit of
// DecodedBytesMax. It is not safe for concurrent use, and its results are valid only until the next call.
type Decoder struct {
	bytesMax int
	buf      []byte
	headers  []Header

	// Scratch buffers in which AppendFiltered assembles the kept records.
	kept, spare []byte
	header      [HeaderBytes]byte
}

// NewDecoder makes a Decoder that decompresses at most bytesMax from a batch
// (B4).
func NewDecoder(bytesMax int) *Decoder { return &Decoder{bytesMax: bytesMax} }

// SetLimit limits the decompressed size of later batches to bytesMax, capped at DecodedBytesMax. 0 or less means that
// cap.
func (d *Decoder) SetLimit(bytesMax int) { d.bytesMax = min(bytesMax, DecodedBytesMax) }

// Limit is how much a batch may decompress to.
func (d *Decoder) Limit() int {
	if d.bytesMax <= 0 {
		return DecodedBytesMax
	}
	return d.bytesMax
}

// Payload is the decompressed records of a batch: a view of the batch where it
// is not compressed, else of the decoder's buffer.
func (d *Decoder) Payload(b Batch) ([]byte, error) {
	codec := b.Compression()
	if codec == None {
		return b.Payload(), nil
	}
	if cap(d.buf) > retainedBufferBytesMax {
		d.buf = nil
	}
	buf, err := codec.Decompress(d.buf[:0], b.Payload(), d.Limit())
	if errors.Is(err, ErrBadCompression) {
		// Retry with the decompressor of ValidateProduced, which accepts a few framings that Go's libraries reject.
		err = withDecompressedRecords(b, func(records []byte) (err error) {
			buf, err = None.Decompress(d.buf[:0], records, d.Limit())
			return err
		})
	}
	if err != nil {
		return nil, err
	}
	d.buf = buf
	return buf, nil
}

// checkedPayload is Payload for callers that must use all records or none. It
// parses compressed records first, and returns ErrUnreadable if that fails
// although the checksum is right.
func (d *Decoder) checkedPayload(b Batch) ([]byte, error) {
	p, err := d.Payload(b)
	if b.Compression() == None {
		return p, err
	}
	if err == nil {
		w := newRecordIterator(b, p)
		for more := true; more; {
			more = w.next()
		}
		err = w.err
	}
	if err != nil && b.Verify() == nil {
		return nil, fmt.Errorf("%w: %w", ErrUnreadable, err)
	}
	return p, err
}

// Records yields the records of a batch in order. It ends with an error if the records cannot be decompressed or
// parsed, or if their count or offsets contradict the header. The records yielded before the error are valid.
func (d *Decoder) Records(b Batch) iter.Seq2[Record, error] {
	return func(yield func(Record, error) bool) {
		p, err := d.Payload(b)
		if err != nil {
			yield(Record{}, err)
			return
		}
		clear(d.headers)
		d.headers = d.headers[:0]
		w := newRecordIterator(b, p)
		for w.next() {
			first := len(d.headers)
			d.headers = w.c.appendHeaders(d.headers)
			r := Record{
				Offset:      w.offset(),
				Timestamp:   w.timestamp(),
				Key:         w.c.key(),
				Value:       w.c.value(),
				Attributes:  w.c.attributes,
				OffsetDelta: w.c.offsetDelta,
			}
			if len(d.headers) > first {
				r.Headers = d.headers[first:len(d.headers):len(d.headers)]
			}
			if !yield(r, nil) {
				return
			}
		}
		if w.err != nil {
			yield(Record{}, w.err)
		}
	}
}

// recordIterator is a cursor that checks each record against its batch's header.
type recordIterator struct {
	b     Batch
	c     cursor
	index int32
	count int32
	err   error

	times        recordTimes
	lastDelta    int32
	lastDeltaMax int32
}

func newRecordIterator(b Batch, payload []byte) recordIterator {
	return recordIterator{
		b:            b,
		c:            cursor{p: payload},
		index:        -1,
		count:        b.RecordCount(),
		times:        recordTimesOf(b),
		lastDelta:    -1,
		lastDeltaMax: b.LastOffsetDelta(),
	}
}

// next advances to the next record. It returns false at the end of the batch, or after setting r.err.
func (r *recordIterator) next() bool {
	if r.index+1 >= r.count {
		if r.c.pos != len(r.c.p) {
			r.err = tooManyRecords(r.count)
		}
		return false
	}
	if r.c.pos == len(r.c.p) {
		r.err = tooFewRecords(r.index+1, r.count)
		return false
	}
	start := r.c.pos
	if !r.c.next() {
		r.err = badRecord(r.index+1, start)
		return false
	}
	r.index++
	if r.c.offsetDelta <= r.lastDelta || r.c.offsetDelta > r.lastDeltaMax {
		r.err = fmt.Errorf("%w: index %d has offset delta %d after %d in a batch to %d",
			ErrBadRecord, r.index, r.c.offsetDelta, r.lastDelta, r.lastDeltaMax)
		return false
	}
	r.lastDelta = r.c.offsetDelta
	return true
}

func (r *recordIterator) offset() cluster.Offset {
	return r.b.BaseOffset() + cluster.Offset(r.c.offsetDelta)
}

func (r *recordIterator) timestamp() int64 { return r.times.at(r.c.timestampDelta) }
