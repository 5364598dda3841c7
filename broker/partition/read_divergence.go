package partition

import (
	"errors"
	"sort"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// findDivergence compares the follower's last epoch with this log (KIP-595).
func (rd *reader) findDivergence(req ReadRequest) (*Divergence, error) {
	found, end, ok := rd.epochEnd(req.LastFetchedEpoch)
	if !ok {
		return nil, rd.offsetOutOfRangeError(req.Offset, rd.bounds())
	}
	if found < req.LastFetchedEpoch || end < req.Offset {
		return &Divergence{LeaderEpoch: found, EndOffset: end}, nil
	}
	if r := rd.role.Load(); req.Replica >= 0 && found < r.LeaderEpoch &&
		(r.Mirror || rd.settings.Load().CleanupPolicy.Compact()) {
		return rd.findDivergenceInCompactedGap(req.Offset, found, end)
	}
	return nil, nil
}

// findDivergenceInCompactedGap handles a follower whose last record falls in a compaction gap that extends to the end
// of that record's epoch in the leader's log. A leader that copied an already compacted log does not know where in the
// gap the epoch really ended, so it tells the follower to truncate to the start of the gap.
func (rd *reader) findDivergenceInCompactedGap(
	offset cluster.Offset, epoch cluster.LeaderEpoch, end cluster.Offset,
) (*Divergence, error) {
	var failure error
	inGap := func(o cluster.Offset) bool {
		next, err := rd.log.FindBatch(o)
		if isDamage(err) {
			return false
		}
		if err != nil && !errors.Is(err, locallog.ErrOffsetOutOfRange) && !errors.Is(err, locallog.ErrNotLocal) {
			failure = err
		}
		return err == nil && next.Base >= end
	}
	start := rd.log.LocalStartOffset()
	if offset <= start || !inGap(offset-1) {
		return nil, rd.handleLogError(failure)
	}
	kept := sort.Search(int(offset-1-start), func(i int) bool { return inGap(start + cluster.Offset(i)) })
	return &Divergence{LeaderEpoch: epoch, EndOffset: start + cluster.Offset(kept)}, rd.handleLogError(failure)
}

// findLostBasis tells a follower to empty its log if this leader lacks the records on which that log's compaction has
// relied (P10). The leader decides, because only it knows whether the follower is electable. It does so before the
// fetch counts as progress, so the follower cannot join the ISR first.
func (rd *reader) findLostBasis(req ReadRequest) (*Divergence, error) {
	basis := req.MissingBasis
	if basis.End <= rd.log.StartOffset() || !rd.followersCopyFromStart() {
		return nil, nil
	}
	epoch, _ := rd.epochAtAllowingGaps(basis.End-1, basis.Epoch)
	// The basis holds if this log has its last offset in the same leader epoch. An electable follower keeps its log in
	// any case, because it could otherwise be elected while it is empty.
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

// EpochEnd answers OffsetForLeaderEpoch. It returns the largest epoch at or below the requested one and its exclusive
// end offset, or NoLeaderEpoch and NoOffset if there is none.
func (rd *reader) EpochEnd(
	currentLeaderEpoch, epoch cluster.LeaderEpoch,
) (cluster.LeaderEpoch, cluster.Offset, error) {
	if _, err := rd.requireLeader(currentLeaderEpoch); err != nil {
		return cluster.NoLeaderEpoch, cluster.NoOffset, err
	}
	found, end, ok := rd.epochEnd(epoch)
	if !ok {
		return cluster.NoLeaderEpoch, cluster.NoOffset, nil
	}
	return found, end, nil
}

// ConsumerEpochEnd is EpochEnd for a consumer that validates its position. For any epoch of the current unbroken
// leadership it returns the log end offset, since nothing has been truncated. The exact end could make librdkafka
// report a false truncation, because an in-flight fetch may already have moved its position into a later epoch.
func (rd *reader) ConsumerEpochEnd(
	currentLeaderEpoch, epoch cluster.LeaderEpoch,
) (cluster.LeaderEpoch, cluster.Offset, error) {
	found, end, err := rd.EpochEnd(currentLeaderEpoch, epoch)
	if r := rd.role.Load(); end != cluster.NoOffset && r.leading && epoch >= r.firstEpoch {
		end = rd.log.EndOffset()
	}
	return found, end, err
}

// epochEnd looks an epoch's end up in the log's leader epoch list. If that list was lost
// and rebuilt from local batches, older epochs come from the catalog.
func (rd *reader) epochEnd(epoch cluster.LeaderEpoch) (cluster.LeaderEpoch, cluster.Offset, bool) {
	if rd.attached() { // nothing is ever truncated
		return epoch, rd.log.EndOffset(), epoch >= 0 && epoch <= rd.role.Load().LeaderEpoch
	}
	found, end, ok := rd.log.EpochEnd(epoch)
	if rd.cfg.Remote == nil {
		return found, end, ok
	}
	if first, listed := rd.log.raw().EarliestEpoch(); listed && epoch < first.Epoch &&
		first.Start > rd.log.StartOffset() {
		if f, e, known := rd.cfg.Remote.EpochEnd(rd.cfg.TopicPartition, epoch); known {
			return f, e, true
		}
	}
	return found, end, ok
}
