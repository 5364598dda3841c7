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
