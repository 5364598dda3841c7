package keyindex

import (
	"slices"

	"strandline/broker/storage/recordbatch"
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
// the index does not know the new segments, and must start anew (K3).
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
