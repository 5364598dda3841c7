package api

import (
	"context"
	"errors"
	"time"

	"strandline/broker/fetchsession"
	"strandline/broker/partition"
)

// remoteCacheWait is how long a fetch that already has enough data, or an error to report, waits for cached
// remote data. Its downloads go on, so a later fetch finds their records.
const remoteCacheWait = 10 * time.Millisecond

// omissionWaitMin is the shortest wait to which A8 applies. A healthy store often outlasts shorter ones, and kafka-go
// reconnects after each such response.
const omissionWaitMin = time.Second

// extendedWaitBelow bounds the waits that remote.fetch.max.wait.ms extends. kafka-go and kafkajs ask for 5 s or more by
// default, and give up on a response that comes much later.
const extendedWaitBelow = 5 * time.Second

// awaitsTier reports whether the partition has records in the remote tier that this fetch has not read yet.
func (p *fetchPartition) awaitsTier() bool {
	return p.result.Remote && p.code == codeNone && p.redirect == nil
}

// countAwaitingTier counts the partitions that await the remote tier.
func (f *fetchState) countAwaitingTier() int {
	count := 0
	for i := range f.parts {
		if f.parts[i].awaitsTier() {
			count++
		}
	}
	return count
}

// pollsLocalPartitions reports whether the fetch must look for new local records while it waits for the store. A client
// without min_bytes expects those at once (A7).
func (f *fetchState) pollsLocalPartitions() bool {
	return f.minBytes <= 0 && f.countAwaitingTier() < len(f.parts)+f.session.quiet
}

// omitsSlowPartition reports whether A8 applies to this request. Version 0 has no throttle time.
func (f *fetchState) omitsSlowPartition() bool {
	sessionless := f.req.Version < 7 || f.req.SessionEpoch == fetchsession.FinalEpoch
	wait := time.Duration(f.req.MaxWaitMillis) * time.Millisecond
	return f.req.Version > 0 && sessionless && len(f.parts) == 1 && wait >= omissionWaitMin
}

// extraWaitForTier returns by how much remote.fetch.max.wait.ms exceeds the client's wait. It applies only to fetches
// like those of brod:fetch, which raises an exception if its partition is omitted, and has no deadline of its own.
func (f *fetchState) extraWaitForTier() time.Duration {
	asked := time.Duration(f.req.MaxWaitMillis) * time.Millisecond
	if !f.omitsSlowPartition() || !f.parts[0].read.ReadCommitted || asked >= extendedWaitBelow {
		return 0
	}
	least := f.h.configLayers(f.img, nil).DynamicDuration("remote.fetch.max.wait.ms", f.h.cfg.Broker.RemoteFetchWait)
	return max(least-asked, 0)
}

// waitEnd returns when the fetch must be answered, given what it has read.
func (f *fetchState) waitEnd() time.Time {
	if f.tierWaitExtra > 0 && f.parts[0].awaitsTier() {
		return f.deadline.Add(f.tierWaitExtra)
	}
	return f.deadline
}

// omitIfTierWasSlow answers as Apache Kafka does under a quota: with a throttle time, and without the partition (A8).
// Each other answer harms a client:
//   - brod takes a partition without records for a gap from compaction, and skips a record.
//   - kafka-go hands KAFKA_STORAGE_ERROR to the application.
//   - kafkajs rejoins its group after NOT_LEADER_OR_FOLLOWER, and forgets a position that it has not committed.
//   - sarama reports a missing partition as an error, unless the response has a throttle time.
//   - kcat -e takes a lowered last stable offset for the end, and exits with success.
func (f *fetchState) omitIfTierWasSlow() {
	if f.omitsSlowPartition() && f.parts[0].awaitsTier() {
		f.parts[0].omitted = true
		f.throttleMillisMin = 1
		f.keepTurnForRetry()
	}
}

// spreadRemoteBudgets divides the bytes that readLocal has reserved among the remote partitions, if some got none.
// Otherwise one partition with a large limit would take them all, although a remote read often returns little. A share
// always has room for the topic's largest batch.
func (f *fetchState) spreadRemoteBudgets() {
	reserved, leftOut := 0, false
	for i := range f.parts {
		if p := &f.parts[i]; p.awaitsTier() {
			reserved += p.read.MaxBytes
			leftOut = leftOut || !p.readsRemote()
		}
	}
	if !leftOut {
		return
	}
	share := reserved / f.countAwaitingTier()
	for i := range f.parts {
		if p := &f.parts[i]; p.awaitsTier() {
			p.read.MaxBytes = min(max(share, p.partition.MaxBatchBytes()), p.maxBytes, reserved)
			reserved -= p.read.MaxBytes
		}
	}
}

// readRemote reads all partitions in the remote tier in parallel, within the budget that
// readLocal reserved. It returns when all are done, remoteTimeout has passed, or the server stops.
func (f *fetchState) readRemote(parent context.Context) (timedOut bool) {
	ctx, cancel := context.WithCancel(parent)
	defer cancel()
	type answer struct {
		part   int
		result partition.ReadResult
		err    error
	}
	pending := 0
	answers := make(chan answer, len(f.parts))
	for i := range f.parts {
		p := &f.parts[i]
		if !p.readsRemote() {
			continue
		}
		pending++
		go func(p *fetchPartition, read partition.ReadRequest) {
			result, err := p.partition.ReadRemote(ctx, read)
			answers <- answer{i, result, err}
		}(p, p.read)
	}
	over := time.NewTimer(f.remoteTimeout())
	defer over.Stop()
	draining := f.call.Draining
	for pending > 0 {
		select {
		case a := <-answers:
			pending--
			f.mergeRemoteResult(&f.parts[a.part], a.result, a.err)
			if pending > 0 && ctx.Err() == nil && f.hasEnough() {
				over.Reset(min(remoteCacheWait, f.remoteTimeout()))
			}
		case <-draining:
			draining = nil
			f.deadline = time.Time{}
			over.Reset(remoteCacheWait)
		case <-over.C:
			timedOut = true
			cancel()
		}
	}
	for i := range f.parts {
		if r := &f.parts[i].result; r.Remote { // the partition got no budget, or the store was too slow
			r.More = true
		}
	}
	f.trimToMaxBytes()
	if f.bytes == 0 && parent.Err() == nil {
		f.rereadLocal()
	}
	return timedOut
}

// remoteTimeout is how long the remote tier may take.
func (f *fetchState) remoteTimeout() time.Duration {
	left := max(time.Until(f.waitEnd()), 0)
	if f.hasEnough() {
		return min(left, remoteCacheWait)
	}
	if f.failed || f.pollsLocalPartitions() {
		return remoteCacheWait
	}
	// A client that does not wait still gets what is in the cache.
	return max(left, remoteCacheWait)
}

// mergeRemoteResult merges a remote result. A read that timed out leaves the partition
// empty and continues to fill the cache.
func (f *fetchState) mergeRemoteResult(p *fetchPartition, result partition.ReadResult, err error) {
	switch {
	case err == nil:
		p.result = result
		f.bytes += result.Bytes
	case errors.Is(err, partition.ErrRemoteTimeout), errors.Is(err, context.Canceled),
		errors.Is(err, context.DeadlineExceeded):
	default:
		p.code = f.readErrorCode(p, err)
		f.failed = true
		f.budgetWasted = true
	}
}

// trimToMaxBytes drops results that exceed the response limit. This is needed when the
// first batch was larger than its reserved budget (A3).
func (f *fetchState) trimToMaxBytes() {
	total := 0
	for i := range f.parts {
		r := &f.parts[i].result
		if r.Bytes == 0 {
			continue
		}
		if total > 0 && total+r.Bytes > f.maxBytes {
			f.bytes -= r.Bytes
			r.Release()
			r.Bytes, r.Aborted = 0, nil
			r.More = true
			continue
		}
		total += r.Bytes
	}
}

// rereadLocal reads the local partitions again after the remote reads, for which byte budget was reserved, returned
// nothing. Otherwise a slow object store could keep a local batch that exceeds the remaining budget from ever being
// returned.
func (f *fetchState) rereadLocal() {
	for i := range f.parts {
		p := &f.parts[i]
		if p.partition == nil || p.code != codeNone || p.redirect != nil || p.result.Remote || p.read.MinOneBatch {
			continue
		}
		p.read.MaxBytes, p.read.MinOneBatch = min(p.maxBytes, f.maxBytes-f.bytes), f.bytes == 0
		res, err := readLocalPartition(f, p)
		if err != nil {
			p.code = f.readErrorCode(p, err)
			f.failed = true
			continue
		}
		p.result.Release()
		p.result = res
		if f.bytes += res.Bytes; f.bytes >= f.maxBytes {
			return
		}
	}
}
