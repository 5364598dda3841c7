package partition

import "strandline/internal/cluster"

// LogTail returns the leader epoch of the last record and the log end offset, in any
// role. The epoch is NoLeaderEpoch if the log has no records.
func (rd *reader) LogTail() (cluster.LeaderEpoch, cluster.Offset, error) {
	if err := rd.checkOnline(); err != nil {
		return cluster.NoLeaderEpoch, -1, err
	}
	b := rd.bounds()
	return rd.lastRecordEpoch(b.start, b.end), b.end, nil
}

// lastRecordEpoch returns the leader epoch of the last record in [start, end), or NoLeaderEpoch if there is none.
func (rep *replica) lastRecordEpoch(start, end cluster.Offset) cluster.LeaderEpoch {
	if epoch, ok := rep.log.EpochAt(end - 1); ok && start < end {
		return epoch
	}
	return cluster.NoLeaderEpoch
}
