package replicas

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

	"strandline/metadata/cluster"
	"strandline/metadata/disk"
)

// folderKey names a replica as its folder does.
type folderKey struct {
	topic     string
	partition int32
}

func (k folderKey) String() string { return fmt.Sprintf("%s-%d", k.topic, k.partition) }

// encodeOffsets writes Kafka's checkpoint format: a version, a count, and a line
// a partition.
func encodeOffsets(offsets map[folderKey]cluster.Offset) []byte {
	keys := slices.SortedFunc(maps.Keys(offsets), func(a, b folderKey) int {
		return cmp.Or(cmp.Compare(a.topic, b.topic), cmp.Compare(a.partition, b.partition))
	})
	var b bytes.Buffer
	fmt.Fprintf(&b, "0\n%d\n", len(keys))
	for _, k := range keys {
		fmt.Fprintf(&b, "%s %d %d\n", k.topic, k.partition, offsets[k])
	}
	return b.Bytes()
}

// errBadCheckpoint is matched by errors about a checkpoint's text.
var errBadCheckpoint = errors.New("malformed checkpoint")

var errMissingCheckpoint = errors.New("checkpoint is missing")

func parseOffsets(data []byte) (map[folderKey]cluster.Offset, error) {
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
	offsets := map[folderKey]cluster.Offset{}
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
		offsets[folderKey{fields[0], int32(partition)}] = cluster.Offset(offset)
	}
	// A cut may have shortened the last offset, and a wrong count hides entries.
	if !bytes.HasSuffix(data, []byte("\n")) || line() != "" {
		return nil, bad()
	}
	return offsets, lines.Err()
}

// offsetFile is a checkpoint file and its contents. Only a truncation lowers an offset.
type offsetFile struct {
	fs   disk.FS
	name string
	// encodeCopy encodes the checksummed copy. It is nil where the file has none.
	encodeCopy func(map[folderKey]cluster.Offset) []byte

	mu      sync.Mutex
	offsets map[folderKey]cluster.Offset
	absent  bool   // load found no file
	changes uint64 // of offsets
	dropped uint64 // the last change that removed or lowered an entry

	writing disk.Mutex // held over the write, taken before mu
	written uint64     // changes that are durable; under writing
}

// load reads the file. One that is missing or malformed counts as empty.
func (f *offsetFile) load(fs disk.FS, name string) (malformed error, err error) {
	f.fs, f.name, f.offsets = fs, name, map[folderKey]cluster.Offset{}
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

func (f *offsetFile) get(k folderKey) (cluster.Offset, bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	o, ok := f.offsets[k]
	return o, ok
}

// all returns a copy of the offsets.
func (f *offsetFile) all() map[folderKey]cluster.Offset {
	f.mu.Lock()
	defer f.mu.Unlock()
	return maps.Clone(f.offsets)
}

// raise records a hosted replica's offset, unless it is lower than the current
// one. It returns the change number that a write must cover. It returns false for
// a deleted replica, whose entry a later partition of the same name would
// inherit. Deletion removes a replica from the hosted set before it calls keep.
// The offset is read under the lock, so a value from before a truncation cannot undo lower.
func (f *offsetFile) raise(k folderKey, read func() (o cluster.Offset, hosted bool)) (change uint64, ok bool) {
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

// lower caps a replica's offset. writeDropped makes that durable.
func (f *offsetFile) lower(k folderKey, o cluster.Offset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.offsets[k] > o {
		f.offsets[k] = o
		f.changes++
		f.dropped = f.changes
	}
}

// set enters an offset of a replica that is not hosted yet.
func (f *offsetFile) set(k folderKey, o cluster.Offset) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.offsets[k] = o
	f.changes++
}

// keep removes every entry that fn does not keep.
func (f *offsetFile) keep(fn func(folderKey) bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	for k := range f.offsets {
		if !fn(k) {
			delete(f.offsets, k)
			f.changes++
			f.dropped = f.changes
		}
	}
}

// write makes at least the given change durable. Concurrent calls share a write.
func (f *offsetFile) write(change uint64) error {
	f.writing.Lock()
	defer f.writing.Unlock()
	if f.written >= change {
		return nil
	}
	f.mu.Lock()
	latest, offsets := f.changes, maps.Clone(f.offsets)
	f.mu.Unlock()
	if f.encodeCopy != nil {
		if err := disk.WriteFileAtomic(f.fs, f.name+copySuffix, f.encodeCopy(offsets)); err != nil {
			return err
		}
	}
	if err := disk.WriteFileAtomic(f.fs, f.name, encodeOffsets(offsets)); err != nil {
		return err
	}
	f.written = latest
	return nil
}

// writeDropped makes the removals durable that could not be when they were made.
func (f *offsetFile) writeDropped() error {
	f.mu.Lock()
	change := f.dropped
	f.mu.Unlock()
	return f.write(change)
}

// writeChanges makes everything entered so far durable.
func (f *offsetFile) writeChanges() error {
	f.mu.Lock()
	change := f.changes
	f.mu.Unlock()
	return f.write(change)
}

// touch makes the next writeChanges write the file.
func (f *offsetFile) touch() {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.changes++
}
