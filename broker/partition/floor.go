package partition

import "strandline/internal/cluster"

// remoteOnlyEndOffset returns the offset below which reads must use the remote tier. Local segments below it may still
// hold deleted values whose tombstones remote compaction has removed.
func (p *Partition) remoteOnlyEndOffset() cluster.Offset {
	if p.cfg.Remote == nil {
		return 0
	}
	floor := p.cfg.Remote.Floor(p.cfg.TopicPartition)
	// Local compaction may have removed tombstones for values that the tier still holds, unless the tier was imported
	// from this log. To keep those values deleted, all offsets below the tombstones are read from a single source, log or
	// tier (P15).
	switch lost := p.log.CompactedTombstonesBelow(); {
	case lost <= floor || !p.hasRemotePrefix():
		return floor
	case p.mayNeedFullUpload():
		return 0
	default:
		return max(floor, min(lost, p.remoteEnd()))
	}
}
