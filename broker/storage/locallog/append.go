package locallog

import (
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"slices"
	"time"

	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/retention"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// unsyncedSegmentsMax is the maximum number of unsynced sealed segments. At the limit, a roll flushes the log first.
const unsyncedSegmentsMax = 8

// AppendInfo describes an append.
type AppendInfo struct {
	// First and Last are the offsets of the first and last record.
	First, Last cluster.Offset
	// MaxTimestamp is the greatest batch timestamp, OffsetOfMax the last offset
	// of the batch that has it.
	MaxTimestamp int64
	OffsetOfMax  cluster.Offset
	// LeaderEpoch is the leader epoch of the last batch.
	LeaderEpoch cluster.LeaderEpoch
	// Batches is the number of batches appended.
	Batches int
	// Rolled is true if the append began a new segment. The sealed segment may then need a
	// Flush and an upload.
	Rolled bool
}

// Append writes whole v2 batches, whose offsets and leader epochs are already assigned, in one write. It rolls the
// segment first if needed, records new leader epochs and updates the producer state; the caller only validates against
// that state. Append does not retain batches. After ErrNoSpace or ErrBadAppend the log is unchanged.
func (l *Log) Append(batches []byte) (AppendInfo, error) {
	if err := l.checkUsable(); err != nil {
		return AppendInfo{}, err
	}
	info, err := l.validateAppend(batches)
	if err != nil {
		return info, err
	}
	l.writing.Lock()
	defer l.writing.Unlock()
	l.ensureOpenFileSlot()
	if err := l.checkUsable(); err != nil { // a background sync by Writers may have failed
		return info, err
	}
	settings := l.settings.Load()
	active, err := l.openSegmentFor(&info, len(batches), settings)
	if err == nil && l.mustSealDamage() { // opening the file checks its last batch
		active, err = l.openSegmentFor(&info, len(batches), settings)
	}
	if err != nil {
		return info, err
	}
	if err := active.Write(batches); err != nil {
		return info, l.undoFailedWrite(active, err)
	}
	l.runTestHook(StepAppend)
	now := l.now()
	active.PublishBatches(batches, settings.IndexIntervalBytes, now, l.recent.add(len(batches)))
	l.updateDerivedState(active, batches, now)
	l.advanceEndOffset(info.Last+1, now)
	return info, nil
}

// NoteLowestTimestamp records the lowest timestamp of the records that Append has just written, for a SealedView and
// for RuleOutTimes. The writer calls it if it knows that timestamp without decoding them.
func (l *Log) NoteLowestTimestamp(appendedBytes int, millis int64) {
	l.active().NoteLowestTimestamp(appendedBytes, millis)
}

// openSegmentFor returns the segment that takes an append, with its file open. It sets info.Rolled if that is a new one.
func (l *Log) openSegmentFor(info *AppendInfo, bytes int, settings *Settings) (*segment.Segment, error) {
	if l.mustSealDamage() || l.mustRoll(l.active(), *info, bytes, settings) {
		if err := l.rollFor(*info); err != nil {
			return nil, err
		}
		info.Rolled = true
	}
	active := l.active()
	if err := active.WriteIndexes(false); err != nil {
		return nil, l.classifyWriteError("write index", err)
	}
	if err := active.OpenFile(); err != nil {
		return nil, l.classifyWriteError("open segment", err)
	}
	return active, nil
}

// rollFor begins a segment for an append. If an offset gap is too wide for one segment, an empty segment covers it.
// That tells the gap from lost segments (see coversWideGap).
func (l *Log) rollFor(info AppendInfo) error {
	if _, err := l.Roll(); err != nil || info.Last-l.ActiveBase() <= math.MaxInt32 {
		return err
	}
	if err := l.roll(info.First); err != nil {
		return err
	}
	l.advanceEndOffset(info.First, l.now()) // as after a restart, even if the write fails
	return nil
}

// validateAppend walks over the batches and checks that they continue the log (L1).
func (l *Log) validateAppend(batches []byte) (AppendInfo, error) {
	next := l.EndOffset()
	info := AppendInfo{First: next, MaxTimestamp: recordbatch.NoTimestamp}
	if len(batches) == 0 {
		return info, fmt.Errorf("%w: nothing to append", ErrBadAppend)
	}
	for rest := batches; len(rest) > 0; {
		var b recordbatch.Batch
		var err error
		if b, rest, err = recordbatch.First(rest); err != nil {
			return info, fmt.Errorf("%w: %w", ErrBadAppend, err)
		}
		if b.BaseOffset() < next || b.NextOffset() <= b.BaseOffset() {
			return info, fmt.Errorf("%w: offsets %d to %d at end offset %d",
				ErrBadAppend, b.BaseOffset(), b.LastOffset(), next)
		}
		if e := b.PartitionLeaderEpoch(); e != cluster.NoLeaderEpoch && e < max(l.lastEpoch, info.LeaderEpoch) {
			return info, fmt.Errorf("%w: leader epoch %d after %d", ErrBadAppend, e, max(l.lastEpoch, info.LeaderEpoch))
		}
		if info.Batches == 0 {
			info.First = b.BaseOffset()
		}
		next = b.NextOffset()
		info.Batches++
		info.Last, info.LeaderEpoch = b.LastOffset(), b.PartitionLeaderEpoch()
		if ts := b.MaxTimestamp(); ts > info.MaxTimestamp {
			info.MaxTimestamp, info.OffsetOfMax = ts, b.LastOffset()
		}
	}
	if info.Last-info.First > math.MaxInt32 || len(batches) > math.MaxInt32 {
		return info, fmt.Errorf("%w: offsets %d to %d and %d bytes fit no segment",
			ErrBadAppend, info.First, info.Last, len(batches))
	}
	return info, nil
}

// mustRoll reports whether an append needs a new segment. As in Kafka, it does if the active segment would be too
// large, is too old by the new batches' timestamps, or has a full index.
func (l *Log) mustRoll(active *segment.Segment, info AppendInfo, bytes int, s *Settings) bool {
	if !active.Fits(bytes, info.Last) {
		return true
	}
	now := active.Info()
	if now.Bytes == 0 {
		return false
	}
	if now.Bytes+int64(bytes) > s.SegmentBytes || active.IndexFull(s.IndexBytes) {
		return true
	}
	// By timestamps in seconds, a segment would stay active, and so outlast retention, a thousand times too long.
	age := l.now().Sub(now.Created)
	if retention.TellsAge(now.FirstTimestamp) && retention.TellsAge(info.MaxTimestamp) {
		age = millis(info.MaxTimestamp - now.FirstTimestamp)
	}
	return s.SegmentAge > 0 && age > s.SegmentAge-l.jitter
}

// millis converts milliseconds to a duration, clamping on overflow.
func millis(ms int64) time.Duration {
	return time.Duration(min(max(ms, math.MinInt64/int64(time.Millisecond)),
		math.MaxInt64/int64(time.Millisecond))) * time.Millisecond
}

// classifyWriteError classifies a failed write that left the log unchanged. Lack of space or
// descriptors is retriable. Any other error takes the log offline.
func (l *Log) classifyWriteError(operation string, err error) error {
	switch {
	case isNoSpace(err):
		return fmt.Errorf("%w: %s: %w", ErrNoSpace, operation, err)
	case disk.IsOutOfDescriptors(err):
		return fmt.Errorf("%w: %s: %w", ErrNoDescriptor, operation, err)
	}
	return l.fail(operation, err)
}

// undoFailedWrite truncates a partial write. The log stays online if that succeeds
// and the cause is retriable. Otherwise the file's contents are unknown, and the
// log goes offline.
func (l *Log) undoFailedWrite(active *segment.Segment, err error) error {
	if cut := active.UndoFailedWrite(); cut != nil {
		return l.fail("append", errors.Join(err, cut))
	}
	return l.classifyWriteError("append", err)
}

// updateDerivedState updates the state derived from the batches: epochs, producers,
// transactions.
func (l *Log) updateDerivedState(active *segment.Segment, batches []byte, now time.Time) {
	for rest := batches; len(rest) > 0; {
		var b recordbatch.Batch
		b, rest, _ = recordbatch.First(rest)
		if e := b.PartitionLeaderEpoch(); e > l.lastEpoch {
			l.assignEpochAt(e, b.BaseOffset())
		}
		if b.IsTransactional() {
			l.sawTxns.Store(true)
		}
		ended, ok, err := l.producers.Update(b, now)
		if err != nil {
			l.logger().Warn("control batch is not understood", "offset", b.BaseOffset(), "error", err)
		}
		if ok && ended.Aborted {
			active.AddAborted(ended.AbortedTxn())
		}
	}
}

// advanceEndOffset advances the end offset, which makes the batches visible to readers.
func (l *Log) advanceEndOffset(end cluster.Offset, now time.Time) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.mu.unflushedSince.IsZero() || l.FlushedOffset() >= l.EndOffset() { // a truncation leaves the time behind
		l.mu.unflushedSince = now
	}
	l.end.Store(int64(end))
}

// Roll seals the active segment and begins the next, unless the active one is
// empty. The next Flush syncs the sealed segment.
func (l *Log) Roll() (bool, error) {
	if err := l.checkUsable(); err != nil {
		return false, err
	}
	if l.active().Bytes() == 0 {
		return false, nil
	}
	return true, l.roll(l.EndOffset())
}

// RollIfDue starts a new segment if the active one has been open for SegmentAge of wall-clock time, even if the log is
// idle. It also does so if the active one has damage.
func (l *Log) RollIfDue(now time.Time) (bool, error) {
	if err := l.checkUsable(); err != nil {
		return false, err
	}
	if l.mustSealDamage() {
		return l.Roll()
	}
	s := l.settings.Load()
	created, written := l.active().Created()
	if !written || s.SegmentAge <= 0 || now.Sub(created) <= s.SegmentAge-l.jitter {
		return false, nil
	}
	return l.Roll()
}

// roll begins a new segment at base. It leaves the sync of the new files' names to whatever relies on them (L13).
func (l *Log) roll(base cluster.Offset) error {
	old := l.active()
	if err := l.flushIfManyUnsynced(); err != nil {
		return err
	}
	if err := old.CheckFileUnchanged(); err != nil {
		return l.classifyWriteError("roll: check segment", err)
	}
	if err := old.FinishIndexes(); err != nil {
		return l.classifyWriteError("roll: write indexes", err)
	}
	fresh, err := segment.Create(l.location, base, l.now())
	if err != nil {
		return l.classifyWriteError("roll: create segment", err)
	}
	fresh.CloseFile() // an idle log also rolls, and must not keep the file open
	l.runTestHook(StepRoll)
	if err := old.Seal(base); err != nil {
		return l.fail("roll: seal", err)
	}
	old.SetDecidedBelow(firstOpenTxnOffset(l.producers, base))
	snapshot := l.producers.Snapshot()
	l.mu.Lock()
	l.mu.unsynced = append(l.mu.unsynced, unsyncedSegment{old, snapshot})
	l.mu.rolls++
	l.publishSegments(append(slices.Clip(l.segments.Load().list), fresh))
	l.mu.Unlock()
	l.pickRollJitter()
	return nil
}

func (l *Log) pickRollJitter() {
	l.jitter = 0
	if j := l.settings.Load().SegmentJitter; j > 0 {
		l.jitter = rand.N(j)
	}
}
