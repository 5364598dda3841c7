package keyindex

import (
	"cmp"
	"errors"
	"slices"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/background"
	"strandline/internal/cluster"
	"strandline/metadata/store"
)

// SegmentCounter counts the records of a segment that compaction is writing. All of them are
// live.
type SegmentCounter struct{ segment Segment }

// NewSegmentCounter begins to count a segment. The caller sets Bytes, Next, CleanedThrough
// and FilteredAt on the result of Segment.
func NewSegmentCounter(base cluster.Offset) *SegmentCounter {
	return &SegmentCounter{segment: Segment{Base: base}}
}

// Add counts a batch with its filter result.
func (c *SegmentCounter) Add(b recordbatch.Batch, f recordbatch.FilterResult) {
	s := &c.segment
	s.Transactions = s.Transactions || b.IsTransactional() || b.IsControl()
	if b.RecordCount() == 0 {
		s.Emptied++
		return
	}
	if b.IsControl() {
		s.Markers += int64(b.RecordCount())
		s.recordDeleteHorizon(b, true)
		return
	}
	s.Records += int64(f.Kept)
	s.RecordBytes += f.KeptBytes
	s.Tombstones += int64(f.Tombstones)
	s.recordDeleteHorizon(b, f.Tombstones > 0)
}

// Base is the base offset of the segment.
func (c *SegmentCounter) Base() cluster.Offset { return c.segment.Base }

// Segment returns the counts.
func (c *SegmentCounter) Segment() Segment { return c.segment }

// ReplaceSegments replaces the counts of the segments with a base offset in [first, next) by
// those of their fully compacted replacements, given in order. If this update is lost,
// the new segments are recounted.
func (p *Partition) ReplaceSegments(first, next cluster.Offset, replacements []Segment) error {
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	// Delete the entries one by one. After each range delete, the database's next read would sort all range deletes in
	// memory.
	for e, err := range p.db.Scan(store.KeyIndexSupersededOffsetsRange(p.meta.id, first, next)) {
		if err != nil {
			return err
		}
		b.Delete(e.Key)
	}
	from, _ := p.findSegment(first)
	to, _ := p.findSegment(next)
	for _, s := range p.segments[from:to] {
		b.Delete(store.KeyIndexSegmentKey(p.meta.id, s.Base))
	}
	for _, s := range replacements {
		b.Set(store.KeyIndexSegmentKey(p.meta.id, s.Base), s.encode())
	}
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	p.segments = slices.Replace(p.segments, from, to, replacements...)
	return nil
}

// Recount rebuilds the counts of a segment whose file no longer matches the index (K3).
// It looks up the keys of the records below the index's position, in groups sorted by
// hash.
type Recount struct {
	p       *Partition
	segment Segment
	slots   []slot
	max     int
	dead    []cluster.Offset
	begun   bool
	decoder recordbatch.Decoder
}

// recountBytesPerRecord is the memory per record awaiting lookup, including room for
// the list to grow.
const recountBytesPerRecord = 4 * slotBytes

// BeginRecount starts recounting a segment, using at most about memoryBytes.
func (p *Partition) BeginRecount(base, next cluster.Offset, bytes, memoryBytes int64) *Recount {
	return &Recount{
		p:       p,
		segment: Segment{Base: base, Next: next, Bytes: bytes},
		max:     int(max(memoryBytes/recountBytesPerRecord, bufferedKeysMin)),
	}
}

// Add counts a batch by the rules of Feed.Add. It ignores batches at or above the
// index's position.
func (r *Recount) Add(b recordbatch.Batch, aborted bool) error {
	if b.BaseOffset() >= r.p.meta.position.Offset {
		return nil
	}
	_, err := r.p.countBatch(&r.segment, &r.decoder, b, aborted,
		func(h hash, l latestRecord) { r.slots = append(r.slots, newSlot(h, l)) },
		func(l latestRecord) { r.dead = append(r.dead, l.offset) })
	if err != nil || len(r.slots)+len(r.dead) < r.max {
		return err
	}
	return r.storeDeadOffsets()
}

// storeDeadOffsets looks up the buffered keys in the index, and stores the offsets of the records that turn out to be
// removable.
func (r *Recount) storeDeadOffsets() error {
	if !r.begun {
		// Delete the segment's stored counts and offset lists first. Commit stores the new counts.
		r.begun = true
		b := r.p.db.NewWriteBatch()
		defer func() { _ = b.Close() }()
		b.DeleteRange(store.KeyIndexSupersededOffsetsRange(r.p.meta.id, r.segment.Base, r.segment.Base+1))
		b.Delete(store.KeyIndexSegmentKey(r.p.meta.id, r.segment.Base))
		if err := b.Commit(store.NoSync); err != nil {
			return err
		}
		r.p.putSegment(r.segment)
	}
	if err := r.lookUpKeys(); err != nil {
		return err
	}
	b := r.p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	r.p.writeDeadLists(batchWriter{b}, r.dead)
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	r.slots, r.dead = r.slots[:0], r.dead[:0]
	return nil
}

func (r *Recount) lookUpKeys() (err error) {
	id := r.p.meta.id
	slices.SortFunc(r.slots, func(a, b slot) int {
		return cmp.Or(a.hash.compare(b.hash), cmp.Compare(a.offset, b.offset))
	})
	seeker, err := r.p.db.NewSeeker(store.KeyIndexEntries(id))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, seeker.Close()) }()
	var key, text []byte
	for i, s := range r.slots {
		if i%recordsPerYield == 0 {
			background.Yield()
		}
		text = s.hash.append(text[:0])
		key = store.AppendKeyIndexEntryKey(key[:0], id, text)
		value, known, err := seeker.Get(key)
		if err != nil {
			return err
		}
		if !known {
			continue // the key's tombstone was removed, so this is its only record
		}
		l, err := decodeLatestRecord(value)
		if err != nil {
			return err
		}
		if l.offset > s.offset {
			r.segment.countDead(s.latest())
			r.dead = append(r.dead, s.offset)
		}
	}
	return nil
}

// Commit stores the counts.
func (r *Recount) Commit() error {
	if err := r.storeDeadOffsets(); err != nil {
		return err
	}
	b := r.p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	b.Set(store.KeyIndexSegmentKey(r.p.meta.id, r.segment.Base), r.segment.encode())
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	r.p.putSegment(r.segment)
	return nil
}
