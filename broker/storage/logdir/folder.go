package logdir

import (
	"bytes"
	"encoding/hex"
	"errors"
	"fmt"
	"hash/crc32"
	"os"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
)

// Suffixes of folders that are not replicas.
const (
	DeleteSuffix     = "-delete"
	StraySuffix      = "-stray"
	FutureSuffix     = "-future"
	fileNameBytesMax = 255 // bytes of a file name
)

// ParseKey reads `<topic>-<partition>`.
func ParseKey(name string) (Key, bool) {
	dash := strings.LastIndexByte(name, '-')
	if dash <= 0 || dash == len(name)-1 {
		return Key{}, false
	}
	n, err := strconv.ParseInt(name[dash+1:], 10, 32)
	if err != nil || name[dash+1:] != strconv.FormatInt(n, 10) { // orders-01 is not the folder of orders-1
		return Key{}, false
	}
	return Key{Topic: name[:dash], Partition: int32(n)}, true
}

// SuffixedFolderName names a deleted, stray or future folder: `<topic>-<partition>.<32 hex
// digits><suffix>`. The topic is shortened if the name would be too long.
func SuffixedFolderName(k Key, suffix string) string {
	id := cluster.NewUUID()
	tail := fmt.Sprintf("-%d.%s%s", k.Partition, hex.EncodeToString(id[:]), suffix)
	return k.Topic[:min(len(k.Topic), fileNameBytesMax-len(tail))] + tail
}

var suffixedFolderName = regexp.MustCompile(`-\d+\.[0-9a-f]{32}-[a-z]+$`)

// IsSuffixedFolderName reports whether SuffixedFolderName could have made a name. Another program's folder may end in
// one of the suffixes too.
func IsSuffixedFolderName(name string) bool { return suffixedFolderName.MatchString(name) }

// ParseStrayName returns the partition in the name of a stray folder. A long topic may be shortened there.
func ParseStrayName(name string) (Key, bool) {
	dot := strings.LastIndexByte(name, '.')
	if dot < 0 || !strings.HasSuffix(name, StraySuffix) {
		return Key{}, false
	}
	return ParseKey(name[:dot])
}

// PartitionMeta is the content of partition.metadata: Kafka's two lines, followed by lines that Kafka ignores. Index is
// the metadata index at which the folder was created, so a topic that is missing from a later image must have been
// deleted. Moves counts the replica's moves between log directories; if a replica has two folders, the higher count
// marks the complete folder. An optional CRC-32C ends the file, so that corruption cannot make the topic look deleted.
type PartitionMeta struct {
	Topic cluster.TopicID
	Index uint64
	Moves uint64
}

// MetadataIndexUnknown is PartitionMeta.Index if partition.metadata has no metadata index. It is greater than every
// real index.
const MetadataIndexUnknown = 1<<64 - 1

// Encode returns the text of the file.
func (m PartitionMeta) Encode() []byte {
	b := fmt.Appendf(nil, "version: 0\ntopic_id: %s\nimage_index: %d\n", m.Topic, m.Index)
	if m.Moves > 0 {
		b = fmt.Appendf(b, "moves: %d\n", m.Moves)
	}
	return fmt.Appendf(b, "%s %08x\n", checksumKey, crc32.Checksum(b, castagnoli))
}

const checksumKey = "crc32c:"

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// verifyChecksum verifies the checksum of a partition.metadata file. A file without a checksum passes.
func verifyChecksum(data []byte) error {
	at := bytes.LastIndex(data, []byte(checksumKey))
	if at < 0 {
		return nil
	}
	want := strings.TrimSpace(string(data[at+len(checksumKey):]))
	if got := fmt.Sprintf("%08x", crc32.Checksum(data[:at], castagnoli)); got != want {
		return fmt.Errorf("%w: checksum %s, its text has %s", ErrBadPartitionMeta, want, got)
	}
	return nil
}

// ErrTornMeta: partition.metadata is incomplete, as after a power loss before its first sync.
var ErrTornMeta = errors.New("not written to its end")

// isPartlyWrittenMetadata reports whether data is a prefix of a partition.metadata, possibly
// followed by zeroes, rather than a complete but damaged file.
func isPartlyWrittenMetadata(data []byte) bool {
	text := string(bytes.TrimRight(data, "\x00"))
	const begins = "version: 0\ntopic_id: "
	if n := min(len(text), len(begins)); text[:n] != begins[:n] {
		return false
	}
	_, sum, found := strings.Cut(text, checksumKey)
	return !found || len(sum) < len(" 01234567\n")
}

// ErrBadPartitionMeta is matched by errors about the text of a partition.metadata.
var ErrBadPartitionMeta = errors.New("malformed " + PartitionMetadataName)

func parsePartitionMeta(data []byte) (PartitionMeta, error) {
	var m PartitionMeta
	m.Index = MetadataIndexUnknown
	if err := verifyChecksum(data); err != nil {
		return m, err
	}
	for line := range strings.Lines(string(data)) {
		key, value, _ := strings.Cut(line, ":")
		value = strings.TrimSpace(value)
		switch key {
		case "topic_id":
			id, err := cluster.ParseUUID(value)
			if err != nil {
				return m, fmt.Errorf("%w: %w", ErrBadPartitionMeta, err)
			}
			m.Topic = cluster.TopicID(id)
		case "image_index":
			index, err := strconv.ParseUint(value, 10, 64)
			if err != nil {
				return m, fmt.Errorf("%w: %w", ErrBadPartitionMeta, err)
			}
			m.Index = index
		case "moves":
			moves, err := strconv.ParseUint(value, 10, 64)
			if err != nil {
				return m, fmt.Errorf("%w: %w", ErrBadPartitionMeta, err)
			}
			m.Moves = moves
		}
	}
	if m.Topic.IsZero() {
		return m, fmt.Errorf("%w: no topic id", ErrBadPartitionMeta)
	}
	return m, nil
}

// NewFolder returns a Folder value for a partition in d. It creates nothing on disk.
func (d *Dir) NewFolder(k Key, meta PartitionMeta) Folder { return Folder{d, k, meta} }

// Folder is a partition's folder.
type Folder struct {
	in   *Dir
	Key  Key
	Meta PartitionMeta
}

// Path returns the folder's path.
func (f Folder) Path() string { return path.Join(f.in.Path, f.Key.String()) }

// TopicPartition returns the folder's partition, with the topic id from its partition.metadata.
func (f Folder) TopicPartition() cluster.TopicPartition {
	return cluster.TopicPartition{Topic: f.Meta.Topic, Partition: f.Key.Partition}
}

// LogIdentity returns the partition identity recorded in a log's producer snapshots. It is part of the on-disk format.
func LogIdentity(topic cluster.TopicID, k Key) string {
	return topic.String() + " " + k.String()
}

// ReadFolder reads a folder's partition.metadata. A crash can leave that file missing
// or malformed in a new folder. Such a folder is reported as empty if it has no
// records, and as a *segment.CorruptError otherwise.
func ReadFolder(fs disk.FS, d *Dir, k Key) (f Folder, empty bool, err error) {
	f = Folder{in: d, Key: k}
	data, err := disk.ReadFile(fs, path.Join(f.Path(), PartitionMetadataName))
	missing := errors.Is(err, os.ErrNotExist)
	if err != nil && !missing {
		return f, false, err
	}
	bad := fmt.Errorf("%w: missing: %w", ErrBadPartitionMeta, ErrTornMeta)
	if !missing {
		if f.Meta, bad = parsePartitionMeta(data); bad == nil {
			return f, false, nil
		}
		if isPartlyWrittenMetadata(data) {
			bad = fmt.Errorf("%w: %w", bad, ErrTornMeta)
		}
	}
	f.Meta = PartitionMeta{}
	if name, err := f.SegmentWithData(fs); err != nil {
		return f, false, err
	} else if name != "" {
		return f, false, f.BadPartitionMeta(fmt.Errorf("%w, beside %s", bad, name))
	}
	return f, true, nil
}

// SegmentWithData returns the name of a non-empty segment in the folder, or "" if there is none.
func (f Folder) SegmentWithData(fs disk.FS) (string, error) {
	names, err := fs.List(f.Path())
	if err != nil {
		return "", err
	}
	for _, name := range names {
		if _, suffix, _ := segment.ParseName(name); suffix != segment.LogSuffix {
			continue
		}
		info, err := fs.Stat(path.Join(f.Path(), name))
		if err != nil {
			return "", err
		}
		if info.Bytes > 0 {
			return name, nil
		}
	}
	return "", nil
}

// IsForeign reports whether the name only looks like a replica's, as backup-2024 does. It is then a file, or a folder
// with contents of which none is a replica's.
func (f Folder) IsForeign(fs disk.FS) bool {
	if _, had := f.in.HadRecords(f.Key); had {
		return false
	}
	if info, err := fs.Stat(f.Path()); err == nil && !info.Dir {
		return true
	}
	names, _ := fs.List(f.Path()) // a folder that cannot be listed may be a replica's
	return len(names) > 0 && !slices.ContainsFunc(names, func(name string) bool {
		name = strings.TrimSuffix(name, ".tmp") // a crash can interrupt the write of a folder's first file
		_, _, ofSegment := segment.ParseName(name)
		return ofSegment || name == PartitionMetadataName || name == segment.LeaderEpochCheckpointName
	})
}

// ErrFolderOccupied: a new replica's folder name is still taken by a replica of another topic.
var ErrFolderOccupied = errors.New("folder holds the replica of another topic")

// MakeFolder creates a replica's folder without syncing, so creating many is
// fast. The log syncs the folder before any record counts as durable. MakeFolder
// returns ErrFolderOccupied if the folder of a deleted topic with the same name has not
// been set aside yet.
func MakeFolder(fs disk.FS, f Folder) error {
	switch old, _, err := ReadFolder(fs, f.in, f.Key); {
	case err == nil && !old.Meta.Topic.IsZero() && old.Meta.Topic != f.Meta.Topic:
		return fmt.Errorf("%s: %w", f.Path(), ErrFolderOccupied)
	case err != nil && !errors.Is(err, os.ErrNotExist):
		return err
	}
	if err := f.in.CheckMounted(fs); err != nil {
		return err
	}
	if err := fs.MkdirAll(f.Path()); err != nil {
		return err
	}
	if err := disk.WriteFileUnsynced(fs, path.Join(f.Path(), PartitionMetadataName), f.Meta.Encode()); err != nil {
		return err
	}
	f.in.syncer.made.Add(1)
	return nil
}

// Sync makes the folder and its partition.metadata durable.
func (f Folder) Sync(fs disk.FS) error {
	file, err := fs.Open(path.Join(f.Path(), PartitionMetadataName))
	if err != nil {
		return err
	}
	if err := errors.Join(file.SyncData(), file.Close()); err != nil {
		return err
	}
	return f.in.syncer.sync(fs, f.in.Path)
}

// dirSyncer syncs a log directory so that newly created folders become durable.
type dirSyncer struct {
	made atomic.Int64 // counts the folders created or found since startup

	mu     disk.Mutex
	synced int64 // the value of made that the last sync covered
}

// sync makes durable every folder created before the call. Concurrent callers share
// one sync.
func (d *dirSyncer) sync(fs disk.FS, dir string) error {
	wanted := d.made.Load()
	d.mu.Lock()
	defer d.mu.Unlock()
	if d.synced >= wanted {
		return nil
	}
	made := d.made.Load()
	if err := fs.SyncDir(dir); err != nil {
		return err
	}
	d.synced = made
	return nil
}

// RenameWithSuffix durably renames a folder with the given suffix, so that it is no longer loaded as a replica. It
// returns the new path.
func RenameWithSuffix(fs disk.FS, f Folder, suffix string) (string, error) {
	aside := path.Join(f.in.Path, SuffixedFolderName(f.Key, suffix))
	if err := fs.Rename(f.Path(), aside); err != nil {
		return "", err
	}
	return aside, fs.SyncDir(f.in.Path)
}

var futureFolderPattern = regexp.MustCompile(`-(\d+)\.[0-9a-f]{32}` + FutureSuffix + `$`)

// ReadFutureFolder reports whether name is a "-future" folder, the destination of a replica's move between log
// directories. tp is zero if the folder's partition.metadata cannot be read.
func ReadFutureFolder(fs disk.FS, name string) (tp cluster.TopicPartition, ok bool) {
	found := futureFolderPattern.FindStringSubmatch(name)
	if found == nil {
		return tp, false
	}
	number, err := strconv.ParseInt(found[1], 10, 32)
	data, err2 := disk.ReadFile(fs, path.Join(name, PartitionMetadataName))
	if err == nil && err2 == nil {
		if meta, err := parsePartitionMeta(data); err == nil {
			tp = cluster.TopicPartition{Topic: meta.Topic, Partition: int32(number)}
		}
	}
	return tp, true
}

// BadPartitionMeta returns a corruption error for the folder's partition.metadata file.
func (f Folder) BadPartitionMeta(cause error) error {
	return &segment.CorruptError{File: path.Join(f.Path(), PartitionMetadataName), Cause: cause}
}

// NeverSynced reports whether a folder appears never to have been synced: its log has neither a recovery point nor a
// second segment.
func (f Folder) NeverSynced(fs disk.FS) bool {
	if _, had := f.in.HadRecords(f.Key); had || f.in.Clean || f.in.recoveryLost {
		return false
	}
	names, err := fs.List(f.Path())
	logs := 0
	for _, name := range names {
		if _, suffix, ok := segment.ParseName(name); ok && suffix == segment.LogSuffix {
			logs++
		}
	}
	return err == nil && logs <= 1
}
