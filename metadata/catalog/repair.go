package catalog

import (
	"strandline/internal/cluster"
	"strandline/metadata/request"
)

// Repairable reports whether a replica's log may hold the same batches as a live segment.
// It cannot once compaction has changed them.
func (s Segment) Repairable() bool {
	return s.State == Live && !s.Object.Rewritten && !s.Object.Imported
}

// RepairedBy reports whether an object over the segment's offsets has the same records. Two
// logs with one leader epoch at an offset are equal up to there (I3). The object may lack
// batches that were deleted from the start of the log.
func (s Segment) RepairedBy(o request.ObjectSummary, logStart cluster.Offset) bool {
	was := s.Object
	whole := o.SegmentBytes == was.SegmentBytes && o.RecordCount == was.RecordCount && o.FirstEpoch == was.FirstEpoch && o.MaxTimestamp == was.MaxTimestamp
	rest := s.Base < logStart && o.RecordCount < was.RecordCount && o.RecordCount >= int64(s.End-logStart) && o.FirstEpoch >= was.FirstEpoch
	return s.Repairable() && !o.Rewritten && !o.Imported && o.LastEpoch == was.LastEpoch && (whole || rest)
}
