package partition

import (
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

// readRemoteBatches appends the next remote batches below a bound to dst. For a topic that is compacted in the tier,
// it leaves aborted batches out. The log may have forgotten their abort, or the tier may remove it during the copy.
func (v *tierView) readRemoteBatches(
	ctx context.Context, dst []byte, from, bound cluster.Offset,
) (_ []byte, next cluster.Offset, err error) {
	slice, err := v.cfg.Remote.Read(ctx, v.cfg.TopicPartition, RemoteRead{
		Offset:      from,
		Bound:       math.MaxInt64, // only the next batch shows that a gap reaches the bound
		MaxBytes:    backfillStepBytes,
		MinOneBatch: true,
		Committed:   v.settings.Load().TierCompacted,
		LocalFrom:   bound,
	})
	switch {
	case errors.Is(err, ErrOffsetOutOfRange): // retention has deleted the offset meanwhile
		return dst, from, locallog.ErrSourceChanged
	case err != nil:
		return dst, from, v.mapRemoteError(ctx, err)
	}
	defer (&ReadResult{Regions: slice.Regions}).Release()
	rest, err := appendRegions(nil, slice.Regions)
	for err == nil && len(rest) > 0 {
		var b recordbatch.Batch
		switch b, rest, err = recordbatch.First(rest); {
		case err != nil, b.BaseOffset() >= bound:
		case b.NextOffset() > bound:
			err = fmt.Errorf("%s: %w: the batch at offset %d reaches into the local log", v.name, ErrRemote, b.BaseOffset())
		case !isAborted(b, slice.Aborted):
			dst = append(dst, b...)
		}
	}
	return dst, slice.NextOffset, err
}

// isAborted reports whether a batch has the records of one of the transactions.
func isAborted(b recordbatch.Batch, txns []producerstate.AbortedTxn) bool {
	return b.IsTransactional() && !b.IsControl() && slices.ContainsFunc(txns, func(t producerstate.AbortedTxn) bool {
		return t.ProducerID == b.ProducerID() && t.First <= b.BaseOffset() && b.BaseOffset() < t.Last
	})
}

// UploadedOutcome returns how an open transaction had ended before its marker was lost. That is known only if the tier
// has its first record, since only decided records are uploaded (P5). Only then does it read the object store.
func (v *tierView) UploadedOutcome(ctx context.Context, t producerstate.OpenTxn) (commit, known bool, _ error) {
	if end := v.remoteEnd(); t.First >= end || end <= v.catalogLogStartOffset() {
		return false, false, nil
	}
	state, err := v.cfg.Remote.State(ctx, v.cfg.TopicPartition)
	if err != nil {
		return false, false, v.mapRemoteError(ctx, err)
	}
	return state.committed(t), t.First < state.End, nil
}

// committed reports whether the tier records a commit of a transaction that has no marker below End.
func (r RemoteState) committed(t producerstate.OpenTxn) bool {
	return t.First < r.End &&
		!slices.ContainsFunc(r.Aborted, func(a producerstate.AbortedTxn) bool { return a.ProducerID == t.ProducerID })
}
