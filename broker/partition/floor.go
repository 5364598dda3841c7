package partition

import "strandline/internal/cluster"

// remoteOnlyEndOffset returns the offset below which reads must use the remote tier. Local segments below it may still hold
// deleted values whose tombstones remote compaction has removed.
func (p *Partition) remoteOnlyEndOffset() cluster.Offset {
	if p.cfg.Remote == nil {
		return 0
	}
	floor := p.cfg.Remote.Floor(p.cfg.TopicPartition)
	// Unless this log was imported, the tier may hold values whose tombstones the log has lost.
	// All offsets below those tombstones must then be read from one source, log or tier (P15).
	switch lost := p.log.CompactedTombstonesBelow(); {
	case lost <= floor || !p.hasRemotePrefix():
		return floor
	case p.mayNeedFullUpload():
		return 0
	default:
		return max(floor, min(lost, p.remoteEnd()))
	}
}
