package compaction

import (
	"fmt"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/erasure"
)

// eraseFilter drops the named records and those below the log start (erasure E1). It keeps what recordFilter would drop:
// records without a key, tombstones, aborted records and markers.
type eraseFilter struct {
	named    []erasure.Record // by offset
	logStart cluster.Offset
	decoder  recordbatch.Decoder

	// erased counts the named records that append has dropped, and dropped includes the trimmed ones.
	erased, dropped int64
}

// nextSuspect returns the first offset, from the given one on, that is named or lies below the log start. The object
// may have no record there.
func (f *eraseFilter) nextSuspect(from cluster.Offset) (cluster.Offset, bool) {
	if from < f.logStart {
		return from, true
	}
	if rest := erasure.From(f.named, from); len(rest) > 0 {
		return rest[0].Offset, true
	}
	return 0, false
}

func (f *eraseFilter) drops(o cluster.Offset) bool {
	next, found := f.nextSuspect(o)
	return found && next == o
}

// changes reports whether a batch has a record that must go. It returns an erasure.Refusal if a named offset has another
// record than the list says, or if the batch cannot be decoded.
func (f *eraseFilter) changes(b recordbatch.Batch) (changes bool, _ error) {
	if next, found := f.nextSuspect(b.BaseOffset()); !found || next >= b.NextOffset() || b.RecordCount() == 0 {
		return false, nil
	}
	for r, err := range f.decoder.Records(b) {
		if err != nil {
			return false, erasure.Refusal(fmt.Sprintf(
				"the batch at offset %d cannot be decoded (%v), so only a trim past it removes it", b.BaseOffset(), err))
		}
		named := erasure.From(f.named, r.Offset)
		if len(named) > 0 && named[0].Offset == r.Offset && (b.IsControl() || named[0].Timestamp != r.Timestamp) {
			return false, erasure.Refusal(fmt.Sprintf(
				"offset %d has another record than the list says, with the timestamp %d, so the list may be from another topic",
				r.Offset, r.Timestamp))
		}
		changes = changes || f.drops(r.Offset)
	}
	// A marker stays, even below the log start.
	return changes && !b.IsControl(), nil
}

// append filters a batch and appends the result to dst. The last batch stays even if it becomes empty (X4).
func (f *eraseFilter) append(dst []byte, b recordbatch.Batch, last bool) ([]byte, error) {
	if changes, err := f.changes(b); !changes || err != nil {
		return append(dst, b...), err
	}
	dst, result, err := f.decoder.AppendFiltered(dst, b, recordbatch.Filter{Keep: func(r recordbatch.KeyedRecord) bool {
		drops := f.drops(r.Offset)
		if drops && r.Offset >= f.logStart {
			f.erased++
		}
		return !drops
	}})
	f.dropped += int64(result.Dropped)
	if last && result.Kept == 0 {
		dst = b.AppendWithoutRecords(dst)
	}
	return dst, err
}
