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
func (p *Partition) ListOffset(ctx context.Context, req ListOffsetRequest) (ListOffsetResult, error) {
	r, err := p.requireReadableRole(req.CurrentLeaderEpoch, req.AnyReplica)
	if err != nil {
		return noOffset, err
	}
	b := p.consistentBounds()
	bound := b.visibleEnd(req.Replica, req.ReadCommitted)
	switch req.Timestamp {
	case LatestTimestamp:
		if req.Replica < 0 && b.highWatermark < r.epochStart {
			return noOffset, p.offsetNotAvailableError(b, r)
		}
		if req.ReadCommitted && req.Replica < 0 && p.lastStableUnconfirmed(b) {
			return noOffset, fmt.Errorf("%s: %w: the followers have not confirmed log start offset %d",
				p.name, ErrOffsetNotAvailable, b.start)
		}
		latest, ok := p.log.LatestEpoch()
		if !ok {
			latest.Epoch = cluster.NoLeaderEpoch
		}
		return ListOffsetResult{Offset: bound, Timestamp: -1, LeaderEpoch: latest.Epoch}, nil
	case EarliestTimestamp:
		return p.offsetWithEpoch(b.start), nil
	case EarliestLocalTimestamp:
		return p.offsetWithEpoch(max(p.log.LocalStartOffset(), b.start)), nil
	case LatestTieredTimestamp:
		if end := p.remoteEnd(); end > b.start {
			return p.offsetWithEpoch(end - 1), nil
		}
		return noOffset, nil
	case EarliestPendingUpload:
		if !p.settings.Load().Tiered {
			return noOffset, nil
		}
		return p.offsetWithEpoch(max(p.remoteEnd(), b.start)), nil
	case MaxTimestamp:
		found, ok, err := p.findMaxTimestamp(ctx, bound)
		if err != nil || !ok {
			return noOffset, err
		}
		return ListOffsetResult(found), nil
	}
	if req.Timestamp < 0 {
		return noOffset, fmt.Errorf("%s: %w: special timestamp %d", p.name, ErrUnsupportedTimestamp, req.Timestamp)
	}
	found, ok, err := p.findByTimestamp(ctx, req.Timestamp, bound)
	switch {
	case err != nil:
		return noOffset, err
	case ok:
		return ListOffsetResult(found), nil
	case req.Replica < 0 && b.highWatermark < r.epochStart:
		return noOffset, p.offsetNotAvailableError(b, r)
	}
	return noOffset, nil
}

// mapOffsetLookupError maps the error of an offset lookup. A batch that cannot be decompressed does not take the
// replica offline, because a client may have written it that way.
func (p *Partition) mapOffsetLookupError(err error) error {
	if errors.Is(err, recordbatch.ErrCorrupt) {
		return p.wrap(ErrCorruptBatch, err)
	}
	return p.handleLogError(err)
}

func (rep *replica) offsetNotAvailableError(b readBounds, r *role) error {
	return fmt.Errorf("%s: %w: high watermark %d, leader since %d",
		rep.name, ErrOffsetNotAvailable, b.highWatermark, r.epochStart)
}

// offsetWithEpoch pairs an offset with its leader epoch. The log end offset gets the latest epoch.
func (p *Partition) offsetWithEpoch(o cluster.Offset) ListOffsetResult {
	result := ListOffsetResult{Offset: o, Timestamp: -1, LeaderEpoch: cluster.NoLeaderEpoch}
	if epoch, ok := p.log.EpochAt(o); ok {
		result.LeaderEpoch = epoch
	} else if latest, ok := p.log.LatestEpoch(); ok && o >= p.log.EndOffset() {
		result.LeaderEpoch = latest.Epoch
	}
	return result
}

// findMaxTimestamp finds the first record with the highest timestamp among the offsets below bound. Timestamps are not
// monotonic, so that record may be in the remote tier. It is found by an exponential search and then a binary search
// over timestamps, starting at the highest local timestamp.
func (p *Partition) findMaxTimestamp(ctx context.Context, bound cluster.Offset) (TimestampOffset, bool, error) {
	here, ok, err := p.log.MaxTimestamp(bound)
	if err != nil || p.cfg.Remote == nil || p.log.StartOffset() >= p.firstLocalReadOffset() {
		return TimestampOffset{
			Offset:      here.Offset,
			Timestamp:   here.Timestamp,
			LeaderEpoch: here.LeaderEpoch,
		}, ok, p.mapOffsetLookupError(err)
	}
	found, ok, err := p.findByTimestamp(ctx, max(0, here.Timestamp), bound)
	if err == nil && !ok && here.Offset < p.remoteOnlyEndOffset() { // the tier has removed that record
		found, ok, err = p.findByTimestamp(ctx, 0, bound)
	}
	if err != nil || !ok {
		return TimestampOffset{}, false, err
	}
	none := int64(math.MaxInt64) // no record has this timestamp or a higher one
	for step := int64(1); found.Timestamp < none-step; step *= 2 {
		later, ok, err := p.findByTimestamp(ctx, found.Timestamp+step, bound)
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
		later, ok, err := p.findByTimestamp(ctx, middle, bound)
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
func (p *Partition) findByTimestamp(
	ctx context.Context, ts int64, bound cluster.Offset,
) (TimestampOffset, bool, error) {
	firstLocal := func() cluster.Offset { return max(p.firstLocalReadOffset(), p.storedDamageEnd()) }
	for range readAttemptsMax {
		start, local := p.log.StartOffset(), firstLocal()
		if p.cfg.Remote != nil && start < local {
			found, ok, err := p.cfg.Remote.OffsetForTimestamp(ctx, p.cfg.TopicPartition, ts, start)
			if err != nil {
				return TimestampOffset{}, false, p.mapRemoteError(ctx, err)
			}
			if ok && found.Offset < local {
				return found, found.Offset < bound, nil
			}
		}
		found, ok, err := p.log.OffsetForTimestamp(ts, max(p.remoteOnlyEndOffset(), p.storedDamageEnd()), bound)
		if p.cfg.Remote != nil && firstLocal() != local {
			continue
		}
		if err != nil || !ok {
			return TimestampOffset{}, false, p.mapOffsetLookupError(err)
		}
		return TimestampOffset{Offset: found.Offset, Timestamp: found.Timestamp, LeaderEpoch: found.LeaderEpoch}, true, nil
	}
	return TimestampOffset{}, false, p.wrap(ErrOffsetNotAvailable, nil)
}
