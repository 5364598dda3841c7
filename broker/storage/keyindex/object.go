package keyindex

import (
	"slices"

	"strandline/internal/background"
	"strandline/internal/cluster"
)

// Object holds the additional counts of a segment that is stored in the remote tier. It is zero for a local segment.
type Object struct {
	ID cluster.SegmentID
	// First is the offset of the first record, if the segment has records.
	First cluster.Offset
	// SupersededFrom is a lower bound on the offsets of the records that superseded records of this segment, or 0 if none
	// did.
	SupersededFrom cluster.Offset
	// TombstoneBytes is the size of the records that Segment.Tombstones counts.
	TombstoneBytes int64
	// Unreadable counts the batches whose records do not parse.
	Unreadable int64
	// NeededMarkers counts the markers that a rewrite expected to drop and had to keep.
	NeededMarkers int64
}

// IndexesRemoteTier reports whether the index was built from remote objects. Such an index does not describe the local
// log, whose segments may still hold records that remote compaction has removed.
func (p *Partition) IndexesRemoteTier() bool {
	return slices.ContainsFunc(p.segments, Segment.isObject)
}

func (s Segment) isObject() bool { return s.Object.ID != cluster.SegmentID{} }

// EntryKind is the type of record or batch that an Entry describes.
type EntryKind uint8

// Kinds of entries.
const (
	Value      EntryKind = iota + 1
	Tombstone            // a record with a key and no value
	Void                 // a record that is dead from the start: aborted, or without a key
	Marker               // a control batch
	Unreadable           // a batch whose records do not parse; it counts as one live record
)

// Entry describes one record or batch of a remote object, for indexing.
type Entry struct {
	Offset cluster.Offset
	Kind   EntryKind
	Key    []byte // of a Value or a Tombstone
	Bytes  int    // without compression
}

// Count adds an entry to the counts of an object. Entries come in offset order.
func (s *Segment) Count(e Entry) {
	if e.Kind == Marker {
		s.Markers++
		return
	}
	if s.Records == 0 {
		s.Object.First = e.Offset
	}
	s.Records++
	s.RecordBytes += int64(e.Bytes)
	switch e.Kind {
	case Tombstone:
		s.Tombstones++
		s.Object.TombstoneBytes += int64(e.Bytes)
	case Void:
		s.DeadRecords++
		s.DeadBytes += int64(e.Bytes)
	case Unreadable:
		s.Object.Unreadable++
	}
}

// recordSuperseded updates the object's counts for record l, whose key was written again at offset from or later.
func (o *Object) recordSuperseded(l latestRecord, from cluster.Offset) {
	if o.SupersededFrom == 0 || from < o.SupersededFrom {
		o.SupersededFrom = from
	}
	if l.tombstone {
		o.TombstoneBytes -= l.bytes
	}
}

// BeginObject sets the remote object to which the next entries belong. A partly indexed
// object is resumed.
func (f *Feed) BeginObject(id cluster.SegmentID, base, next cluster.Offset, bytes int64) {
	if s, ok := f.p.Segment(base); !ok || s.Object.ID != id {
		f.p.putSegment(Segment{Base: base, Next: next, Bytes: bytes, Object: Object{ID: id}})
	}
	f.BeginSegment(base, next, bytes)
}

// AddEntry indexes an entry of an object. Entries below the position are ignored.
func (f *Feed) AddEntry(e Entry) error {
	if e.Offset < f.position.Offset {
		return nil
	}
	if err := f.mergeIfFull(1); err != nil {
		return err
	}
	if f.stats.Records++; f.stats.Records%recordsPerYield == 0 {
		background.Yield()
	}
	f.p.segments[f.at].Count(e)
	switch e.Kind {
	case Value, Tombstone:
		f.put(f.p.meta.secret.sum(e.Key), latestRecord{e.Offset, int64(e.Bytes), e.Kind == Tombstone})
	case Void:
		f.dead = append(f.dead, e.Offset)
	}
	f.position = Position{e.Offset + 1, cluster.NoLeaderEpoch}
	return nil
}
