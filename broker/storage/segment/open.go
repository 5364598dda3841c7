package segment

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"syscall"
	"time"

	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// ErrNeedsRecovery: an index is missing, short or inconsistent with the log. It
// is wrapped with the cause. Recover repairs the segment.
var ErrNeedsRecovery = errors.New("segment needs recovery")

func needsRecovery(name, format string, args ...any) error {
	return fmt.Errorf("%w: %s: %s", ErrNeedsRecovery, name, fmt.Sprintf(format, args...))
}

// indexFile holds an index's entry count and last entry.
type indexFile struct {
	count int
	last  [TimeEntryBytes]byte
}

func readIndexEnd(fs disk.FS, name string, width int) (x indexFile, err error) {
	f, err := fs.OpenReadOnly(name)
	if errors.Is(err, os.ErrNotExist) {
		return x, needsRecovery(name, "missing")
	}
	if err != nil {
		return x, disk.WrapUnreadable(name, err)
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	size, err := f.Size()
	if err != nil {
		return x, err
	}
	if size%int64(width) != 0 {
		return x, needsRecovery(name, "%d bytes are no whole number of entries", size)
	}
	x.count = int(size / int64(width))
	if x.count > 0 {
		err = readFull(f, x.last[:width], size-int64(width))
	}
	return x, recoverIfUnreadable(name, err)
}

// unindexedTailSlackBytes is how much log, beyond the index interval, may follow the last
// index entry before the index is suspected to be truncated.
const unindexedTailSlackBytes = 64 << 10

// checkIndexes sets st's entry counts and maximum timestamp from the last entries of the index files, or returns
// ErrNeedsRecovery.
func (s *Segment) checkIndexes(st *state, intervalBytes int) (OffsetEntry, error) {
	last := OffsetEntry{Offset: s.base}
	x, err := readIndexEnd(s.location.FS, s.indexName, OffsetEntryBytes)
	if err != nil {
		return last, err
	}
	st.indexCount = x.count
	if x.count > 0 {
		last = decodeOffsetEntry(x.last[:], s.base)
		// The last entry must point into the log. Only the first entry can have position 0; a later one is unwritten space.
		if last.Offset < s.base || last.Position < 0 || last.Position >= st.bytes || (last.Position == 0 && x.count > 1) {
			return last, needsRecovery(s.indexName, "last entry (%d, %d) with %d bytes of log: %v",
				last.Offset, last.Position, st.bytes, ErrIndexPastLogEnd)
		}
	}
	t, err := readIndexEnd(s.location.FS, s.timeName, TimeEntryBytes)
	if err != nil {
		return last, err
	}
	st.timeCount = t.count
	if t.count > 0 {
		e := decodeTimeEntry(t.last[:], s.base)
		// An empty log has no entry, and a later entry of zeros is unwritten space. Retention would otherwise go by a wrong
		// largest timestamp.
		if e.Offset < s.base || e.Timestamp < 0 || st.bytes == 0 || (t.count > 1 && allZero(t.last[:])) {
			return last, needsRecovery(s.timeName, "last entry (%d, %d)", e.Timestamp, e.Offset)
		}
		st.maxTimestamp, st.offsetOfMaxTimestamp = e.Timestamp, e.Offset
	} else if st.bytes > 0 && (st.sealed || st.indexCount > 0) {
		return last, needsRecovery(s.timeName, "no entry for %d bytes of log", st.bytes)
	}
	s.openedWith = TimeEntry{st.maxTimestamp, st.offsetOfMaxTimestamp}
	s.timeIndexSuspect.Store(true)
	if st.txnCount, err = s.txnIndexCount(); err != nil {
		return last, err
	}
	if after := st.bytes - last.Position; after > 16*int64(intervalBytes)+unindexedTailSlackBytes {
		return last, s.checkUnindexedTail(last, *st, 16*int64(intervalBytes)+unindexedTailSlackBytes)
	}
	return last, nil
}

func (s *Segment) txnIndexCount() (int, error) {
	info, err := s.location.FS.Stat(s.txnName)
	if errors.Is(err, os.ErrNotExist) {
		return 0, nil
	}
	if err == nil && info.Bytes%TxnEntryBytes != 0 {
		err = needsRecovery(s.txnName, "%d bytes are no whole number of entries", info.Bytes)
	}
	return int(info.Bytes / TxnEntryBytes), err
}

// checkUnindexedTail detects a truncated offset index: a long stretch of log after the last entry must be one large
// batch, not many batches that should have been indexed.
func (s *Segment) checkUnindexedTail(last OffsetEntry, st state, maxBytes int64) error {
	f, err := s.location.FS.OpenReadOnly(s.logName)
	if err != nil {
		return err
	}
	w := headerWalk{src: f, name: s.logName, pos: last.Position, limit: st.bytes, from: s.base}
	defer w.close()
	if w.next() && st.bytes-w.h.End() > maxBytes {
		// The second batch needs an index entry only if it starts past the index interval.
		if w.next() && st.bytes-w.h.End() > maxBytes {
			err = needsRecovery(s.indexName, "no entry for the last %d bytes of log", st.bytes-last.Position)
		}
	}
	if w.err != nil {
		err = s.mapCorruptionToRecovery(w.err)
	}
	return errors.Join(err, f.Close())
}

// OpenSealed opens a sealed segment; next is the following segment's base offset. It reads only the last index entries
// and the batch headers after them. It returns ErrNeedsRecovery if they are inconsistent or the file ends within a
// batch.
func OpenSealed(w Location, base, next cluster.Offset, intervalBytes int) (*Segment, error) {
	s := newSegment(w, base)
	info, err := w.FS.Stat(s.logName)
	if err != nil {
		return nil, err
	}
	st := s.mu.state
	st.sealed = true
	st.bytes = info.Bytes
	st.next = next
	st.created, st.modified = info.Modified, info.Modified
	last, err := s.checkIndexes(&st, intervalBytes)
	if err != nil {
		return nil, err
	}
	if last.Offset >= next && st.indexCount > 0 {
		return nil, needsRecovery(s.indexName, "last entry (%d, %d), the next segment starts at %d",
			last.Offset, last.Position, next)
	}
	if st.offsetOfMaxTimestamp >= next && st.timeCount > 0 {
		return nil, needsRecovery(s.timeName, "last entry at offset %d, the next segment starts at %d",
			st.offsetOfMaxTimestamp, next)
	}
	if st.dataEnd, err = s.scanForEndOffset(last, &st); err != nil {
		return nil, err
	}
	if st.dataEnd > next {
		return nil, needsRecovery(s.logName, "offsets up to %d, the next segment starts at %d", st.dataEnd-1, next)
	}
	s.mu.state = st
	return s, nil
}

// scanForEndOffset walks from the last index entry to the end of the file and returns
// one past its last offset. It notes the last batch in st.
func (s *Segment) scanForEndOffset(last OffsetEntry, st *state) (cluster.Offset, error) {
	if st.bytes == 0 {
		return s.base, nil
	}
	f, err := s.location.FS.OpenReadOnly(s.logName)
	if err != nil {
		return 0, err
	}
	w := headerWalk{src: f, name: s.logName, pos: last.Position, limit: st.bytes, from: s.base}
	defer w.close()
	for w.next() {
		if w.h.Position == last.Position && st.indexCount > 0 && w.h.Next-1 != last.Offset {
			err = needsRecovery(s.indexName, "last entry (%d, %d) where a batch ends at offset %d",
				last.Offset, last.Position, w.h.Next-1)
			break
		}
	}
	if w.err != nil {
		err = s.mapCorruptionToRecovery(w.err)
	}
	st.last = lastBatch{w.h.Position, w.h.Base, w.h.crc}
	return w.h.Next, errors.Join(err, f.Close())
}

// DataEnd returns the end offset of the last batch in a sealed segment. It is less than Next if an offset
// gap precedes the next segment.
func (s *Segment) DataEnd() cluster.Offset { return s.state().dataEnd }

// OpenActive opens a log's last segment for writing after a clean shutdown. It reads the indexes and the batch headers
// after the last index entry, and returns ErrNeedsRecovery if they are inconsistent.
func OpenActive(w Location, base cluster.Offset, intervalBytes int) (_ *Segment, err error) {
	s := newSegment(w, base)
	f, err := w.FS.Open(s.logName)
	if err != nil {
		return nil, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	info, err := w.FS.Stat(s.logName)
	if err != nil {
		return nil, err
	}
	st := s.mu.state
	st.bytes = info.Bytes
	st.created, st.modified = info.Modified, info.Modified
	last, err := s.checkIndexes(&st, intervalBytes)
	if err != nil {
		return nil, err
	}
	if err := s.loadIndexes(&st); err != nil {
		return nil, err
	}
	if err := s.indexTailBatches(f, &st, last, intervalBytes); err != nil {
		return nil, err
	}
	st.handle = disk.NewHandle(f, nil)
	s.mu.state = st
	return s, nil
}

// loadIndexes reads the indexes whole.
func (s *Segment) loadIndexes(st *state) error {
	var err error
	if st.index, err = disk.ReadFile(s.location.FS, s.indexName); err != nil {
		return recoverIfUnreadable(s.indexName, err)
	}
	if _, err := ParseOffsetIndex(st.index, s.base, s.indexName); err != nil {
		return needsRecovery(s.indexName, "%v", err)
	}
	if st.timeIndex, err = disk.ReadFile(s.location.FS, s.timeName); err != nil {
		return recoverIfUnreadable(s.timeName, err)
	}
	if _, err := ParseTimeIndex(st.timeIndex, s.base, s.timeName); err != nil {
		return needsRecovery(s.timeName, "%v", err)
	}
	s.indexWritten, s.timeWritten = len(st.index), len(st.timeIndex)
	if st.txnCount == 0 {
		return nil
	}
	data, err := disk.ReadFile(s.location.FS, s.txnName)
	if err != nil {
		return recoverIfUnreadable(s.txnName, err)
	}
	if st.txns, err = ParseTxnIndex(data, s.txnName); err != nil {
		return needsRecovery(s.txnName, "%v", err)
	}
	s.txnWritten = len(data)
	return nil
}

// indexTailBatches adds the batches after the last index entry to st and its indexes.
func (s *Segment) indexTailBatches(f disk.File, st *state, last OffsetEntry, intervalBytes int) error {
	bytes := st.bytes
	if bytes == 0 {
		return nil
	}
	first := headerWalk{src: f, name: s.logName, limit: bytes, from: s.base}
	defer first.close()
	if !first.next() {
		return s.mapCorruptionToRecovery(first.err)
	}
	st.backdateCreation(first.h.MaxTimestamp)
	w := headerWalk{src: f, name: s.logName, pos: last.Position, limit: bytes, from: s.base}
	defer w.close()
	for w.next() {
		if w.h.Position == last.Position && st.indexCount > 0 && w.h.Next-1 != last.Offset {
			return needsRecovery(s.indexName, "last entry (%d, %d) where a batch ends at offset %d",
				last.Offset, last.Position, w.h.Next-1)
		}
		s.indexBatch(st, w.h, intervalBytes)
	}
	return s.mapCorruptionToRecovery(w.err)
}

// backdateCreation sets the segment's creation time to its first batch's timestamp, if that is
// valid and earlier than the file's time.
func (st *state) backdateCreation(firstTimestamp int64) {
	st.firstTimestamp = firstTimestamp
	if t := time.UnixMilli(firstTimestamp); firstTimestamp > 0 && t.Before(st.created) {
		st.created = t
	}
}

// mapCorruptionToRecovery turns corruption found by a walk into ErrNeedsRecovery.
func (s *Segment) mapCorruptionToRecovery(err error) error {
	if errors.As(err, new(*CorruptError)) {
		return needsRecovery(s.logName, "%v", err)
	}
	return err
}

// RecoverOptions configures Recover.
type RecoverOptions struct {
	// Rewrite writes the batches from DurableBelow on again. After a failed sync the
	// kernel treats pages as written that never reached the disk.
	Rewrite bool
	// BeforeSync runs before the .log file is synced, and its error prevents the
	// sync. It may be nil.
	BeforeSync func() error
	// Unsynced makes Recover skip syncing the batches and indexes, unless it had to truncate the file.
	Unsynced      bool
	IntervalBytes int
	// DurableBelow is the offset below which batches are known to have been synced. A bad
	// batch there is corruption, not a torn write: Recover changes nothing and returns the
	// *CorruptError. It does the same for an unreadable batch at any offset.
	DurableBelow cluster.Offset
	// OnBadBatch, if set, runs before a bad batch changes any file. Its error ends the recovery. torn is false if
	// the batch may be anything but a torn write.
	OnBadBatch func(torn bool) error
	// Damage is a result of SyncedDamage. The scan steps over each stretch, and calls VisitDamage in place of Visit.
	Damage      []Damage
	VisitDamage func(Damage)
	// NextBase, if positive, is the next segment's base offset. OnBadBatch also runs if a batch reaches past it.
	NextBase cluster.Offset
	// Visit is called for each valid batch in order. An aborted transaction that it returns is added to the transaction
	// index. If it returns an error, the batch is treated as corrupt.
	Visit func(b LocatedBatch) (*producerstate.AbortedTxn, error)
}

// RecoverResult is the result of Recover.
type RecoverResult struct {
	Next   cluster.Offset // one past the last good batch
	Synced bool           // the whole segment is durable
	// CutBytes is how many bytes were truncated from the file, and Cause is why.
	CutBytes int64
	Cause    error
}

// Recover scans a whole segment, truncates it at the first corrupt batch, rebuilds its indexes and syncs the result.
// The caller may append to the returned segment or seal it. Recover needs memory only for a bounded buffer and the
// indexes.
func Recover(w Location, base cluster.Offset, o RecoverOptions) (_ *Segment, r RecoverResult, err error) {
	s := newSegment(w, base)
	f, err := w.FS.Open(s.logName)
	if err != nil {
		return nil, r, err
	}
	defer func() {
		if err != nil {
			err = errors.Join(err, f.Close())
		}
	}()
	info, err := w.FS.Stat(s.logName)
	if err != nil {
		return nil, r, err
	}
	st := s.mu.state
	st.created, st.modified = info.Modified, info.Modified
	if r.Cause, err = s.scan(f, info.Bytes, &st, o); err != nil {
		return nil, r, err
	}
	r.Next, r.CutBytes = st.next, info.Bytes-st.bytes
	mayCut := o.mayCutAt(&st, r.Cause)
	if overlaps := o.NextBase > 0 && r.Next > o.NextBase; (r.Cause != nil || overlaps) && o.OnBadBatch != nil {
		// After a raised base offset, the scan only seems to have passed DurableBelow.
		if err := o.OnBadBatch(mayCut && !overlaps && !errors.Is(r.Cause, ErrUnordered)); err != nil {
			return nil, r, err
		}
	}
	if r.Cause != nil && !mayCut {
		return nil, r, r.Cause
	}
	if err := s.recordDamage(o.Damage); err != nil {
		return nil, r, err
	}
	if r.CutBytes > 0 {
		if err := f.Truncate(st.bytes); err != nil {
			return nil, r, err
		}
	}
	st.backdateCreation(st.firstTimestamp)
	r.Synced = !o.Unsynced || r.CutBytes > 0
	if err := s.rewriteIndexes(&st, r.Synced); err != nil {
		return nil, r, err
	}
	if o.Rewrite && st.next > o.DurableBelow {
		if err := rewriteAround(f, s.positionBelow(st.index, o.DurableBelow), st.bytes, o.Damage); err != nil {
			return nil, r, err
		}
	}
	if r.Synced && o.BeforeSync != nil {
		if err := o.BeforeSync(); err != nil {
			return nil, r, err
		}
	}
	if r.Synced {
		if err := f.SyncData(); err != nil {
			return nil, r, err
		}
	}
	st.handle = disk.NewHandle(f, nil)
	s.mu.state = st
	s.txnIndexVerified.Store(true)
	return s, r, nil
}

// mayCutAt reports whether the bad batch at which a scan has stopped can be a torn write.
func (o RecoverOptions) mayCutAt(st *state, cause error) bool {
	if n := len(o.Damage); n > 0 && st.bytes <= o.Damage[n-1].End { // the search has relied on that batch
		return false
	}
	return st.next >= o.DurableBelow && !isUnreadable(cause)
}

// positionBelow returns the position of the last indexed batch that ends below an
// offset, or 0.
func (s *Segment) positionBelow(index []byte, o cluster.Offset) int64 {
	for at := len(index) - OffsetEntryBytes; at >= 0; at -= OffsetEntryBytes {
		if e := decodeOffsetEntry(index[at:], s.base); e.Offset < o {
			return e.Position
		}
	}
	return 0
}

// rewriteAround is rewrite for the sound bytes only.
func rewriteAround(f disk.File, from, to int64, damage []Damage) error {
	for _, d := range damage {
		if err := rewrite(f, from, d.Start); err != nil {
			return err
		}
		from = max(from, d.End)
	}
	return rewrite(f, from, to)
}

// rewrite reads the bytes [from, to) of f and writes them back unchanged, so that the next sync writes them to disk.
func rewrite(f disk.File, from, to int64) error {
	chunk := make([]byte, min(batchChunkBytes, max(to-from, 0)))
	for at := from; at < to; at += batchChunkBytes {
		p := chunk[:min(batchChunkBytes, to-at)]
		if err := readFull(f, p, at); err != nil {
			return err
		}
		if _, err := f.WriteAt(p, at); err != nil {
			return err
		}
	}
	return nil
}

// scan indexes every valid batch of the file. cause is why it stopped before the end.
func (s *Segment) scan(f disk.File, size int64, st *state, o RecoverOptions) (cause, err error) {
	for _, d := range o.Damage {
		if cause, err = s.scanUpTo(f, d.Start, st, o); cause != nil || err != nil {
			return cause, err
		}
		o.VisitDamage(d)
		st.bytes, st.next = d.End, d.To
		st.last = lastBatch{position: d.Start}
		s.sinceEntryBytes = int64(o.IntervalBytes) + 1 // an index entry shows later searches where the damage ends
	}
	return s.scanUpTo(f, size, st, o)
}

// scanUpTo continues a scan up to a position.
func (s *Segment) scanUpTo(f disk.File, limit int64, st *state, o RecoverOptions) (cause, err error) {
	for b, err := range Batches(f, limit, st.bytes, st.next, s.logName) {
		if _, ok := errors.AsType[*CorruptError](err); ok {
			return err, nil
		}
		if err != nil {
			return nil, err
		}
		txn, err := o.Visit(b)
		if err != nil {
			return &CorruptError{s.logName, b.Position, err}, nil
		}
		s.indexBatch(st, headerOf(b.Batch, b.Position), o.IntervalBytes)
		if txn != nil {
			st.txns = append(st.txns, *txn)
			st.txnCount++
		}
	}
	return nil, nil
}

// rewriteIndexes writes the in-memory indexes to their files, and syncs them if
// sync is set.
func (s *Segment) rewriteIndexes(st *state, sync bool) error {
	s.addTimeEntry(st)
	s.indexesBehind.Store(!sync)
	if err := s.overwriteFile(s.indexName, st.index, sync); err != nil {
		return err
	}
	if err := s.overwriteFile(s.timeName, st.timeIndex, sync); err != nil {
		return err
	}
	s.indexWritten = len(st.index)
	s.timeWritten = len(st.timeIndex)
	s.txnWritten = len(st.txns) * TxnEntryBytes
	if len(st.txns) == 0 {
		return removeIfExists(s.location.FS, s.txnName)
	}
	return s.overwriteFile(s.txnName, encodeTxns(st.txns), sync)
}

// overwriteFile writes contents to the named file, even if the contents are already equal: after a failed sync they may
// exist only in the page cache.
func (s *Segment) overwriteFile(name string, contents []byte, sync bool) error {
	f, err := openOrCreate(s.location.FS, name)
	if err != nil {
		return err
	}
	same, err := fileEquals(f, contents)
	if (err == nil && !same) || errors.Is(err, syscall.EIO) { // the truncation frees an unreadable block
		err = f.Truncate(0)
	}
	if err == nil && len(contents) > 0 {
		_, err = f.WriteAt(contents, 0)
	}
	if err == nil && sync {
		err = f.SyncData()
	}
	return errors.Join(err, f.Close())
}

// fileEquals reports whether f contains exactly the bytes in want.
func fileEquals(f disk.File, want []byte) (bool, error) {
	size, err := f.Size()
	if err != nil || size != int64(len(want)) || size == 0 {
		return size == int64(len(want)), err
	}
	content := make([]byte, size)
	if err := readFull(f, content, 0); err != nil {
		return false, err
	}
	return bytes.Equal(content, want), nil
}

// TruncateFiles durably truncates a segment's files at position, where the first batch
// with offsets at or above next starts. The Segment is retired and must be reopened.
// Unreadable index entries are cut too; reopening detects whether the index needs a
// rebuild.
func (s *Segment) TruncateFiles(position int64, next cluster.Offset) error {
	if err := s.CheckFileUnchanged(); err != nil {
		return err
	}
	st := state{maxTimestamp: noTimestamp}
	index, err := s.OffsetIndex()
	for _, e := range index {
		if e.Position < position {
			st.index = AppendOffsetEntry(st.index, s.base, e)
		}
	}
	timeIndex, timeErr := s.TimeIndex()
	for _, e := range timeIndex {
		if e.Offset < next {
			st.timeIndex = AppendTimeEntry(st.timeIndex, s.base, e)
		}
	}
	txns, txnErr := s.Aborted()
	for _, t := range txns {
		if t.Last < next {
			st.txns = append(st.txns, t)
		}
	}
	for _, err := range []error{err, timeErr, txnErr} {
		var corrupt *CorruptError
		if err != nil && !errors.As(err, &corrupt) {
			return err
		}
	}
	s.Retire()
	if err := s.truncateLog(position); err != nil {
		return err
	}
	s.removeDamageMark()
	if position == 0 { // a new file, so that older handles never see the next batches
		if err := disk.WriteFileAtomic(s.location.FS, s.logName, nil); err != nil {
			return err
		}
	}
	return s.rewriteIndexes(&st, true)
}

func (s *Segment) truncateLog(position int64) error {
	f, err := s.location.FS.Open(s.logName)
	if err != nil {
		return err
	}
	err = f.Truncate(position)
	if err == nil {
		err = f.SyncData()
	}
	return errors.Join(err, f.Close())
}

// Retire marks this Segment value as obsolete, without removing its files. Lookups
// then return ErrRemoved, and existing handles stay readable.
func (s *Segment) Retire() {
	s.removed.Store(true)
	s.Close()
}

// Removed reports whether the segment was retired or removed.
func (s *Segment) Removed() bool { return s.removed.Load() }
