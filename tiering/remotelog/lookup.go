package remotelog

import (
	"context"
	"errors"
	"fmt"

	"strandline/broker/partition"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
)

// timestampLookupReadBytes is how many bytes are requested at once in the search for one batch.
const timestampLookupReadBytes = 64 << 10

// OffsetForTimestamp implements partition.RemoteLog.
func (l *Log) OffsetForTimestamp(
	ctx context.Context, tp cluster.TopicPartition, ts int64, from cluster.Offset,
) (partition.TimestampOffset, bool, error) {
	for {
		var found partition.TimestampOffset
		var end cluster.Offset
		ok, err := l.withSegment(ctx, tp, func() (catalog.Segment, bool, error) {
			return l.cfg.Catalog.FindTimestamp(tp, ts, from)
		}, func(seg catalog.Segment) error {
			var err error
			end = seg.End
			return retryIfCacheDamaged(func(final bool) error {
				found, err = l.findTimestampInSegment(ctx, seg, ts, from, final)
				return err
			})
		})
		switch {
		case errors.Is(err, errPastLastBatch) && end > from:
			from = end // this segment's matching records are below from, or were removed
		case err != nil:
			return partition.TimestampOffset{}, false, remoteError(ctx, err)
		default:
			return found, ok, nil
		}
	}
}

func (l *Log) findTimestampInSegment(
	ctx context.Context, seg catalog.Segment, ts int64, from cluster.Offset, isLastAttempt bool,
) (partition.TimestampOffset, error) {
	none := partition.TimestampOffset{}
	if err := ctx.Err(); err != nil {
		return none, err // a download would outlive the lookup (R3)
	}
	x, err := l.loadIndexForBatchRead(ctx, seg)
	if err != nil {
		return none, err
	}
	where, ok := x.FindTimestamp(ts, from)
	if !ok {
		return none, errPastLastBatch
	}
	r := l.newObjectRead(ctx, seg, x.WithoutLookupTables())
	r.final = isLastAttempt
	chunk := l.cfg.ChunkBytes
	to := min(max(where.Start+timestampLookupReadBytes, where.End), (where.Start/chunk+randomReadChunks)*chunk)
	if err := r.loadChunks(where.Start, to); err != nil {
		return none, err
	}
	defer r.v.release()
	w := r.newWalker(where.Start)
	decoder := recordbatch.NewDecoder(0)
	for {
		b, err := r.find(w, func(b batchHeader) bool { return b.maxTimestamp >= ts && b.next > from })
		if err != nil {
			return none, err
		}
		if err := r.loadMoreChunks(b.position, b.end()); err != nil {
			return none, err
		}
		data := make([]byte, b.bytes)
		if err := r.v.readAt(data, b.position); err != nil {
			return none, r.discardDamagedChunks(err)
		}
		whole, _, err := recordbatch.First(data)
		if err != nil {
			return none, r.discardDamagedChunks(err)
		}
		o, t, ok, err := recordbatch.OffsetForTimestampFrom(whole, ts, from, decoder)
		if err != nil {
			return none, fmt.Errorf("object %q, position %d: %w", seg.Key, b.position, err)
		}
		if ok {
			return partition.TimestampOffset{Offset: o, Timestamp: t, LeaderEpoch: b.leaderEpoch}, nil
		}
	}
}

// State implements partition.RemoteLog.
func (l *Log) State(ctx context.Context, tp cluster.TopicPartition) (partition.RemoteState, error) {
	sum, ok := l.summary(tp)
	if !ok {
		return partition.RemoteState{}, nil
	}
	state := partition.RemoteState{End: sum.RemoteEnd}
	_, err := l.withSegment(ctx, tp, func() (catalog.Segment, bool, error) {
		return l.cfg.Catalog.FindOffset(tp, sum.RemoteEnd-1)
	}, func(seg catalog.Segment) error {
		x, err := l.index(ctx, seg)
		if err == nil {
			state.End = seg.End // a merge with later objects may have moved the end offset
			state.Epochs, state.ProducerSnapshot = l.epochHistory(ctx, tp, x.Epochs(), sum.LogStart), x.ProducerSnapshot()
			state.Aborted = x.Aborted(seg.End, seg.End)
		}
		return err
	})
	if errors.Is(err, ErrMissingObject) && l.isAttached(tp.Topic) {
		// The source has deleted the last object, and a branch's own records still need new replicas. They can do without
		// the producer state, because no inherited producer writes here (attach A5).
		state.Epochs = []leaderepoch.Entry{{Epoch: sum.LastEpoch, Start: sum.RemoteEnd - 1}}
		return state, nil
	}
	if err != nil && !errors.Is(ctx.Err(), context.Canceled) {
		l.stateFailures.Add(1)
	}
	return state, remoteError(ctx, err)
}

// StateFailures returns how many calls of State have failed. Each failure delays a replica that needs the remote state.
func (l *Log) StateFailures() int64 { return l.stateFailures.Load() }

// EpochEnd implements partition.RemoteLog. It returns false if the epoch ends inside an object whose index is not in
// memory. It then loads that index in the background, so that a later call succeeds.
func (l *Log) EpochEnd(
	tp cluster.TopicPartition, epoch cluster.LeaderEpoch,
) (cluster.LeaderEpoch, cluster.Offset, bool) {
	none := cluster.NoLeaderEpoch
	seg, ok, err := l.cfg.Catalog.FindEpoch(tp, epoch)
	if err != nil || !ok {
		return none, cluster.NoOffset, false
	}
	if seg.Object.LastEpoch <= epoch {
		// The next segment starts with a later epoch, or is not remote yet.
		return seg.Object.LastEpoch, seg.End, true
	}
	x := l.indexes.get(seg.ID)
	if x == nil {
		l.loadIndexInBackground(tp, seg)
		return none, cluster.NoOffset, false
	}
	return leaderepoch.FromEntries(x.Epochs()).EndOffset(epoch, seg.End)
}
