package manifest

import "strandline/internal/cluster"

// aheadVersion is the version of a marked id, in the place where a random UUID has 4.
const aheadVersion = 8

// MarkAhead marks the id of an upload that begins before the previous one is published.
// A recovery can then tell an unfinished upload from a lost object.
func MarkAhead(id cluster.SegmentID) cluster.SegmentID {
	id[6] = id[6]&0x0f | aheadVersion<<4
	return id
}

// BeganAhead reports whether an id has that mark.
func BeganAhead(id cluster.SegmentID) bool { return id[6]>>4 == aheadVersion }
