package segmentobject

import (
	"cmp"
	"errors"
	"iter"
	"slices"

	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// KeyKind is the kind of record or batch that a KeyEntry describes. The values are stored in objects and must not
// change.
type KeyKind uint8

// The first four kinds stand for one record, the others for one batch.
const (
	KindValue     KeyKind = 1 // a record with a key and a value
	KindTombstone KeyKind = 2 // a record with a key and a null value
	KindKeyless   KeyKind = 3 // a record with a null key
	KindAborted   KeyKind = 4 // any record of an aborted transaction
	KindMarker    KeyKind = 5 // a control batch
	KindEmptied   KeyKind = 6 // a batch without records
	// KindUnreadable is a batch whose checksum is right and whose compressed
	// records do not parse (recordbatch.ErrUnreadable).
	KindUnreadable KeyKind = 7
)

func (k KeyKind) hasKey() bool { return k == KindValue || k == KindTombstone }

// KeyEntry is what compaction needs to know of a record or a batch.
type KeyEntry struct {
	// Offset is the record's offset, or the batch's last offset.
	Offset cluster.Offset
	Kind   KeyKind
	// Key is set for KindValue and KindTombstone. It is valid until the next iteration.
	Key []byte
	// Bytes is the size of the record without compression, or of the batch as stored.
	Bytes int
}

// entryReader turns batches into key entries.
type entryReader struct {
	aborted abortedSet
	decoder recordbatch.Decoder
}

// entriesOf yields the entries of a verified batch. It stops after an error.
func (r *entryReader) entriesOf(b recordbatch.Batch) iter.Seq2[KeyEntry, error] {
	return func(yield func(KeyEntry, error) bool) {
		whole := func(kind KeyKind) { yield(KeyEntry{Offset: b.LastOffset(), Kind: kind, Bytes: len(b)}, nil) }
		switch {
		case b.RecordCount() == 0:
			whole(KindEmptied)
			return
		case b.IsControl():
			whole(KindMarker)
			return
		}
		aborted := r.aborted.containsBatch(b)
		for record, err := range r.decoder.Keys(b) {
			e := KeyEntry{Offset: record.Offset, Bytes: record.Bytes}
			switch {
			case errors.Is(err, recordbatch.ErrUnreadable):
				whole(KindUnreadable)
				return
			case aborted:
				e.Kind = KindAborted
			case record.Key == nil:
				e.Kind = KindKeyless
			case record.Tombstone:
				e.Kind, e.Key = KindTombstone, record.Key
			default:
				e.Kind, e.Key = KindValue, record.Key
			}
			if !yield(e, err) {
				return
			}
		}
	}
}

// abortedSet is aborted transactions, sorted by producer and then by offset. The
// transactions of one producer never overlap.
type abortedSet []producerstate.AbortedTxn

func byProducerAndEnd(a, b producerstate.AbortedTxn) int {
	return cmp.Or(cmp.Compare(a.ProducerID, b.ProducerID), cmp.Compare(a.Last, b.Last))
}

func newAbortedSet(txns []producerstate.AbortedTxn) abortedSet {
	return slices.SortedFunc(slices.Values(txns), byProducerAndEnd)
}

// containsBatch reports whether b is a data batch of one of the transactions.
func (s abortedSet) containsBatch(b recordbatch.Batch) bool {
	if !b.IsTransactional() || b.IsControl() {
		return false
	}
	i, _ := slices.BinarySearchFunc(s, producerstate.AbortedTxn{ProducerID: b.ProducerID(), Last: b.LastOffset()},
		byProducerAndEnd)
	return i < len(s) && s[i].ProducerID == b.ProducerID() && s[i].First <= b.LastOffset()
}
