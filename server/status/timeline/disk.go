package timeline

import (
	"cmp"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// A partition's undated segments are scanned only if they have at most undatedBytesMax together. That is one segment of
// the default size. An untiered topic can have a whole disk of them.
const undatedBytesMax = 1 << 30

// historyOfDisk dates the local records from an offset on. The tier's objects date the offsets below datedByTier.
//
// No index has a segment's lowest timestamp. So historyOfDisk goes by the timestamps that the segments have noted, and
// scans the other segments if they are few. In any case it reads the beginning of two segments, unless they have noted
// all: the first, and the one that ends at the earliest time.
func (t *Timeline) historyOfDisk(src Source, from, datedByTier cluster.Offset, budget *Budget) (h History, _ error) {
	segments := src.segmentsFrom(from)
	if len(segments) == 0 {
		return h, nil
	}
	earliest := slices.MinFunc(segments, func(a, b locallog.SegmentInfo) int {
		return cmp.Compare(latestStartOf(a), latestStartOf(b))
	})
	var undatedBytes int64
	for _, s := range segments {
		if !src.isNoted(s, from) && src.endOf(s) > datedByTier {
			undatedBytes += s.Bytes
		}
	}
	known := t.samples
	t.samples = nil
	var failed error
	for _, s := range segments {
		h.Add(History{OldestLocalMs: latestStartOf(s)})
		if s.Base >= from { // otherwise the noted record may be deleted
			h.Add(History{OldestLocalMs: s.OldestPublished})
		}
		if src.isNoted(s, from) {
			continue
		}
		read, end := findSample(known, sampleKeyOf(s, from)), src.endOf(s)
		if s.Base == segments[0].Base || s.Base == earliest.Base {
			failed = cmp.Or(failed, read.readStart(src, end, budget))
		}
		if end > datedByTier && undatedBytes <= undatedBytesMax {
			read.scan(src, end)
		}
		if read.bytes > 0 {
			t.samples = append(t.samples, read)
		}
		h.Add(History{OldestLocalMs: read.oldestMs, MayBeOlder: end > max(datedByTier, read.next)})
	}
	return h, failed
}

// endOf returns the end of a segment's readable offsets.
func (src Source) endOf(s locallog.SegmentInfo) cluster.Offset {
	return min(s.Next, src.Status.HighWatermark)
}

// isNoted reports whether a segment's OldestPublished dates its readable records from an offset on.
func (src Source) isNoted(s locallog.SegmentInfo, from cluster.Offset) bool {
	return s.Base >= from && s.DatedEnd >= src.endOf(s)
}

// segmentsFrom returns the local segments that have readable offsets from one on.
func (src Source) segmentsFrom(from cluster.Offset) []locallog.SegmentInfo {
	return slices.DeleteFunc(slices.Clone(src.Status.Segments), func(s locallog.SegmentInfo) bool {
		return s.Bytes == 0 || max(s.Base, from) >= src.endOf(s)
	})
}

// latestStartOf returns a time that a segment's oldest record does not exceed.
func latestStartOf(s locallog.SegmentInfo) int64 {
	return cmp.Or(ageIn(s.MaxTimestamp), ageIn(s.Created.UnixMilli()), s.Modified.UnixMilli())
}

func sampleKeyOf(s locallog.SegmentInfo, from cluster.Offset) sampleKey {
	key := sampleKey{from: max(s.Base, from)}
	if s.Sealed {
		key.version = s.Bytes
	}
	return key
}
