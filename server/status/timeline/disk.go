package timeline

import (
	"cmp"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// sampleBytes is how much of a segment a sample reads, or else one batch.
const sampleBytes = 64 << 10

// oldestOnDisk dates the oldest local record from an offset on, or returns 0.
//
// No index has a segment's lowest timestamp, and the disk is too large to read. So it goes by the batch headers that the
// segments have noted, and reads the beginning of two segments: the first, and the one that ends at the earliest time.
func (t *Timeline) oldestOnDisk(src Source, from cluster.Offset, budget *Budget) (oldestMs int64, _ error) {
	segments := src.segmentsFrom(from)
	if len(segments) == 0 {
		return 0, nil
	}
	for _, s := range segments {
		oldestMs = earlier(oldestMs, latestStartOf(s))
		if s.Base >= from { // otherwise the noted record may be deleted
			oldestMs = earlier(oldestMs, s.OldestPublished)
		}
	}
	earliest := slices.MinFunc(segments, func(a, b locallog.SegmentInfo) int {
		return cmp.Compare(latestStartOf(a), latestStartOf(b))
	})
	t.keepSamples(sampleKeyOf(segments[0], from), sampleKeyOf(earliest, from))
	for i := range t.samples {
		if err := t.samples[i].readOn(src, budget); err != nil {
			return 0, err
		}
		oldestMs = earlier(oldestMs, t.samples[i].oldestMs)
	}
	return oldestMs, nil
}

// segmentsFrom returns the local segments that have readable offsets from one on.
func (src Source) segmentsFrom(from cluster.Offset) []locallog.SegmentInfo {
	return slices.DeleteFunc(slices.Clone(src.Status.Segments), func(s locallog.SegmentInfo) bool {
		return s.Bytes == 0 || max(s.Base, from) >= min(s.Next, src.Status.HighWatermark)
	})
}

// diskMayBeOlder reports whether oldestOnDisk, which has just run, may have missed the oldest record. It ignores the
// offsets below datedByTier.
func (t *Timeline) diskMayBeOlder(src Source, from, datedByTier cluster.Offset) bool {
	return slices.ContainsFunc(src.segmentsFrom(from), func(s locallog.SegmentInfo) bool {
		start, end := max(s.Base, from), min(s.Next, src.Status.HighWatermark)
		isNoted := s.Base >= from && s.DatedEnd >= end
		isRead := slices.ContainsFunc(t.samples, func(read sample) bool { return read.from <= start && read.next >= end })
		return !isNoted && !isRead && end > datedByTier
	})
}

// latestStartOf returns a time that a segment's oldest record does not exceed.
func latestStartOf(s locallog.SegmentInfo) int64 {
	return cmp.Or(ageIn(s.MaxTimestamp), ageIn(s.Created.UnixMilli()), s.Modified.UnixMilli())
}

// sampleKey names the place at which a sample begins.
type sampleKey struct {
	from        cluster.Offset
	sealedBytes int64 // changes when compaction rewrites the segment
}

func sampleKeyOf(s locallog.SegmentInfo, from cluster.Offset) sampleKey {
	key := sampleKey{from: max(s.Base, from)}
	if s.Sealed {
		key.sealedBytes = s.Bytes
	}
	return key
}

// sample is the oldest timestamp among some adjacent local records.
type sample struct {
	sampleKey
	next     cluster.Offset
	bytes    int
	oldestMs int64
}

// keepSamples leaves one sample for each key, and no others.
func (t *Timeline) keepSamples(keys ...sampleKey) {
	t.samples = slices.DeleteFunc(t.samples, func(s sample) bool { return !slices.Contains(keys, s.sampleKey) })
	for _, key := range keys {
		if !slices.ContainsFunc(t.samples, func(s sample) bool { return s.sampleKey == key }) {
			t.samples = append(t.samples, sample{sampleKey: key, next: key.from})
		}
	}
}

// readOn adds the records that have arrived since the last call, until the sample is full.
func (s *sample) readOn(src Source, budget *Budget) error {
	if s.bytes >= sampleBytes || s.next >= src.Status.HighWatermark {
		return nil
	}
	if budget.Late() {
		return ErrUnfinished
	}
	batches, err := src.Log.ReadDecided(nil, s.next, sampleBytes-s.bytes)
	if err != nil {
		return err
	}
	var decoder recordbatch.Decoder
	for len(batches) > 0 {
		var b recordbatch.Batch
		if b, batches, err = recordbatch.First(batches); err != nil {
			return err
		}
		s.add(b, &decoder)
	}
	return nil
}

func (s *sample) add(b recordbatch.Batch, decoder *recordbatch.Decoder) {
	s.bytes += len(b)
	s.next = b.NextOffset()
	for r, err := range decoder.Views(b) {
		if err != nil {
			return // a client may have written it that way, and its segment still has a date
		}
		if r.Offset >= s.from {
			s.oldestMs = earlier(s.oldestMs, ageIn(r.Timestamp))
		}
	}
}
