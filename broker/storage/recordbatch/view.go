package recordbatch

import (
	"iter"

	"strandline/internal/cluster"
)

// RecordView is a record that decodes its headers on demand. Its slices are valid until the
// Decoder's next call.
type RecordView struct {
	Offset     cluster.Offset
	Timestamp  int64
	Key, Value []byte // nil where they are null

	Bytes       int // of the whole record without compression
	HeaderCount int
	headers     []byte
}

// Headers yields the name and the value of each header. A null value is nil.
func (v RecordView) Headers() iter.Seq2[[]byte, []byte] {
	return func(yield func(name, value []byte) bool) {
		pos := 0
		next := func() []byte {
			n, at := varint(v.headers, pos)
			pos = at + int(max(n, 0))
			return sliceOrNil(v.headers, at, int(n))
		}
		for range v.HeaderCount {
			if name := next(); !yield(name, next()) {
				return
			}
		}
	}
}

// Views is like Records, but does not decode record headers, which can take twenty times their encoded size in memory.
func (d *Decoder) Views(b Batch) iter.Seq2[RecordView, error] {
	return func(yield func(RecordView, error) bool) {
		p, err := d.Payload(b)
		if err != nil {
			yield(RecordView{}, err)
			return
		}
		w := newRecordIterator(b, p)
		for w.next() {
			v := RecordView{
				Offset:      w.offset(),
				Timestamp:   w.timestamp(),
				Key:         w.c.key(),
				Value:       w.c.value(),
				Bytes:       w.c.bytes,
				HeaderCount: int(w.c.headerCount),
			}
			if v.HeaderCount > 0 {
				v.headers = p[w.c.headersPos:w.c.end]
			}
			if !yield(v, nil) {
				return
			}
		}
		if w.err != nil {
			yield(RecordView{}, w.err)
		}
	}
}
