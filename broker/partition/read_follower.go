package partition

import (
	"slices"

	"strandline/broker/load"
	"strandline/internal/cluster"
)

// readForFollower records a follower's progress and then reads, so the answer carries
// the high watermark that this fetch produced.
func (rd *reader) readForFollower(r *role, req ReadRequest) (ReadResult, error) {
	tombstones := rd.log.CompactedTombstonesBelow()
	electable, err := rd.recordFollowerFetch(r, req, tombstones)
	if err != nil {
		return ReadResult{}, err
	}
	if !electable && req.Offset < tombstones && rd.followersCopyFromStart() {
		// The follower would empty its log (P10), which may have the only sound copy of offsets that are damaged here.
		if err := rd.checkUndamaged(0); err != nil {
			return ReadResult{}, err
		}
	}
	var result ReadResult
	if req.TakesReferences && electable {
		result, err = rd.readBundleReferences(req)
	} else {
		result, err = rd.readLocal(req)
	}
	switch {
	case err != nil:
		return ReadResult{}, err
	case result.Remote:
		return ReadResult{}, rd.wrap(ErrMovedToTier, nil)
	case rd.role.Load().LeaderEpoch != r.LeaderEpoch:
		result.Release() // the bytes may be from after a truncation
		return ReadResult{}, rd.wrap(ErrNotLeader, nil)
	}
	// An electable follower has every record below the high watermark, so it has
	// missed no tombstone and must not start over (P10).
	if !electable {
		// If compaction removed more tombstones during the read, discard the data: it does not match the new
		// TombstonesBelow.
		if result.TombstonesBelow = rd.log.CompactedTombstonesBelow(); result.TombstonesBelow != tombstones {
			result.Release()
			result.Bytes, result.NextOffset = 0, req.Offset
		}
	}
	if result.Bytes > 0 {
		result.Basis = rd.basisForFollower(req.Offset)
	}
	if r.keepsUp(req.Replica) {
		rd.traffic.Load.Add(load.Replicated, result.Bytes)
	}
	// Send the segment boundaries. A follower that is catching up also gets the segment that contains its fetch offset,
	// because it needs that segment's age.
	result.Boundaries = rd.log.raw().Boundaries(req.Offset, result.NextOffset, !electable)
	result.Again = rd.settings.Load().Bucket || req.Offset < rd.log.EndOffset()
	result.WatermarkMayWait = rd.watermarkMayWait(r, req.Replica)
	return result, nil
}

// watermarkMayWait reports whether a follower can do with a late high watermark. It cannot in three cases:
//   - The follower of a bucket topic serves consumers.
//   - A follower outside the ISR needs the high watermark for its throttle.
//   - The ISR would be below its minimum without this leader. The next leader could then not raise its high watermark
//     (P8), so it would hide the committed records that it had not been told of.
func (rd *reader) watermarkMayWait(r *role, follower cluster.BrokerID) bool {
	settings := rd.settings.Load()
	return !settings.Bucket && slices.Contains(r.ISR, follower) && len(r.ISR) > r.minISR(settings)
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

// readBundleReferences answers a follower that accepts bundle references instead of batch bytes.
func (rd *reader) readBundleReferences(req ReadRequest) (ReadResult, error) {
	refs, next := rd.findReferences(&req)
	if len(refs) > 0 {
		return rd.withWatermarks(req, rd.bounds(), ReadResult{References: refs, NextOffset: next}), nil
	}
	req.below = &next
	return rd.readLocal(req)
}
