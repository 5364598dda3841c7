package partition

import (
	"context"
	"errors"
	"fmt"
	"time"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
)

const (
	// comparisonTimeout bounds all comparisons of one append. It is far below the clients' request timeouts.
	comparisonTimeout = 5 * time.Second
	// comparisonReadsMax bounds a partition's reads for comparisons. A read on a hung disk outlives its append, so each
	// retry would otherwise leave one more behind.
	comparisonReadsMax = 4
)

// comparisons is what an append has learnt about the stored batches whose sequence numbers it repeats.
type comparisons struct {
	found producerstate.Comparisons
	// truncations is the log's count when the comparisons were asked for. After another truncation, their offsets may
	// hold other batches.
	truncations int64
	// deadline is zero until the first comparison begins.
	deadline time.Time
}

// checkRepeat judges a client's batch whose sequence numbers the log has (P27). If it returns a
// producerstate.UncomparedError, the caller must release writeMu, call compare, and check the batch again.
func (pc *producerChecks) checkRepeat(req *AppendRequest, b recordbatch.Batch) (producerstate.CheckResult, error) {
	c := &req.compared
	if truncations := pc.log.changes.Load(); c.found == nil || c.truncations != truncations {
		c.found, c.truncations = producerstate.Comparisons{}, truncations
	}
	return pc.log.Producers().CheckRepeat(b, producerstate.Repeat{
		Comparisons:   c.found,
		Connection:    req.connection(),
		BehindRefusal: req.BehindRefusal,
	})
}

// compare compares the request's batch with the stored one at base, and notes the result in the request. It reads the
// disk, so writeMu must not be held.
func (pc *producerChecks) compare(req *AppendRequest, base cluster.Offset) error {
	c := &req.compared
	if c.deadline.IsZero() {
		c.deadline = time.Now().Add(comparisonTimeout)
	}
	ctx, cancel := context.WithDeadline(context.Background(), c.deadline)
	defer cancel()
	likeness := recordbatch.Undecided
	stored, err := pc.awaitStoredBatch(ctx, base)
	if stored != nil {
		likeness, err = recordbatch.Compare(ctx, req.Records, stored)
	}
	if errors.Is(err, context.DeadlineExceeded) {
		return fmt.Errorf("%s: %w: the batch at offset %d has its sequence numbers, and the comparison took over %v",
			pc.name, ErrSendAgain, base, comparisonTimeout)
	}
	if err != nil {
		return pc.wrap(ErrStorage, err)
	}
	c.found[base] = likeness
	return nil
}

// awaitStoredBatch is readStoredBatch, but returns when ctx ends.
func (pc *producerChecks) awaitStoredBatch(ctx context.Context, base cluster.Offset) (recordbatch.Batch, error) {
	select {
	case pc.comparisonReads <- struct{}{}:
	case <-ctx.Done():
		return nil, ctx.Err()
	}
	var (
		stored recordbatch.Batch
		err    error
	)
	done := make(chan struct{})
	go func() {
		defer close(done)
		stored, err = pc.readStoredBatch(base)
		<-pc.comparisonReads
	}()
	select {
	case <-done:
		return stored, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// readStoredBatch reads the batch that begins at base from the local log. It returns nil if that batch has left the
// disk, is compacted away or is damaged. An error means that another read may succeed.
func (pc *producerChecks) readStoredBatch(base cluster.Offset) (recordbatch.Batch, error) {
	var slice locallog.Slice
	_, err := pc.RunCopyStep(func(log *locallog.Log) (err error) {
		slice, err = log.ReadWith(base, locallog.ReadOptions{
			Bound:       log.EndOffset(),
			MaxBytes:    1,
			MinOneBatch: true,
			Verify:      true,
		})
		return err
	})
	if errors.Is(err, locallog.ErrOffsetOutOfRange) || errors.Is(err, locallog.ErrNotLocal) || isDamage(err) {
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	defer slice.Release()
	data, err := appendRegions(nil, slice.Regions)
	if err != nil {
		return nil, err
	}
	stored, _, err := recordbatch.First(data)
	if err != nil || stored.BaseOffset() != base || stored.Verify() != nil {
		return nil, nil
	}
	return stored, nil
}
