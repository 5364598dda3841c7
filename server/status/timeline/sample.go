package timeline

import (
	"slices"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// startBytes is how much readStart reads, or else one batch.
const startBytes = 64 << 10

// sampleKey names the place at which a sample begins.
type sampleKey struct {
	from    cluster.Offset
	version int64 // changes when compaction rewrites the records
}

// sample is the oldest timestamp among the records from its key's offset up to next.
type sample struct {
	sampleKey
	next     cluster.Offset
	bytes    int
	oldestMs int64
}

// findSample returns the sample with a key, or a new one.
func findSample(known []sample, key sampleKey) sample {
	if i := slices.IndexFunc(known, func(s sample) bool { return s.sampleKey == key }); i >= 0 {
		return known[i]
	}
	return sample{sampleKey: key, next: key.from}
}

// readStart adds the local records that have arrived since the last call, until the sample has startBytes.
func (s *sample) readStart(src Source, end cluster.Offset, budget *Budget) error {
	if s.bytes >= startBytes || s.next >= end {
		return nil
	}
	if budget.Late() {
		return ErrUnfinished
	}
	batches, err := src.Log.ReadDecided(nil, s.next, startBytes-s.bytes)
	if err != nil {
		return err
	}
	return s.add(batches)
}

// scan adds the records up to end, or as many as the request can afford.
func (s *sample) scan(src Source, end cluster.Offset) {
	for s.next < end {
		before := s.next
		if s.add(src.Scan(s.next)) != nil || s.next <= before {
			return
		}
	}
}

func (s *sample) add(batches []byte) (err error) {
	var decoder recordbatch.Decoder
	for len(batches) > 0 {
		var b recordbatch.Batch
		if b, batches, err = recordbatch.First(batches); err != nil {
			return err
		}
		s.bytes += len(b)
		s.next = b.NextOffset()
		for r, err := range decoder.Views(b) {
			if err != nil {
				break // a client may have written it that way, and its segment still has a date
			}
			if r.Offset >= s.from {
				s.oldestMs = earlier(s.oldestMs, ageIn(r.Timestamp))
			}
		}
	}
	return nil
}
