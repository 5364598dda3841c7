package coordruntime

import (
	"encoding/binary"
	"errors"
	"fmt"
	"sync/atomic"

	"strandline/broker/partition"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/store"
)

// viewFormat is the version of a view's value format. A view of another version
// is rebuilt.
const viewFormat = 2

// position is the point up to which a view has applied its log.
type position struct {
	next  cluster.Offset      // the first offset not applied yet
	epoch cluster.LeaderEpoch // leader epoch of the last applied record, or NoLeaderEpoch
	// begun is the value of LogState.CompactedTombstonesBelow when the view was created. Tombstones removed before then
	// do not matter, because the view never held the records that they deleted.
	begun cluster.Offset
}

// logRemovals holds values that change when a log is truncated, trimmed or loses tombstones, which may invalidate its
// view.
type logRemovals struct {
	cuts              int64
	start, tombstones cluster.Offset
}

func logRemovalsOf(st partition.LogState) logRemovals {
	return logRemovals{st.Cuts, st.LogStartOffset, st.CompactedTombstonesBelow}
}

// view is the write side of one partition's view. One goroutine uses it at a time
// (C3).
type view struct {
	views  *Views
	db     *store.DB
	tp     cluster.TopicPartition
	schema Schema

	position
	hasPosition bool // false until the view has been initialised
	// rebuiltFor is set once the view has been rebuilt since it was opened. A second mismatch
	// with the same logRemovals is an error (errRebuiltViewMismatch).
	rebuiltFor *logRemovals
	pending    pendingTxns

	decoder     recordbatch.Decoder
	buf         []byte // reused buffer for log reads
	viewKey     []byte // viewKey, key and value are reused buffers
	key         []byte
	value       []byte
	positionKey []byte
	applied     *atomic.Int64

	// State of the current write to the view: the key set that changed last, whether it was marked non-empty or maybe
	// empty, and the key sets that deletions may have emptied.
	lastSet    []byte
	lastMark   string
	maybeEmpty map[string]bool
}

// openView loads a view's in-memory state from the database.
func openView(views *Views, tp cluster.TopicPartition, schema Schema, appliedOffset *atomic.Int64) (*view, error) {
	db, err := views.currentDB()
	if err != nil {
		return nil, err
	}
	v := &view{
		views:       views,
		db:          db,
		tp:          tp,
		schema:      schema,
		maybeEmpty:  map[string]bool{},
		applied:     appliedOffset,
		positionKey: store.ViewPositionKey(tp),
	}
	value, ok, err := db.Get(v.positionKey)
	if err != nil {
		return nil, v.wrapDBError(err)
	}
	if ok {
		v.position, v.hasPosition = parsePosition(value)
	}
	if err := v.loadPending(); err != nil {
		return nil, err
	}
	v.publishPosition()
	return v, nil
}

// wrapDBError adds context to a database error, and schedules the database's replacement if it is damaged.
func (v *view) wrapDBError(err error) error {
	if err == nil {
		return nil
	}
	v.views.reportIfDamaged(v.db, err)
	return fmt.Errorf("view of %s: %w", v.tp, err)
}

// publishPosition makes the view's position visible to other goroutines.
func (v *view) publishPosition() {
	if v.hasPosition {
		v.applied.Store(int64(v.next))
	}
}

// mismatchReason returns why the view does not match the log (C1), or "" if it does.
func (v *view) mismatchReason(st partition.LogState, p Partition) string {
	switch {
	case !v.hasPosition:
		return "there is none"
	case v.next > st.LogEndOffset:
		return fmt.Sprintf("the log ends at %d, before it", st.LogEndOffset)
	case v.next < st.LogStartOffset:
		return fmt.Sprintf("the log starts at %d, after it", st.LogStartOffset)
	case v.missedTombstones(st):
		return fmt.Sprintf("compaction may have removed deletions below %d", st.CompactedTombstonesBelow)
	}
	// EpochAt returns NoLeaderEpoch if there is no such record, which matches only a freshly reset view.
	if epoch, _ := p.EpochAt(v.next - 1); epoch != v.epoch {
		return fmt.Sprintf("the log has leader epoch %d there", epoch)
	}
	return ""
}

// missedTombstones reports whether compaction may have removed tombstones that the view has not applied.
func (v *view) missedTombstones(st partition.LogState) bool {
	return st.CompactedTombstonesBelow > max(v.next, v.begun)
}

// resetToLogStart empties the view: it begins again where the log begins.
func (v *view) resetToLogStart(st partition.LogState) error {
	b := v.db.NewBatch()
	for _, r := range store.ViewRanges(v.tp) {
		b.DeleteRange(r)
	}
	begin := position{next: st.LogStartOffset, epoch: cluster.NoLeaderEpoch, begun: st.CompactedTombstonesBelow}
	b.Set(v.positionKey, begin.append(nil))
	v.pending.reset()
	if err := v.commit(b.WriteBatch); err != nil {
		return err
	}
	v.position, v.hasPosition = begin, true
	v.publishPosition()
	return nil
}

// advance applies about maxBytes of batches below the high watermark. It returns false if there were none.
func (v *view) advance(p Partition, maxBytes int) (bool, error) {
	var err error
	if cap(v.buf) > 2*maxBytes {
		v.buf = nil
	}
	if v.buf, err = p.ReadDecided(v.buf[:0], v.next, maxBytes); err != nil {
		return false, err
	}
	if len(v.buf) == 0 {
		return false, nil
	}
	if err := v.apply(v.buf); err != nil {
		return false, fmt.Errorf("applying %s from %d: %w", v.tp, v.next, err)
	}
	return true, nil
}

// apply applies whole record batches to the view and advances its position (C1, C2). After an error the stored view is
// still consistent with its stored position, but must be reopened.
func (v *view) apply(batches []byte) error {
	if v.needsReadableWriteBatch(batches) {
		b := v.db.NewBatch()
		defer func() { _ = b.Close() }()
		return v.applyTo(b.WriteBatch, b, batches)
	}
	b := v.db.NewWriteBatch()
	defer func() { _ = b.Close() }()
	return v.applyTo(b, nil, batches)
}

// needsReadableWriteBatch reports whether applying the batches needs a Pebble batch that can be read before it is
// committed, as transaction markers do.
func (v *view) needsReadableWriteBatch(batches []byte) bool {
	for rest := batches; len(rest) > 0; {
		batch, more, err := recordbatch.First(rest)
		if err != nil || batch.IsControl() {
			return true
		}
		rest = more
	}
	return false
}

// applyTo applies record batches by writing to b. readableBatch, if not nil, can read the uncommitted writes in b.
func (v *view) applyTo(b *store.WriteBatch, readableBatch *store.Batch, batches []byte) error {
	at, changed := v.position, false
	for rest := batches; len(rest) > 0; {
		batch, more, err := recordbatch.First(rest)
		if err == nil {
			err = batch.Verify()
		}
		if err != nil {
			return fmt.Errorf("batch at offset %d: %w", at.next, err)
		}
		rest = more
		if batch.NextOffset() <= at.next {
			continue
		}
		if batch.IsControl() {
			if err := v.applyMarker(readableBatch, batch); err != nil {
				return err
			}
		} else if err := v.putBatchRecords(b, batch, at.next); err != nil {
			return err
		}
		at.next = batch.NextOffset()
		at.epoch = batch.PartitionLeaderEpoch()
		changed = true
	}
	if !changed {
		return nil
	}
	return v.commitWithPosition(b, at)
}

// commitWithPosition commits b and the view's new log position atomically.
func (v *view) commitWithPosition(b *store.WriteBatch, at position) error {
	v.value = at.append(v.value[:0])
	b.Set(v.positionKey, v.value)
	if err := v.commit(b); err != nil {
		return err
	}
	v.position = at
	v.publishPosition()
	return v.dropEmptyKeySetMarks()
}

// putBatchRecords writes a batch's records from an offset on to the view. Transactional records are
// stored as pending.
func (v *view) putBatchRecords(b *store.WriteBatch, batch recordbatch.Batch, from cluster.Offset) error {
	open := batch.IsTransactional()
	for r, err := range v.decoder.Records(batch) {
		if err != nil {
			return err
		}
		if r.Offset < from {
			continue
		}
		if v.viewKey, err = v.schema.AppendViewKey(v.viewKey[:0], r.Key); err != nil {
			return fmt.Errorf("record at %d: %w", r.Offset, err)
		}
		if !open {
			v.setLatestRecord(b, v.viewKey, r)
		} else if err := v.addPending(b, batch.ProducerID(), v.viewKey, r); err != nil {
			return err
		}
	}
	return nil
}

// setLatestRecord makes a record the latest under its view key.
func (v *view) setLatestRecord(b *store.WriteBatch, viewKey []byte, r recordbatch.Record) {
	if n := v.schema.SetBytes(viewKey); n > 0 {
		v.markKeySetFilled(b, viewKey[:n], r.Value != nil)
	}
	v.key = store.AppendViewEntryKey(v.key[:0], v.tp, viewKey)
	if r.Value == nil {
		b.Delete(v.key)
		v.dropPendingBeforeTombstone(b, viewKey, r.Offset)
		return
	}
	v.value = appendRecord(v.value[:0], nil, r)
	b.Set(v.key, v.value)
}

func (p position) append(dst []byte) []byte {
	dst = append(dst, viewFormat)
	dst = binary.BigEndian.AppendUint64(dst, uint64(p.next))
	dst = binary.BigEndian.AppendUint32(dst, uint32(p.epoch))
	return binary.BigEndian.AppendUint64(dst, uint64(p.begun))
}

// parsePosition returns false for a position of another format.
func parsePosition(value []byte) (position, bool) {
	if len(value) != 21 || value[0] != viewFormat {
		return position{}, false
	}
	return position{
		next:  cluster.Offset(binary.BigEndian.Uint64(value[1:])),
		epoch: cluster.LeaderEpoch(int32(binary.BigEndian.Uint32(value[9:]))),
		begun: cluster.Offset(binary.BigEndian.Uint64(value[13:])),
	}, true
}

// errMalformedViewEntry marks a malformed view entry.
var errMalformedViewEntry = errors.New("malformed entry")

// appendRecord encodes a record as: offset, timestamp, view key (only in an open transaction), key, value. Both keys
// have a length prefix. A tombstone has no value, and is flagged by one bit in the key's length.
func appendRecord(dst, viewKey []byte, r recordbatch.Record) []byte {
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Offset))
	dst = binary.BigEndian.AppendUint64(dst, uint64(r.Timestamp))
	if viewKey != nil {
		dst = binary.AppendUvarint(dst, uint64(len(viewKey)))
		dst = append(dst, viewKey...)
	}
	head := uint64(len(r.Key)) << 1
	if r.Value == nil {
		head |= 1
	}
	dst = binary.AppendUvarint(dst, head)
	dst = append(dst, r.Key...)
	return append(dst, r.Value...)
}

// parseRecord decodes the output of appendRecord. The entry's slices alias value.
func parseRecord(value []byte, hasViewKey bool) (Entry, error) {
	var e Entry
	if len(value) < 17 {
		return e, errMalformedViewEntry
	}
	e.Offset = cluster.Offset(binary.BigEndian.Uint64(value))
	e.Timestamp = int64(binary.BigEndian.Uint64(value[8:]))
	rest := value[16:]
	if hasViewKey {
		n, used := binary.Uvarint(rest)
		if used <= 0 || n > uint64(len(rest)-used) {
			return e, errMalformedViewEntry
		}
		e.ViewKey, rest = rest[used:used+int(n):used+int(n)], rest[used+int(n):]
	}
	head, used := binary.Uvarint(rest)
	if used <= 0 || head>>1 > uint64(len(rest)-used) {
		return e, errMalformedViewEntry
	}
	end := used + int(head>>1)
	e.Key = rest[used:end:end]
	if head&1 == 0 {
		e.Value = rest[end:]
	}
	return e, nil
}

func parsePendingRecord(e store.Entry) (PendingRecord, error) {
	producer, offset, ok := store.ParseViewOpenTxnRecordKey(e.Key)
	if !ok {
		return PendingRecord{}, corruptEntryError(e.Key, errMalformedViewEntry)
	}
	// Copy the value, because the entry outlives this iteration of the scan.
	entry, err := parseRecord(append([]byte(nil), e.Value...), true)
	if err != nil || entry.Offset != offset {
		return PendingRecord{}, corruptEntryError(e.Key, errMalformedViewEntry)
	}
	return PendingRecord{ProducerID: producer, Entry: entry}, nil
}
