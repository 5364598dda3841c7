package partition

import (
	"context"
	"errors"
	"sort"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
)

// Read reads the local log and never blocks on the remote tier. The result is empty if the offset lies between the
// reader's limit (the high watermark or last stable offset) and the log end offset.
func (rd *reader) Read(req ReadRequest) (ReadResult, error) {
	r, err := rd.requireReadableRole(req.CurrentLeaderEpoch, rd.followerMayServe(req))
	if err != nil {
		return ReadResult{}, err
	}
	if rd.attached() {
		return rd.readAttached(r, req)
	}
	if req.LastFetchedEpoch >= 0 {
		diverging, err := rd.findDivergence(req)
		if err == nil && diverging == nil {
			diverging, err = rd.findLostBasis(req)
		}
		if err != nil || diverging != nil {
			b := rd.bounds()
			return rd.withWatermarks(req, b, ReadResult{Diverging: diverging}), err
		}
	}
	if req.Replica < 0 {
		return rd.readLocal(req)
	}
	result, err := rd.readForFollower(r, req)
	if err != nil {
		result = rd.withWatermarks(req, rd.bounds(), result)
	}
	return result, err
}

// followerMayServe reports whether a follower may answer a consumer's read. Offsets past its log are left to the
// leader, because ErrOffsetOutOfRange from a lagging follower could make the consumer reset a valid position.
func (rd *reader) followerMayServe(req ReadRequest) bool {
	return req.AnyReplica && req.Replica < 0 && (req.PastEnd || req.Offset <= rd.log.EndOffset())
}

// readAttemptsMax bounds how often a read restarts because its segment was trimmed meanwhile. Two
// attempts suffice unless trims follow each other without a break.
const readAttemptsMax = 4

func (rd *reader) readLocal(req ReadRequest) (ReadResult, error) {
	for range readAttemptsMax {
		b := rd.bounds()
		if req.Offset < b.start || req.Offset > b.end {
			return rd.withWatermarks(req, b, ReadResult{}), rd.offsetOutOfRangeError(req.Offset, b)
		}
		bound := b.visibleEnd(req.Replica, req.ReadCommitted)
		if req.below != nil {
			bound = min(bound, *req.below)
		}
		if req.Offset >= bound {
			return rd.withWatermarks(req, b, ReadResult{}), nil
		}
		if local := rd.firstLocalReadOffset(); req.Offset < local {
			if req.Offset < rd.log.StartOffset() {
				continue // deleted since the bounds were taken
			}
			if req.Offset < rd.remoteEnd() || rd.attached() {
				return rd.withWatermarks(req, b, ReadResult{Remote: true, Tier: Remote}), nil
			}
			if req.Offset < rd.remoteOnlyEndOffset() || rd.uploadingCompactedLog() {
				break // a repair of the catalog, or another replica's import, will bring the offset
			}
			req.Offset = local // neither tier has the offset: go on with the next record
		}
		slice, err := rd.readLogSlice(&req, bound)
		switch {
		case err == nil:
			return rd.withWatermarks(req, b, ReadResult{
				Regions:    slice.Regions,
				Bytes:      int(slice.Bytes),
				NextOffset: slice.NextOffset,
				More:       slice.NextOffset < bound,
				Aborted:    slice.Aborted,
			}), nil
		case errors.Is(err, locallog.ErrNotLocal), errors.Is(err, locallog.ErrOffsetOutOfRange):
			continue // trimmed since the bounds were taken
		case isDamage(err) && req.Offset < rd.storedCopyEnd():
			return rd.withWatermarks(req, b, ReadResult{Remote: true, Tier: Remote}), nil
		}
		return ReadResult{}, rd.handleLogError(err)
	}
	return ReadResult{}, rd.offsetNotFoundError(req.Offset)
}

// readLogSlice reads local batches below a bound.
func (rd *reader) readLogSlice(req *ReadRequest, bound cluster.Offset) (locallog.Slice, error) {
	if !req.ReadCommitted || req.Replica >= 0 {
		return rd.log.Read(req.Offset, bound, req.MaxBytes, req.MinOneBatch)
	}
	rd.log.moving.RLock()
	defer rd.log.moving.RUnlock()
	bound = min(bound, rd.LastStableOffset()) // a truncation may have removed a marker meanwhile
	return rd.log.raw().ReadCommitted(req.Offset, bound, req.MaxBytes, req.MinOneBatch)
}

// withWatermarks adds the partition's watermarks and log start offset to a read's result.
func (rd *reader) withWatermarks(req ReadRequest, b readBounds, r ReadResult) ReadResult {
	r.HighWatermark = b.highWatermark
	r.LastStableOffset = b.stable
	r.LogStartOffset = b.start
	if req.ReadCommitted && req.Replica < 0 && rd.lastStableUnconfirmed(b) {
		r.LastStableOffset = cluster.NoOffset
	}
	if r.NextOffset == 0 {
		r.NextOffset = req.Offset
	}
	return r
}

// ReadRemote reads from the remote tier after Read has set ReadResult.Remote. It blocks, so callers run several
// concurrently. If ctx ends first, it returns ErrRemoteTimeout and the download continues into the cache.
func (rd *reader) ReadRemote(ctx context.Context, req ReadRequest) (ReadResult, error) {
	for range readAttemptsMax {
		if _, err := rd.requireReadableRole(req.CurrentLeaderEpoch, rd.followerMayServe(req)); err != nil {
			return ReadResult{}, err
		}
		b := rd.bounds()
		if req.Offset < b.start || req.Offset > b.end {
			return ReadResult{}, rd.offsetOutOfRangeError(req.Offset, b)
		}
		if rd.cfg.Remote == nil || req.Offset >= min(rd.firstLocalReadOffset(), rd.remoteEnd()) {
			result, err := rd.readLocal(req)
			if err != nil || !result.Remote {
				return result, err
			}
		}
		bound := b.visibleEnd(req.Replica, req.ReadCommitted)
		slice, err := rd.cfg.Remote.Read(ctx, rd.cfg.TopicPartition, RemoteRead{
			Offset:      req.Offset,
			Bound:       bound,
			MaxBytes:    req.MaxBytes,
			MinOneBatch: req.MinOneBatch,
			Committed:   req.ReadCommitted && req.Replica < 0,
			SkipEmptied: req.Replica < 0,
			LocalFrom:   max(rd.firstLocalReadOffset(), req.Offset+1),
		})
		if errors.Is(err, ErrOffsetOutOfRange) {
			rd.refreshLogStart()
			continue // expired since the bounds were taken
		}
		if err != nil {
			return ReadResult{}, rd.mapRemoteError(ctx, err)
		}
		if len(slice.Regions) == 0 && slice.NextOffset > req.Offset && slice.NextOffset <= b.end {
			req.Offset = slice.NextOffset // the remote part ends with a hole
			continue
		}
		return rd.withWatermarks(req, b, ReadResult{
			Regions:    slice.Regions,
			Bytes:      slice.Bytes,
			NextOffset: slice.NextOffset,
			More:       slice.NextOffset < bound,
			Aborted:    slice.Aborted,
			Tier:       Remote,
		}), nil
	}
	return ReadResult{}, rd.offsetNotFoundError(req.Offset)
}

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
