package partition

import "strandline/internal/planted"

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
