package partition

import "strandline/internal/cluster"

// remoteOnlyEndOffset returns the offset below which reads must use the remote tier. Local segments below it may still
// hold deleted values whose tombstones remote compaction has removed.
func (v *tierView) remoteOnlyEndOffset() cluster.Offset {
	if v.cfg.Remote == nil {
		return 0
	}
	floor := v.cfg.Remote.Floor(v.cfg.TopicPartition)
	// Local compaction may have removed tombstones for values that the tier still holds, unless the tier was imported
	// from this log. To keep those values deleted, all offsets below the tombstones are read from a single source, log or
	// tier (P15).
	switch lost := v.log.CompactedTombstonesBelow(); {
	case lost <= floor || !v.hasRemotePrefix():
		return floor
	case v.mayNeedFullUpload():
		return 0
	default:
		return max(floor, min(lost, v.remoteEnd()))
	}
}
