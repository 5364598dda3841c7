package manifest

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
)

var (
	// ErrCorrupt is matched by every *CorruptError.
	ErrCorrupt = errors.New("corrupt manifest")
	// ErrVersion: the object was written by a newer release.
	ErrVersion = errors.New("manifest of a newer format")
)

// CorruptError reports bytes that are not a valid manifest or a run.
type CorruptError struct {
	Key      string
	Position int
	Reason   string
}

func (e *CorruptError) Error() string {
	return fmt.Sprintf("%q is corrupt at position %d: %s", e.Key, e.Position, e.Reason)
}

// Is makes errors.Is(err, ErrCorrupt) true.
func (e *CorruptError) Is(target error) bool { return target == ErrCorrupt }

// Manifest is the content of a partition's manifest object.
type Manifest struct {
	ClusterID, Location string
	TopicName           string
	Partition           cluster.TopicPartition
	PartitionCount      int32
	Version
	CreatedMs int64
	// Deleted marks the final manifest of a deleted topic's partition.
	Deleted  bool
	Internal bool
	LogStart cluster.Offset
	// RemoteEnd is one past the last published offset.
	RemoteEnd cluster.Offset
	// LiveStart is where the live segments start: listed ones that end at or
	// below it are not live any more.
	LiveStart cluster.Offset
	// Generation and Floor are copied from the catalog.Summary that was read together with the segments.
	Generation int64
	Floor      cluster.Offset
	Configs    map[string]string
	Runs       []RunRef
	Segments   []Segment // the segments that no run lists
}

// RunRef names a run: a list of segments in an object of its own, since most of
// a long list does not change from manifest to manifest.
type RunRef struct {
	Key       string
	Base, End cluster.Offset // offset range of the run's segments
	Count     int32
	Bytes     int64
	CRC32C    uint32
	// Digest is the run's SHA-256, in a compacted manifest only.
	Digest [sha256.Size]byte
}

// Run is the content of a run object.
type Run struct {
	Partition cluster.TopicPartition
	Segments  []Segment
	Compacted bool // the run belongs to a compacted manifest
}

// Segment is one live segment.
type Segment struct {
	ID          cluster.SegmentID
	Base, End   cluster.Offset
	LeaderEpoch cluster.LeaderEpoch
	Key         string
	Object      request.ObjectSummary
	// The fields below, and the flags of Object, are stored in a compacted manifest only.
	FilteredAt cluster.Offset
	Generation int64
	UploadedMs int64
}

// FromCatalog converts a catalog segment to a manifest entry.
func FromCatalog(s catalog.Segment) Segment {
	return Segment{
		ID: s.ID, Base: s.Base, End: s.End, LeaderEpoch: s.LeaderEpoch, Key: s.Key, Object: s.Object,
		FilteredAt: s.FilteredAt, Generation: s.Generation, UploadedMs: s.UploadedMs,
	}
}

// Compacted reports whether any of the partition's objects were ever replaced, or imported from a compacted
// log. Only such manifests use format version 2.
func (m *Manifest) Compacted() bool { return m.Generation > 0 }

// AheadOf reports whether a compacted manifest knows more than the catalog. The catalog
// may then name objects that are deleted, and lack the only copy of their records.
func (m *Manifest) AheadOf(sum catalog.Summary) bool {
	return m.Compacted() && !m.Deleted && (m.Generation > sum.Generation || m.Generation == sum.Generation && m.RemoteEnd > sum.RemoteEnd)
}

// MayListSegment reports whether the manifest may list a segment with this end offset.
// If it returns false, the manifest certainly does not.
func (m *Manifest) MayListSegment(end cluster.Offset) bool { return !m.Deleted && end > m.LiveStart }

// ListsRun tells whether the manifest names the run with that key.
func (m *Manifest) ListsRun(key string) bool {
	return slices.ContainsFunc(m.Runs, func(r RunRef) bool { return r.Key == key })
}
