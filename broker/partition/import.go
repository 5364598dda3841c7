package partition

import (
	"context"

	"strandline/internal/cluster"
)

// SealForImport seals the active segment before a locally compacted log is uploaded, and returns the log end offset and
// leader epoch. Once it returns, no compaction that began before the topic was tiered can change the log (P15).
func (p *Partition) SealForImport() (cluster.Offset, cluster.LeaderEpoch, error) {
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	r, err := p.requireLeader(cluster.NoLeaderEpoch)
	if err != nil {
		return cluster.NoOffset, cluster.NoLeaderEpoch, err
	}
	return p.log.EndOffset(), r.LeaderEpoch, p.afterRoll(p.log.Roll())
}

// TrimBelowFloor seals and removes the local segments that start within the range compacted in the remote tier (P16),
// because they may hold values that were erased there. It takes no lock if there is nothing to do.
func (p *Partition) TrimBelowFloor(ctx context.Context) (removed int, bytes int64, err error) {
	floor, log := p.remoteOnlyEndOffset(), p.log.raw()
	if floor <= log.SegmentBase(0) || p.attached() || p.checkOnline() != nil {
		return 0, 0, nil
	}
	if p.log.ActiveBase() < min(floor, p.log.EndOffset()) {
		err = p.Roll() // if the disk is too full to roll, still remove the sealed segments
	}
	// The producer snapshot at the new local start must be durable first.
	bound, below := min(p.localDeletionLimit(p.HighWatermark()), log.SyncedSealedEnd()), cluster.NoOffset
	for _, s := range p.log.Segments() {
		if s.Sealed && s.Base < floor && s.Next <= bound {
			below = s.Next
		}
	}
	if below == cluster.NoOffset {
		return 0, 0, err
	}
	return p.TrimLocal(ctx, below)
}
