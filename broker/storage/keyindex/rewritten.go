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

// Tally counts the records of a segment that is being written anew; it knows that
// none of them is dead.
type Tally struct{ segment Segment }

// NewTally begins to count a segment. The caller sets Bytes, Next, CleanedThrough
// and FilteredAt on the result of Segment.
func NewTally(base cluster.Offset) *Tally { return &Tally{segment: Segment{Base: base}} }

// Add counts a batch with its filter result.
func (t *Tally) Add(b recordbatch.Batch, f recordbatch.Filtered) {
	s := &t.segment
	s.Transactions = s.Transactions || b.IsTransactional() || b.IsControl()
	if b.RecordCount() == 0 {
		s.Emptied++
		return
	}
	if b.IsControl() {
		s.Markers += int64(b.RecordCount())
		s.stamp(b, true)
		return
	}
	s.Records += int64(f.Kept)
	s.RecordBytes += f.KeptBytes
	s.Tombstones += int64(f.Tombstones)
	s.stamp(b, f.Tombstones > 0)
}

// Base is the base offset of the segment.
func (t *Tally) Base() cluster.Offset { return t.segment.Base }

// Segment returns the counts.
func (t *Tally) Segment() Segment { return t.segment }

// Replaced records that the segments with a base offset in [first, next) were
// replaced by others, in order, which have been filtered with all that the index
// knew. An index that misses it counts them again.
func (p *Partition) Replaced(first, next cluster.Offset, by []Segment) error {
	b := p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	// No range is deleted: after each one, the next read sorts all that are in memory.
	for e, err := range p.db.Scan(store.KeyIndexDead(p.meta.id, first, next)) {
		if err != nil {
			return err
		}
		b.Delete(e.Key)
	}
	from, _ := p.find(first)
	to, _ := p.find(next)
	for _, s := range p.segments[from:to] {
		b.Delete(store.KeyIndexSegmentKey(p.meta.id, s.Base))
	}
	for _, s := range by {
		b.Set(store.KeyIndexSegmentKey(p.meta.id, s.Base), s.encode())
	}
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	p.segments = slices.Replace(p.segments, from, to, by...)
	return nil
}

// Count counts a segment again, of which the index knows something that is not
// true of its file (K3): its records below the position are looked up, many at a
// time, in the order of their hashes.
type Count struct {
	p       *Partition
	segment Segment
	slots   []slot
	max     int
	dead    []cluster.Offset
	begun   bool
	decoder recordbatch.Decoder
}

// countMemoryBytes is the memory per record awaiting lookup, including room for
// the list to grow.
const countMemoryBytes = 4 * slotBytes

// Count begins to count the segment, with about that much memory at most.
func (p *Partition) Count(base, next cluster.Offset, bytes, memoryBytes int64) *Count {
	return &Count{p: p, segment: Segment{Base: base, Next: next, Bytes: bytes}, max: int(max(memoryBytes/countMemoryBytes, keysMin))}
}

// Add counts a batch, as Feed.Add takes it in; one at or above the position
// counts for nothing.
func (c *Count) Add(b recordbatch.Batch, aborted bool) error {
	if b.BaseOffset() >= c.p.meta.position.Offset {
		return nil
	}
	_, err := c.p.tally(&c.segment, &c.decoder, b, aborted,
		func(h hash, l latest) { c.slots = append(c.slots, newSlot(h, l)) },
		func(l latest) { c.dead = append(c.dead, l.offset) })
	if err != nil || len(c.slots)+len(c.dead) < c.max {
		return err
	}
	return c.merge()
}

// merge looks up the collected keys.
func (c *Count) merge() error {
	if !c.begun {
		// Until Commit the segment is one that nothing is known of.
		c.begun = true
		b := c.p.db.NewWriteBatch()
		defer func() { _ = b.Close() }()
		b.DeleteRange(store.KeyIndexDead(c.p.meta.id, c.segment.Base, c.segment.Base+1))
		b.Delete(store.KeyIndexSegmentKey(c.p.meta.id, c.segment.Base))
		if err := b.Commit(store.NoSync); err != nil {
			return err
		}
		c.p.put(c.segment)
	}
	if err := c.lookUp(); err != nil {
		return err
	}
	b := c.p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	c.p.bury(batch{b}, c.dead)
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	c.slots, c.dead = c.slots[:0], c.dead[:0]
	return nil
}

func (c *Count) lookUp() (err error) {
	id := c.p.meta.id
	slices.SortFunc(c.slots, func(a, b slot) int {
		return cmp.Or(a.hash.compare(b.hash), cmp.Compare(a.offset, b.offset))
	})
	seeker, err := c.p.db.NewSeeker(store.KeyIndexEntries(id))
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, seeker.Close()) }()
	var key, text []byte
	for i, s := range c.slots {
		if i%yieldEvery == 0 {
			background.Yield()
		}
		text = s.hash.append(text[:0])
		key = store.AppendKeyIndexEntryKey(key[:0], id, text)
		value, known, err := seeker.Get(key)
		if err != nil {
			return err
		}
		if !known {
			continue // its tombstone is gone: nothing older is left of it but this
		}
		l, err := decodeLatest(value)
		if err != nil {
			return err
		}
		if l.offset > s.offset {
			c.segment.kill(s.latest())
			c.dead = append(c.dead, s.offset)
		}
	}
	return nil
}

// Commit stores the counts.
func (c *Count) Commit() error {
	if err := c.merge(); err != nil {
		return err
	}
	b := c.p.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	b.Set(store.KeyIndexSegmentKey(c.p.meta.id, c.segment.Base), c.segment.encode())
	if err := b.Commit(store.NoSync); err != nil {
		return err
	}
	c.p.put(c.segment)
	return nil
}
