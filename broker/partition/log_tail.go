package partition

import "strandline/internal/cluster"

// LogTail returns the leader epoch of the last record and the log end offset, in any
// role. The epoch is NoLeaderEpoch if the log has no records.
func (p *Partition) LogTail() (cluster.LeaderEpoch, cluster.Offset, error) {
	if err := p.checkOnline(); err != nil {
		return cluster.NoLeaderEpoch, -1, err
	}
	b := p.bounds()
	if epoch, ok := p.log.EpochAt(b.end - 1); ok && b.start < b.end {
		return epoch, b.end, nil
	}
	return cluster.NoLeaderEpoch, b.end, nil
}
