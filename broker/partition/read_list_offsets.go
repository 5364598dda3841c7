package partition

import (
	"context"
	"errors"
	"fmt"
	"math"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

var noOffset = ListOffsetResult{Offset: cluster.NoOffset, Timestamp: -1, LeaderEpoch: cluster.NoLeaderEpoch}

// ListOffset answers ListOffsets over both tiers. Only a lookup by timestamp in a
// partition with remote segments may block.
func (rd *reader) ListOffset(ctx context.Context, req ListOffsetRequest) (ListOffsetResult, error) {
	r, err := rd.requireReadableRole(req.CurrentLeaderEpoch, req.AnyReplica)
	if err != nil {
		return noOffset, err
	}
	b := rd.bounds()
	bound := b.visibleEnd(req.Replica, req.ReadCommitted)
	switch req.Timestamp {
	case LatestTimestamp:
		if req.Replica < 0 && b.highWatermark < r.epochStart {
			return noOffset, rd.offsetNotAvailableError(b, r)
		}
		if req.ReadCommitted && req.Replica < 0 && rd.lastStableUnconfirmed(b) {
			return noOffset, fmt.Errorf("%s: %w: the followers have not confirmed log start offset %d",
				rd.name, ErrOffsetNotAvailable, b.start)
		}
		latest, ok := rd.log.LatestEpoch()
		if !ok {
			latest.Epoch = cluster.NoLeaderEpoch
		}
		return ListOffsetResult{Offset: bound, Timestamp: -1, LeaderEpoch: latest.Epoch}, nil
	case EarliestTimestamp:
		return rd.offsetWithEpoch(b.start), nil
	case EarliestLocalTimestamp:
		return rd.offsetWithEpoch(max(rd.log.LocalStartOffset(), b.start)), nil
	case LatestTieredTimestamp:
		if end := rd.remoteEnd(); end > b.start {
			return rd.offsetWithEpoch(end - 1), nil
		}
		return noOffset, nil
	case EarliestPendingUpload:
		if !rd.settings.Load().Tiered {
			return noOffset, nil
		}
		return rd.offsetWithEpoch(max(rd.remoteEnd(), b.start)), nil
	case MaxTimestamp:
		if req.Replica < 0 && b.highWatermark < r.epochStart {
			return noOffset, rd.offsetNotAvailableError(b, r)
		}
		found, ok, err := rd.findMaxTimestamp(ctx, bound)
		if err != nil || !ok {
			return noOffset, err
		}
		return ListOffsetResult(found), nil
	}
	if req.Timestamp < 0 {
		return noOffset, fmt.Errorf("%s: %w: special timestamp %d", rd.name, ErrUnsupportedTimestamp, req.Timestamp)
	}
	found, ok, err := rd.findByTimestamp(ctx, req.Timestamp, bound)
	switch {
	case err != nil:
		return noOffset, err
	case ok:
		return ListOffsetResult(found), nil
	case req.Replica < 0 && b.highWatermark < r.epochStart:
		return noOffset, rd.offsetNotAvailableError(b, r)
	}
	return noOffset, nil
}

// mapOffsetLookupError maps the error of an offset lookup. A batch that cannot be decompressed does not take the
// replica offline, because a client may have written it that way.
func (rd *reader) mapOffsetLookupError(err error) error {
	if errors.Is(err, recordbatch.ErrCorrupt) {
		return rd.wrap(ErrCorruptBatch, err)
	}
	return rd.handleLogError(err)
}

// offsetWithEpoch pairs an offset with its leader epoch. The log end offset gets the latest epoch.
func (rd *reader) offsetWithEpoch(o cluster.Offset) ListOffsetResult {
	result := ListOffsetResult{Offset: o, Timestamp: -1, LeaderEpoch: cluster.NoLeaderEpoch}
	if epoch, ok := rd.log.EpochAt(o); ok {
		result.LeaderEpoch = epoch
	} else if latest, ok := rd.log.LatestEpoch(); ok && o >= rd.log.EndOffset() {
		result.LeaderEpoch = latest.Epoch
	}
	return result
}

// findMaxTimestamp finds the first record with the highest timestamp among the offsets below bound. Timestamps are not
// monotonic, so that record may be in the remote tier. It is found by an exponential search and then a binary search
// over timestamps, starting at the highest local timestamp.
func (rd *reader) findMaxTimestamp(ctx context.Context, bound cluster.Offset) (TimestampOffset, bool, error) {
	here, ok, err := rd.log.MaxTimestamp(bound)
	if err != nil || rd.cfg.Remote == nil || rd.log.StartOffset() >= rd.firstLocalReadOffset() {
		return TimestampOffset{
			Offset:      here.Offset,
			Timestamp:   here.Timestamp,
			LeaderEpoch: here.LeaderEpoch,
		}, ok, rd.mapOffsetLookupError(err)
	}
	found, ok, err := rd.findByTimestamp(ctx, max(0, here.Timestamp), bound)
	if err == nil && !ok && here.Offset < rd.remoteOnlyEndOffset() { // the tier has removed that record
		found, ok, err = rd.findByTimestamp(ctx, 0, bound)
	}
	if err != nil || !ok {
		return TimestampOffset{}, false, err
	}
	none := int64(math.MaxInt64) // no record has this timestamp or a higher one
	for step := int64(1); found.Timestamp < none-step; step *= 2 {
		later, ok, err := rd.findByTimestamp(ctx, found.Timestamp+step, bound)
		if err != nil {
			return TimestampOffset{}, false, err
		}
		if !ok {
			none = found.Timestamp + step
			break
		}
		found = later
	}
	for found.Timestamp+1 < none {
		middle := found.Timestamp + (none-found.Timestamp)/2
		later, ok, err := rd.findByTimestamp(ctx, middle, bound)
		switch {
		case err != nil:
			return TimestampOffset{}, false, err
		case ok:
			found = later
		default:
			none = middle
		}
	}
	return found, true, nil
}

// findByTimestamp finds the first record below bound with a timestamp of at least ts. It searches
// the tier and then the local log, which leave no gap (I4). It starts over if local
// segments were trimmed or the floor moved between the two searches.
func (rd *reader) findByTimestamp(
	ctx context.Context, ts int64, bound cluster.Offset,
) (TimestampOffset, bool, error) {
	firstLocal := func() cluster.Offset { return max(rd.firstLocalReadOffset(), rd.storedDamageEnd()) }
	for range readAttemptsMax {
		start, local := rd.log.StartOffset(), firstLocal()
		if rd.cfg.Remote != nil && start < local {
			found, ok, err := rd.cfg.Remote.OffsetForTimestamp(ctx, rd.cfg.TopicPartition, ts, start)
			if err != nil {
				return TimestampOffset{}, false, rd.mapRemoteError(ctx, err)
			}
			if ok && found.Offset < local {
				return found, found.Offset < bound, nil
			}
		}
		found, ok, err := rd.log.OffsetForTimestamp(ts, max(rd.remoteOnlyEndOffset(), rd.storedDamageEnd()), bound)
		if rd.cfg.Remote != nil && firstLocal() != local {
			continue
		}
		if err != nil || !ok {
			return TimestampOffset{}, false, rd.mapOffsetLookupError(err)
		}
		return TimestampOffset{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.LeaderEpoch}, true, nil
	}
	return TimestampOffset{}, false, rd.wrap(ErrOffsetNotAvailable, nil)
}
