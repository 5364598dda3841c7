package manifest

import (
	"path"

	"strandline/internal/cluster"
)

// erasureUUIDVersion is the UUID version that MarkErasure sets in a segment id.
const erasureUUIDVersion = 9

// MarkErasure marks the id of an object that replaces one other, and lacks only erased or trimmed records. Unlike the
// output of compaction, such an object is right beside any neighbours. So a recovery may take it without a manifest.
func MarkErasure(id cluster.SegmentID) cluster.SegmentID {
	id[6] = id[6]&0x0f | erasureUUIDVersion<<4
	return id
}

// IsErasure reports whether an id has the mark of MarkErasure.
func IsErasure(id cluster.SegmentID) bool { return id[6]>>4 == erasureUUIDVersion }

// ErasureID returns the id in a segment object's key, and reports whether it has the mark of MarkErasure.
func ErasureID(key string) (cluster.SegmentID, bool) {
	name, ok := parseSegmentName(path.Base(key))
	return name.ID, ok && IsErasure(name.ID)
}
