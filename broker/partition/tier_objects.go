package partition

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
)

// readRemoteBatches appends the next remote batches below a bound to dst.
func (v *tierView) readRemoteBatches(
	ctx context.Context, dst []byte, from, bound cluster.Offset,
) (_ []byte, next cluster.Offset, err error) {
	slice, err := v.cfg.Remote.Read(ctx, v.cfg.TopicPartition, RemoteRead{
		Offset:      from,
		Bound:       bound,
		MaxBytes:    backfillStepBytes,
		MinOneBatch: true,
	})
	switch {
	case errors.Is(err, ErrOffsetOutOfRange): // retention has deleted the offset meanwhile
		return dst, from, locallog.ErrSourceChanged
	case err != nil:
		return dst, from, v.mapRemoteError(ctx, err)
	}
	defer (&ReadResult{Regions: slice.Regions}).Release()
	if slice.NextOffset <= from {
		return dst, from, fmt.Errorf("%s: %w: the batch at offset %d reaches into the local log", v.name, ErrRemote, from)
	}
	dst, err = appendRegions(dst, slice.Regions)
	return dst, slice.NextOffset, err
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
