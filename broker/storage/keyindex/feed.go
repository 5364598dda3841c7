package keyindex

import (
	"encoding/binary"
	"errors"
	"maps"
	"math/bits"
	"slices"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/background"
	"strandline/internal/cluster"
	"strandline/metadata/store"
)

const (
	// These divisors split a Feed's memory budget. The hash table gets 1/tableMemoryDivisor (50% more while it grows),
	// and the buffered offsets of removable records get 1/deadOffsetsMemoryDivisor. Half of the budget is headroom for
	// the garbage collector.
	tableMemoryDivisor, deadOffsetsMemoryDivisor = 4, 8
	// recordsPerYield is how many keys or records are processed before yielding the CPU: some
	// tens of microseconds of work.
	recordsPerYield = 32
	// stagedKeysMax is how many keys enter the table together.
	stagedKeysMax   = 32
	bufferedKeysMin = 64
)

// Feed adds records below the last stable offset to the key index, in log order. After
// an error the Partition must be reopened.
type Feed struct {
	p       *Partition
	table   *table
	staged  []slot // the latest keys, in log order, which are not in the table yet
	dead    []cluster.Offset
	deadMax int
	decoder recordbatch.Decoder

	at       int // index of the current segment in p.segments
	position Position
	changed  map[cluster.Offset]struct{} // segments, by base
	stats    FeedStats
}

// FeedStats counts a feed's work.
type FeedStats struct {
	Records int64
	Merges  int64 // merges of the in-memory table into the database
	KeysMax int   // the most keys in one merge
}

// NewFeed returns a Feed for adding records to the index. It uses about memoryBytes, or more if one batch's keys need
// it.
func (p *Partition) NewFeed(memoryBytes int64) *Feed {
	slots := max(memoryBytes/tableMemoryDivisor/slotBytes, 1)
	slots = 1 << (bits.Len64(uint64(slots)) - 1)
	return &Feed{
		p:        p,
		table:    newTable(int(max(slots*tableLoadQuarters/4, bufferedKeysMin))),
		deadMax:  int(max(memoryBytes/deadOffsetsMemoryDivisor/8, 2*bufferedKeysMin)),
		position: p.meta.position,
		changed:  map[cluster.Offset]struct{}{},
	}
}

// BeginSegment sets the segment to which the next batches belong. A partly indexed segment
// is resumed.
func (f *Feed) BeginSegment(base, next cluster.Offset, bytes int64) {
	s, ok := f.p.Segment(base)
	if !ok || s.Next != next || s.Bytes != bytes {
		f.p.putSegment(Segment{Base: base, Next: next, Bytes: bytes})
	}
	f.at, _ = f.p.findSegment(base)
	f.changed[base] = struct{}{}
}

// Add indexes a batch from below the last stable offset. aborted is true if its transaction was aborted. Batches that
// are already indexed are ignored.
func (f *Feed) Add(b recordbatch.Batch, aborted bool) error {
	if b.NextOffset() <= f.position.Offset {
		return nil
	}
	if err := f.mergeIfFull(int(b.RecordCount())); err != nil {
		return err
	}
	records, err := f.countBatch(b, aborted)
	if err != nil {
		return err
	}
	f.stats.Records += records
	f.position = Position{b.NextOffset(), b.PartitionLeaderEpoch()}
	return nil
}

// mergeIfFull merges the in-memory table into the database if it has no room for the given number of records.
func (f *Feed) mergeIfFull(records int) error {
	full := f.table.used+len(f.staged) > 0 && !f.table.roomFor(len(f.staged)+records)
	if full || len(f.dead) >= f.deadMax {
		return f.mergeIntoDB()
	}
	return nil
}

// put stages the latest record of a key for the table.
func (f *Feed) put(h hash, l latestRecord) {
	f.staged = append(f.staged, newSlot(h, l))
	if len(f.staged) == stagedKeysMax {
		f.putStaged()
	}
}

// putStaged moves the staged keys into the table, and marks the records that they supersede there.
func (f *Feed) putStaged() {
	f.table.prefetch(f.staged)
	for _, s := range f.staged {
		if old, replaced := f.table.put(s); replaced {
			f.markSuperseded(old.latest(), s.offset)
		}
	}
	f.staged = f.staged[:0]
}

// countBatch adds a batch's records to the counts of the current segment. Aborted and keyless records are dead at once.
func (f *Feed) countBatch(b recordbatch.Batch, aborted bool) (records int64, err error) {
	s := &f.p.segments[f.at]
	s.Transactions = s.Transactions || b.IsTransactional() || b.IsControl()
	if b.RecordCount() == 0 {
		s.Emptied++
		return 0, nil
	}
	if b.IsControl() {
		s.Markers += int64(b.RecordCount())
		s.recordDeleteHorizon(b, true)
		return 0, nil
	}
	tombstones := false
	for r, err := range f.decoder.Keys(b) {
		if errors.Is(err, recordbatch.ErrUnreadable) {
			// Count an unreadable batch as live: compaction keeps it whole, and its records supersede no earlier records.
			s.Records += int64(b.RecordCount())
			s.RecordBytes += int64(len(b))
			return 0, nil
		}
		if err != nil {
			return records, err
		}
		if records++; records%recordsPerYield == 0 {
			background.Yield()
		}
		s.Records++
		s.RecordBytes += int64(r.Bytes)
		l := latestRecord{r.Offset, int64(r.Bytes), r.Tombstone}
		if aborted || r.Key == nil {
			s.DeadRecords++
			s.DeadBytes += l.bytes
			f.dead = append(f.dead, l.offset)
			continue
		}
		if r.Tombstone {
			tombstones = true
			s.Tombstones++
		}
		f.put(f.p.meta.secret.sum(r.Key), l)
	}
	s.recordDeleteHorizon(b, tombstones)
	return records, nil
}

// recordDeleteHorizon updates the counts with the delete horizon of a batch with tombstones or a marker.
func (s *Segment) recordDeleteHorizon(b recordbatch.Batch, hasTombstoneOrMarker bool) {
	switch {
	case !hasTombstoneOrMarker:
	case !b.HasDeleteHorizon():
		s.Unstamped++
	case s.Horizon == 0 || b.FirstTimestamp() < s.Horizon:
		s.Horizon = b.FirstTimestamp()
	}
}

// markSuperseded marks a record as dead because a record at or after from has the same key.
func (f *Feed) markSuperseded(l latestRecord, from cluster.Offset) {
	i := f.p.segmentContaining(l.offset)
	if i < 0 {
		return // the record has already left the log
	}
	s := &f.p.segments[i]
	s.countDead(l)
	if s.isObject() {
		s.Object.recordSuperseded(l, from)
	}
	f.changed[s.Base] = struct{}{}
	f.dead = append(f.dead, l.offset)
}

func (s *Segment) countDead(l latestRecord) {
	s.DeadRecords++
	s.DeadBytes += l.bytes
	if l.tombstone {
		s.Tombstones--
	}
}

// Commit writes the buffered keys to the database. If end lies past the last indexed batch, because the segment ends in
// an offset gap, the index's position advances to end.
func (f *Feed) Commit(end Position) (FeedStats, error) {
	if end.Offset > f.position.Offset {
		f.position = end
	}
	err := f.mergeIntoDB()
	return f.stats, err
}

// defaultBulkIngestKeys is the default of Config.BulkKeys.
const defaultBulkIngestKeys = 1 << 15

// mergeWriter receives the database writes of one merge into the key index.
type mergeWriter interface {
	// NextTable starts a run of writes in key order.
	NextTable()
	Set(key, value []byte)
	// Commit applies all writes atomically.
	Commit() error
	Close() error
}

// batchWriter is a mergeWriter that buffers its writes in memory.
type batchWriter struct{ *store.WriteBatch }

func (batchWriter) NextTable() {}

func (b batchWriter) Commit() error { return b.WriteBatch.Commit(store.NoSync) }

// mergeIntoDB writes the buffered keys to the database, atomically with the offsets of the records that they supersede,
// the segment counts and the index's position (K1).
func (f *Feed) mergeIntoDB() error {
	p := f.p
	f.putStaged()
	keys := f.table.sorted()
	f.stats.Merges++
	f.stats.KeysMax = max(f.stats.KeysMax, len(keys))
	var to mergeWriter
	if len(keys) < p.index.cfg.BulkKeys {
		to = batchWriter{p.db.NewWriteBatch()}
	} else {
		to = p.db.NewBulkWriter()
	}
	defer func() { _ = to.Close() }()
	fresh, err := f.updateKeys(to, keys)
	if err != nil {
		return err
	}
	p.writeDeadLists(to, f.dead)
	to.NextTable()
	for _, base := range slices.Sorted(maps.Keys(f.changed)) {
		if s, ok := p.Segment(base); ok {
			to.Set(store.KeyIndexSegmentKey(p.meta.id, base), s.encode())
		}
	}
	m := p.meta
	m.position, m.keys = f.position, m.keys+fresh
	to.NextTable()
	to.Set(store.KeyIndexMetaKey(p.tp), m.encode())
	if err := to.Commit(); err != nil {
		return err
	}
	p.meta = m
	f.table.clear()
	f.dead = f.dead[:0]
	clear(f.changed)
	if f.at < len(p.segments) { // the current segment may get more batches
		f.changed[p.segments[f.at].Base] = struct{}{}
	}
	return nil
}

// updateKeys stores each sorted key's latest record, and marks its previous record dead.
func (f *Feed) updateKeys(to mergeWriter, keys []slot) (newKeys int64, err error) {
	id := f.p.meta.id
	seeker, err := f.p.db.NewSeeker(store.KeyIndexEntries(id))
	if err != nil {
		return 0, err
	}
	defer func() { err = errors.Join(err, seeker.Close()) }()
	to.NextTable()
	var key, value, text []byte
	for i, s := range keys {
		if i%recordsPerYield == 0 {
			background.Yield()
		}
		text = s.hash.append(text[:0])
		key = store.AppendKeyIndexEntryKey(key[:0], id, text)
		old, known, err := seeker.Get(key)
		if err != nil {
			return 0, err
		}
		if known {
			l, err := decodeLatestRecord(old)
			if err != nil {
				return 0, err
			}
			f.markSuperseded(l, f.p.meta.position.Offset) // the table has only the key's last offset
		} else {
			newKeys++
		}
		value = s.latest().append(value[:0])
		to.Set(key, value)
	}
	return newKeys, nil
}

// deadListOffsetsMax is the most offsets in one stored list of dead records.
const deadListOffsetsMax = 4096

// writeDeadLists adds the offsets, given in any order, to their segments' lists of dead records.
func (p *Partition) writeDeadLists(to mergeWriter, dead []cluster.Offset) {
	to.NextTable()
	sortOffsets(dead)
	var value []byte
	for len(dead) > 0 {
		i := p.segmentContaining(dead[0])
		s := p.segments[i]
		n := 1
		value = value[:0]
		for ; n < len(dead) && n < deadListOffsetsMax && dead[n] < s.Next; n++ {
			value = binary.AppendUvarint(value, uint64(dead[n]-dead[n-1]))
		}
		to.Set(store.KeyIndexSupersededOffsetsKey(p.meta.id, s.Base, dead[0]), value)
		dead = dead[n:]
	}
}
