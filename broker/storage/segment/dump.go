package segment

import (
	"errors"
	"fmt"
	"os"
	"path"
	"strings"
	"time"

	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/textfile"
)

// ErrUnknownFile: the name is not one of a file of a log directory.
var ErrUnknownFile = errors.New("not a file of a log directory: want a base offset of 20 digits and " +
	strings.Join([]string{LogSuffix, IndexSuffix, TimeIndexSuffix, TxnIndexSuffix, SnapshotSuffix}, ", ") + ", or " +
	LeaderEpochCheckpointName)

// DumpItem is one batch, record or entry of a dumped file. At most one pointer is set.
type DumpItem struct {
	// Position is the item's byte position in the file; a record has its batch's position.
	Position int64
	Batch    recordbatch.Batch
	// Record is a record of Batch. A deep Dump emits it after the batch itself. It is
	// valid until the callback returns.
	Record   *recordbatch.Record
	Offset   *OffsetEntry
	Time     *TimeEntry
	Txn      *producerstate.AbortedTxn
	Producer *producerstate.Entry
	Epoch    *leaderepoch.Entry
}

// Dump reads one file of a log directory, ours or Kafka's, and calls emit with each
// item in order. If deep is set, it also decodes the records of a .log file, and
// checks an index against its .log file, if present. It stops at the first
// *CorruptError or error from emit.
func Dump(fs disk.FS, name string, deep bool, emit func(DumpItem) error) error {
	bare := strings.TrimSuffix(path.Base(name), DeletedSuffix)
	if bare == LeaderEpochCheckpointName {
		return dumpEpochs(fs, name, emit)
	}
	base, suffix, ok := ParseName(bare)
	if !ok {
		return fmt.Errorf("%s: %w", name, ErrUnknownFile)
	}
	if suffix == LogSuffix {
		return dumpLog(fs, name, base, deep, emit)
	}
	data, err := disk.ReadFile(fs, name)
	if err != nil {
		return err
	}
	switch suffix {
	case IndexSuffix:
		return dumpOffsets(fs, name, data, base, deep, emit)
	case TimeIndexSuffix:
		return dumpTimes(fs, name, data, base, deep, emit)
	case TxnIndexSuffix:
		txns, err := ParseTxnIndex(data, name)
		for i := range txns {
			if err := emit(DumpItem{Position: int64(i) * TxnEntryBytes, Txn: &txns[i]}); err != nil {
				return err
			}
		}
		return err
	}
	return dumpSnapshot(name, data, emit)
}

func dumpLog(fs disk.FS, name string, base cluster.Offset, deep bool, emit func(DumpItem) error) error {
	f, err := fs.OpenReadOnly(name)
	if err != nil {
		return err
	}
	size, err := f.Size()
	var d recordbatch.Decoder
	if err == nil {
		for b, batchErr := range Batches(f, size, 0, base, name) {
			if err = batchErr; err == nil {
				err = emit(DumpItem{Position: b.Position, Batch: b.Batch})
			}
			if err == nil && deep {
				err = dumpRecords(name, b, &d, emit)
			}
			if err != nil {
				break
			}
		}
	}
	return errors.Join(err, f.Close())
}

func dumpRecords(name string, b LocatedBatch, d *recordbatch.Decoder, emit func(DumpItem) error) error {
	for r, err := range d.Records(b.Batch) {
		if err != nil {
			return &CorruptError{name, b.Position, err}
		}
		if err := emit(DumpItem{Position: b.Position, Batch: b.Batch, Record: &r}); err != nil {
			return err
		}
	}
	return nil
}

func dumpOffsets(
	fs disk.FS, name string, data []byte, base cluster.Offset, deep bool, emit func(DumpItem) error,
) error {
	entries, parseErr := ParseOffsetIndex(data, base, name)
	err := withLogView(fs, name, base, deep, func(v *view) error {
		for i := range entries {
			pos := int64(i) * OffsetEntryBytes
			if v != nil {
				if err := v.checkOffsetIndexEntry(entries[i]); err != nil {
					return indexEntryError(name, pos, err)
				}
			}
			if err := emit(DumpItem{Position: pos, Offset: &entries[i]}); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, parseErr)
}

func dumpTimes(fs disk.FS, name string, data []byte, base cluster.Offset, deep bool, emit func(DumpItem) error) error {
	entries, parseErr := ParseTimeIndex(data, base, name)
	err := withLogView(fs, name, base, deep, func(v *view) error {
		for i := range entries {
			pos := int64(i) * TimeEntryBytes
			if v != nil {
				if err := v.checkTimeIndexEntry(entries[i]); err != nil {
					return indexEntryError(name, pos, err)
				}
			}
			if err := emit(DumpItem{Position: pos, Time: &entries[i]}); err != nil {
				return err
			}
		}
		return nil
	})
	return errors.Join(err, parseErr)
}

// withLogView calls fn with a view of the .log file that belongs to an index; the view
// ignores the index. fn gets nil if the file is missing or deep is false.
func withLogView(fs disk.FS, name string, base cluster.Offset, deep bool, fn func(v *view) error) error {
	if !deep {
		return fn(nil)
	}
	s := newSegment(Location{FS: fs, Dir: path.Dir(name)}, base)
	f, err := fs.OpenReadOnly(s.logName)
	if errors.Is(err, os.ErrNotExist) {
		return fn(nil)
	}
	if err != nil {
		return err
	}
	size, err := f.Size()
	if err == nil {
		err = fn(&view{s: s, state: state{bytes: size}, log: f})
	}
	return errors.Join(err, f.Close())
}

// indexEntryError reports an index entry that contradicts the log as corruption. I/O errors are not blamed on the
// index.
func indexEntryError(name string, position int64, err error) error {
	if errors.As(err, new(*CorruptError)) || errors.Is(err, ErrIndexPastLogEnd) ||
		errors.Is(err, errOffsetIndexMismatch) {
		return &CorruptError{name, position, err}
	}
	return err
}

// checkOffsetIndexEntry compares an offset index entry with the batch at its position (S1).
func (v *view) checkOffsetIndexEntry(e OffsetEntry) error {
	if e.Position >= v.bytes {
		return fmt.Errorf("position %d of %d bytes: %w", e.Position, v.bytes, ErrIndexPastLogEnd)
	}
	w := v.walkHeaders(e.Position)
	defer w.close()
	if !w.next() {
		return w.err
	}
	if w.h.Next-1 != e.Offset {
		return fmt.Errorf("offset %d, the batch at position %d ends at %d: %w",
			e.Offset, e.Position, w.h.Next-1, errOffsetIndexMismatch)
	}
	return nil
}

// checkTimeIndexEntry compares a time index entry with the batches up to its offset (S2).
func (v *view) checkTimeIndexEntry(e TimeEntry) error {
	w := v.walkHeaders(0)
	defer w.close()
	greatest := noTimestamp
	for w.next() {
		greatest = max(greatest, w.h.MaxTimestamp)
		if w.h.Next > e.Offset {
			break
		}
	}
	if w.err != nil {
		return w.err
	}
	if greatest != e.Timestamp {
		return fmt.Errorf("timestamp %d, the greatest up to offset %d is %d: %w",
			e.Timestamp, e.Offset, greatest, errOffsetIndexMismatch)
	}
	return nil
}

func dumpSnapshot(name string, data []byte, emit func(DumpItem) error) error {
	m := producerstate.New(producerstate.Config{ProducersMax: len(data) + 1})
	if err := m.Load(data, time.Time{}); err != nil {
		if where, ok := errors.AsType[*producerstate.SnapshotError](err); ok {
			return &CorruptError{name, int64(where.Position), err}
		}
		return &CorruptError{name, 0, err}
	}
	for _, e := range m.Entries() {
		if err := emit(DumpItem{Producer: &e}); err != nil {
			return err
		}
	}
	return nil
}

func dumpEpochs(fs disk.FS, name string, emit func(DumpItem) error) error {
	data, err := disk.ReadFile(fs, name)
	if err != nil {
		return err
	}
	list, err := leaderepoch.Parse(data)
	if err != nil {
		return &CorruptError{name, lineStart(data, err), err}
	}
	for _, e := range list.Entries() {
		if err := emit(DumpItem{Epoch: &e}); err != nil {
			return err
		}
	}
	return nil
}

// lineStart is the position of the line that a checkpoint's error names.
func lineStart(data []byte, err error) int64 {
	var where *leaderepoch.ParseError
	if !errors.As(err, &where) {
		return 0
	}
	pos := 0
	for line := 1; line < where.Line && pos < len(data); pos++ {
		if data[pos] == '\n' {
			line++
		}
	}
	return int64(pos)
}

// DumpField is one named value of a DumpItem.
type DumpField struct {
	Name  string
	Value any
}

// Fields describes the item under Kafka's names, in the order in which its
// dump-log tool prints them.
func (i DumpItem) Fields() []DumpField {
	switch {
	case i.Record != nil:
		return recordFields(i.Record)
	case i.Batch != nil:
		return batchFields(i.Batch, i.Position)
	case i.Offset != nil:
		return []DumpField{{"offset", i.Offset.Offset}, {"position", i.Offset.Position}}
	case i.Time != nil:
		return []DumpField{{"timestamp", i.Time.Timestamp}, {"offset", i.Time.Offset}}
	case i.Txn != nil:
		return []DumpField{
			{"producerId", i.Txn.ProducerID},
			{"firstOffset", i.Txn.First},
			{"lastOffset", i.Txn.Last},
			{"lastStableOffset", i.Txn.LastStableOffset},
		}
	case i.Producer != nil:
		p := i.Producer
		return []DumpField{
			{"producerId", p.ProducerID},
			{"producerEpoch", p.ProducerEpoch},
			{"coordinatorEpoch", p.CoordinatorEpoch},
			{"currentTxnFirstOffset", p.CurrentTxnFirst},
			{"lastTimestamp", p.LastTimestamp},
			{"lastSequence", p.LastSequence},
			{"lastOffset", p.LastOffset},
		}
	case i.Epoch != nil:
		return []DumpField{{"leaderEpoch", i.Epoch.Epoch}, {"startOffset", i.Epoch.Start}}
	}
	return nil
}

func batchFields(b recordbatch.Batch, position int64) []DumpField {
	timestamp := "CreateTime"
	if b.LogAppendTime() {
		timestamp = "LogAppendTime"
	}
	fields := []DumpField{
		{"baseOffset", b.BaseOffset()},
		{"lastOffset", b.LastOffset()},
		{"count", b.RecordCount()},
		{"baseSequence", b.BaseSequence()},
		{"lastSequence", b.LastSequence()},
		{"producerId", b.ProducerID()},
		{"producerEpoch", b.ProducerEpoch()},
		{"partitionLeaderEpoch", b.PartitionLeaderEpoch()},
		{"isTransactional", b.IsTransactional()},
		{"isControl", b.IsControl()},
	}
	if b.HasDeleteHorizon() { // only compaction sets a delete horizon
		fields = append(fields, DumpField{"deleteHorizonMs", b.FirstTimestamp()})
	}
	return append(fields,
		DumpField{"position", position},
		DumpField{timestamp, b.MaxTimestamp()},
		DumpField{"size", b.Bytes()},
		DumpField{"magic", b.Magic()},
		DumpField{"compresscodec", b.Compression().String()},
		DumpField{"crc", b.CRC()},
	)
}

func recordFields(r *recordbatch.Record) []DumpField {
	out := []DumpField{
		{"offset", r.Offset}, {"timestamp", r.Timestamp}, {"keySize", sizeOf(r.Key)}, {"valueSize", sizeOf(r.Value)},
	}
	if r.Key != nil {
		out = append(out, DumpField{"key", string(r.Key)})
	}
	if r.Value != nil {
		out = append(out, DumpField{"payload", string(r.Value)})
	}
	for _, h := range r.Headers {
		out = append(out, DumpField{"header." + h.Key, string(h.Value)})
	}
	return out
}

func sizeOf(p []byte) int {
	if p == nil {
		return -1
	}
	return len(p)
}

// String is the item on one line.
func (i DumpItem) String() string {
	var b strings.Builder
	if i.Record != nil {
		b.WriteString("| ")
	}
	for k, f := range i.Fields() {
		if k > 0 {
			b.WriteByte(' ')
		}
		switch f.Name {
		case "key", "payload":
			fmt.Fprintf(&b, "%s: %q", f.Name, f.Value)
		default:
			fmt.Fprintf(&b, "%s: %s", textfile.QuoteUnprintable(f.Name), textfile.QuoteUnprintable(fmt.Sprint(f.Value)))
		}
	}
	return b.String()
}
