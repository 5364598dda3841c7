package manifest

import "strandline/internal/cluster"

// overlappingUUIDVersion is the UUID version that MarkOverlappingUpload sets in a segment id.
const overlappingUUIDVersion = 8

// MarkOverlappingUpload marks the id of an upload that begins before the previous one
// is published. A recovery can then tell an unfinished upload from a lost object.
func MarkOverlappingUpload(id cluster.SegmentID) cluster.SegmentID {
	id[6] = id[6]&0x0f | overlappingUUIDVersion<<4
	return id
}

// IsOverlappingUpload reports whether an id has the mark of MarkOverlappingUpload.
func IsOverlappingUpload(id cluster.SegmentID) bool { return id[6]>>4 == overlappingUUIDVersion }
