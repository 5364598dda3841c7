package partition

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
