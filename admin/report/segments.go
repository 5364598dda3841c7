package report

import "strandline/internal/cluster"

// SegmentsFromParameter asks SegmentsPath for one SegmentPage. Its value is a SegmentCursor in JSON. Without it, the
// answer is an array of all segments.
const SegmentsFromParameter = "from"

// SegmentPage is a part of the list of remote segments.
type SegmentPage struct {
	Segments []TierSegment  `json:"segments"`
	Next     *SegmentCursor `json:"next,omitempty"` // nil on the last page
}

// SegmentCursor is the place at which a page begins. Any broker can continue from it, and the zero value is the start.
type SegmentCursor struct {
	Topic     string            `json:"topic"`
	Partition int32             `json:"partition"`
	Pass      SegmentPass       `json:"pass,omitempty"`
	Base      cluster.Offset    `json:"base"`
	ID        cluster.SegmentID `json:"id,omitzero"` // replaces Base in PassNonLive
}

// SegmentPass says which of a partition's segments are being listed. One pass lists them all, unless those that are not
// live are too many to sort in memory. PassLive and then PassNonLive take its place.
type SegmentPass string

// The passes over a partition.
const (
	PassAll     SegmentPass = ""         // by base offset
	PassLive    SegmentPass = "live"     // by base offset
	PassNonLive SegmentPass = "non-live" // by id
)
