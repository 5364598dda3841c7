package partition

import (
	"errors"
	"slices"

	"strandline/internal/cluster"
)

// FetchPosition holds the values that a follower sends in its next fetch request.
type FetchPosition struct {
	Leader         cluster.BrokerID
	LeaderEpoch    cluster.LeaderEpoch
	Offset         cluster.Offset
	LastEpoch      cluster.LeaderEpoch // of the last record; NoLeaderEpoch in an empty log
	LogStartOffset cluster.Offset      // the log start offset that is persisted on disk
	HighWatermark  cluster.Offset
	// Unsynced is true if the records below Offset are not synced yet. The position must not be sent, because the leader
	// would count it as durable. Call AwaitSynced and then FetchPosition again.
	Unsynced bool
	// Bucket says that the topic has write.path=bucket.
	Bucket bool
	// MissingBasis is Partition.MissingBasis, for the leader to check.
	MissingBasis CompactionBasis
	// SameLeaderEpochs is the number of epochs before LeaderEpoch in which the leader may serve this fetch too (P30).
	SameLeaderEpochs cluster.LeaderEpoch
}

// FetchPosition returns the position for the follower's next fetch, or false unless the replica is online and follows a
// leader. It does not wait for the disk.
func (rd *reader) FetchPosition() (FetchPosition, bool) {
	r := rd.role.Load()
	if r.leading || r.Leader == cluster.NoBroker || rd.checkOnline() != nil {
		return FetchPosition{}, false
	}
	b := rd.bounds()
	at := FetchPosition{
		Leader:         r.Leader,
		LeaderEpoch:    r.LeaderEpoch,
		Offset:         b.end,
		LastEpoch:      rd.lastRecordEpoch(b.start, b.end),
		LogStartOffset: b.start,
		HighWatermark:  b.highWatermark,
		Unsynced:       rd.fetchPositionNeedsSync(b),
		Bucket:         rd.settings.Load().Bucket,
		MissingBasis:   rd.MissingBasis(),
	}
	// Another follower may have been removed and added again. A leader that is behind would take it for one with all records.
	if slices.Contains(r.ISR, rd.cfg.Self) || slices.Contains(r.ELR, rd.cfg.Self) {
		at.SameLeaderEpochs = r.SameLeaderEpochs
	}
	return at, true
}

// LogTail returns the leader epoch of the last record and the log end offset, in any
// role. The epoch is NoLeaderEpoch if the log has no records.
func (rd *reader) LogTail() (cluster.LeaderEpoch, cluster.Offset, error) {
	if err := rd.checkOnline(); err != nil {
		return cluster.NoLeaderEpoch, -1, err
	}
	b := rd.bounds()
	return rd.lastRecordEpoch(b.start, b.end), b.end, nil
}

// BatchBase returns the base offset of the local batch that contains offset. It returns offset itself if that is the
// log end offset or is not in the local log.
func (rd *reader) BatchBase(offset cluster.Offset) (cluster.Offset, error) {
	if offset >= rd.log.EndOffset() {
		return offset, nil
	}
	batch, err := rd.log.FindBatch(offset)
	// Local retention may remove the segment at any moment, so this check follows the lookup.
	if offset < rd.log.LocalStartOffset() {
		return offset, nil
	}
	if d, damaged := errors.AsType[Damage](err); damaged {
		return min(d.From, offset), nil
	}
	if err != nil {
		return cluster.NoOffset, rd.handleLogError(err)
	}
	return min(batch.Base, offset), nil
}
