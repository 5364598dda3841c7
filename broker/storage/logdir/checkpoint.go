package logdir

import (
	"bufio"
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"

	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// Key identifies a replica by topic name and partition, like its folder name.
type Key struct {
	Topic     string
	Partition int32
}

func (k Key) String() string { return fmt.Sprintf("%s-%d", k.Topic, k.Partition) }

// encodeOffsets encodes Kafka's checkpoint format: a version line, an entry count, and one line per partition.
func encodeOffsets(offsets map[Key]cluster.Offset) []byte {
	keys := slices.AppendSeq(make([]Key, 0, len(offsets)), maps.Keys(offsets))
	slices.SortFunc(keys, func(a, b Key) int {
		return cmp.Or(strings.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition))
	})
	b := fmt.Appendf(make([]byte, 0, 32*len(keys)), "0\n%d\n", len(keys))
	for _, k := range keys { // avoids fmt, which would allocate for each line
		b = strconv.AppendInt(append(append(b, k.Topic...), ' '), int64(k.Partition), 10)
		b = append(strconv.AppendInt(append(b, ' '), int64(offsets[k]), 10), '\n')
	}
	return b
}

// errBadCheckpoint is matched by errors about a checkpoint's text.
var errBadCheckpoint = errors.New("malformed checkpoint")

var errMissingCheckpoint = errors.New("checkpoint is missing")

func parseOffsets(data []byte) (map[Key]cluster.Offset, error) {
	lines := bufio.NewScanner(bytes.NewReader(data))
	number := 0
	bad := func() error { return fmt.Errorf("%w: line %d", errBadCheckpoint, number) }
	line := func() string {
		number++
		if !lines.Scan() {
			return ""
		}
		return strings.TrimSpace(lines.Text())
	}
	if line() != "0" {
		return nil, bad()
	}
	count, err := strconv.Atoi(line())
	if err != nil || count < 0 {
		return nil, bad()
	}
	offsets := map[Key]cluster.Offset{}
	for range count {
		fields := strings.Fields(line())
		if len(fields) != 3 {
			return nil, bad()
		}
		partition, err1 := strconv.ParseInt(fields[1], 10, 32)
		offset, err2 := strconv.ParseInt(fields[2], 10, 64)
		if err1 != nil || err2 != nil || offset < 0 || partition < 0 {
			return nil, bad()
		}
		offsets[Key{fields[0], int32(partition)}] = cluster.Offset(offset)
	}
	// Reject a truncated file, whose last offset may lack digits, and a file with more entries than its count.
	if !bytes.HasSuffix(data, []byte("\n")) || line() != "" {
		return nil, bad()
	}
	return offsets, lines.Err()
}

// Checkpoint is a checkpoint file and its contents. Only a truncation lowers an offset.
type Checkpoint struct {
	fs   disk.FS
	name string
	// encodeCopy encodes the checkpoint's checksummed copy (see CopySuffix). It is nil if no copy is kept.
	encodeCopy func(map[Key]cluster.Offset) []byte

	mu      sync.Mutex
	offsets map[Key]cluster.Offset
	absent  bool   // load found no file
	changes uint64 // counts the changes to offsets
	dropped uint64 // value of changes when an entry was last removed or lowered

	writing disk.Mutex    // held over the write, taken before mu
	written atomic.Uint64 // value of changes at the last write; stored under writing
}

// load reads the checkpoint file. A missing or malformed file is treated as empty.
func (f *Checkpoint) load(fs disk.FS, name string) (malformed error, err error) {
	f.fs = fs
	f.name = name
	f.offsets = map[Key]cluster.Offset{}
	data, err := disk.ReadFile(fs, name)
	if errors.Is(err, os.ErrNotExist) {
		f.absent = true
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	offsets, err := parseOffsets(data)
	if err != nil {
		return err, nil
	}
	f.offsets = offsets
	return nil, nil
}

// Get returns the offset of a replica.
func (f *Checkpoint) Get(k Key) (cluster.Offset, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	o, ok := f.offsets[k]
	return o, ok
}

// All returns a copy of the offsets.
func (f *Checkpoint) All() map[Key]cluster.Offset {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.offsets)
}

// Raise raises a replica's entry to the offset that read returns, and returns the change number to pass to Write. If read says
// that the replica is no longer hosted, Raise records nothing and returns false, because a later partition of the same name
// would inherit the entry. (A deleted replica stops being hosted before Drop or Keep is called.) read runs under the lock, so
// an offset from before a truncation cannot undo Lower.
func (f *Checkpoint) Raise(k Key, read func() (o cluster.Offset, hosted bool)) (change uint64, ok bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	o, hosted := read()
	if !hosted {
		return 0, false
	}
	if old, ok := f.offsets[k]; !ok || o > old {
		f.offsets[k] = o
		f.changes++
	}
	return f.changes, true
}

// Lower caps a replica's offset. Dir.PersistCheckpointRemovals makes that durable.
func (f *Checkpoint) Lower(k Key, o cluster.Offset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.offsets[k] > o {
		f.offsets[k] = o
		f.changes++
		f.dropped = f.changes
	}
}

// Set adds an offset of a replica that is not hosted yet.
func (f *Checkpoint) Set(k Key, o cluster.Offset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.offsets[k] = o
	f.changes++
}

// Drop removes a replica's entry. Dir.PersistCheckpointRemovals makes that durable.
func (f *Checkpoint) Drop(k Key) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.dropLocked(k)
}

func (f *Checkpoint) dropLocked(k Key) {
	if _, ok := f.offsets[k]; ok {
		delete(f.offsets, k)
		f.changes++
		f.dropped = f.changes
	}
}

// Keep removes the entries for which fn returns false.
func (f *Checkpoint) Keep(fn func(Key) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for k := range f.offsets {
		if !fn(k) {
			f.dropLocked(k)
		}
	}
}

// Write makes at least the given change durable. Concurrent calls share a write.
func (f *Checkpoint) Write(changeNumber uint64) error {
	if f.written.Load() >= changeNumber { // do not wait for the write of a later change
		return nil
	}
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.written.Load() >= changeNumber {
		return nil
	}
	f.mu.Lock()
	latest, offsets := f.changes, maps.Clone(f.offsets)
	f.mu.Unlock()
	if f.encodeCopy != nil {
		if err := disk.WriteFileAtomic(f.fs, f.name+CopySuffix, f.encodeCopy(offsets)); err != nil {
			return err
		}
	}
	if err := disk.WriteFileAtomic(f.fs, f.name, encodeOffsets(offsets)); err != nil {
		return err
	}
	f.written.Store(latest)
	return nil
}

// writeIfRemovedOrLowered writes the file if an entry was removed or lowered since the last write.
func (f *Checkpoint) writeIfRemovedOrLowered() error {
	f.mu.Lock()
	change := f.dropped
	f.mu.Unlock()
	return f.Write(change)
}

// WriteChanges makes everything entered so far durable.
func (f *Checkpoint) WriteChanges() error {
	f.mu.Lock()
	change := f.changes
	f.mu.Unlock()
	return f.Write(change)
}

// MarkDirty makes the next WriteChanges write the file.
func (f *Checkpoint) MarkDirty() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes++
}
