package recordbatch

import (
	"iter"

	"strandline/internal/cluster"
)

// KeyedRecord holds the fields of a record that compaction needs.
type KeyedRecord struct {
	Offset cluster.Offset
	// Key is nil for a null key. The slice is valid only until the next record.
	Key []byte
	// Bytes is the size of the whole record without compression.
	Bytes int
	// Tombstone says that the value is null.
	Tombstone bool
}

// Keys yields the records of a batch in order, without their values and headers.
// Errors are those of Records. ErrUnreadable comes before any record.
func (d *Decoder) Keys(b Batch) iter.Seq2[KeyedRecord, error] {
	return func(yield func(KeyedRecord, error) bool) {
		p, err := d.checkedPayload(b)
		if err != nil {
			yield(KeyedRecord{}, err)
			return
		}
		w := newRecordIterator(b, p)
		for start := 0; w.next(); start = w.c.pos {
			if !yield(w.keyedRecord(start), nil) {
				return
			}
		}
		if w.err != nil {
			yield(KeyedRecord{}, w.err)
		}
	}
}

// keyedRecord returns the iterator's current record, which begins at the position start.
func (r *recordIterator) keyedRecord(start int) KeyedRecord {
	return KeyedRecord{Offset: r.offset(), Key: r.c.key(), Bytes: r.c.pos - start, Tombstone: r.c.valueBytes < 0}
}
