package partition

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/planted"
)

// findLostBasis tells a follower to empty its log if this leader lacks the records on which that log's compaction has
// relied (P10). The leader decides, because only it knows whether the follower is electable. It does so before the
// fetch counts as progress, so the follower cannot join the ISR first.
func (rd *reader) findLostBasis(req ReadRequest) (*Divergence, error) {
	basis := req.MissingBasis
	if basis.End <= rd.log.StartOffset() || rd.hasRemotePrefix() || planted.On(planted.IgnoreLostBasis) {
		return nil, nil
	}
	epoch, _ := rd.epochAtAllowingGaps(basis.End-1, basis.Epoch)
	if (basis.End <= rd.log.EndOffset() && epoch == basis.Epoch) || rd.mayBeElected(req.Replica) {
		return nil, nil
	}
	if err := rd.checkUndamaged(0); err != nil {
		return nil, err // the follower may have the only sound copy of those offsets
	}
	rd.cfg.Logger.Warn("a follower copies the log again: its compaction relied on records that were lost",
		"partition", rd.name, "follower", req.Replica, "relied_below", basis.End)
	return &Divergence{LeaderEpoch: req.LastFetchedEpoch, EndOffset: 0}, nil
}

// mayBeElected is false only if this leader knows that a follower is outside the ISR and the ELR.
func (c *committer) mayBeElected(id cluster.BrokerID) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	r, f := c.role.Load(), c.mu.sync.find(id)
	return !r.leading || f == nil || f.countsForHighWatermark() || slices.Contains(r.ELR, id)
}

// basisForFollower returns the basis that a follower takes over with the batches that were just read at an offset.
// The epoch is looked up anew, so that findLostBasis accepts what this leader has sent.
func (rd *reader) basisForFollower(offset cluster.Offset) CompactionBasis {
	log := rd.log.raw()
	if end := log.CompactionBasis().End; offset < end {
		return log.BasisAt(end)
	}
	return CompactionBasis{}
}

// raisesBasis reports whether fetched batches rely on later records than this log does so far.
func (p *Partition) raisesBasis(f Fetched) bool {
	return f.Basis.End > p.log.raw().CompactionBasis().End
}

// dropMissingBasis makes a new leader's log the history as it stands; structure and writeMu are held.
func (p *Partition) dropMissingBasis() error {
	log := p.log.raw()
	if log.CompactionBasis().End <= log.EndOffset() {
		return nil
	}
	return p.handleLogError(log.SetCompactionBasis(log.BasisAt(log.EndOffset())))
}
