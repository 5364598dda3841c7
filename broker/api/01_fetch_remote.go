package api

import (
	"context"
	"errors"
	"time"

	"strandline/broker/partition"
)

// remoteCacheWait is how long a fetch that already has enough data waits for cached
// remote data.
const remoteCacheWait = 10 * time.Millisecond

// readRemote reads all partitions in the remote tier in parallel, within the budget that
// readLocal reserved. It returns when all are done or remoteTimeout has passed.
func (f *fetchState) readRemote(parent context.Context) {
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
	for pending > 0 {
		select {
		case a := <-answers:
			pending--
			f.mergeRemoteResult(&f.parts[a.part], a.result, a.err)
			if pending > 0 && ctx.Err() == nil && f.hasEnough() {
				over.Reset(min(remoteCacheWait, f.remoteTimeout()))
			}
		case <-over.C:
			cancel()
		}
	}
	for i := range f.parts {
		if r := &f.parts[i].result; r.Remote { // the partition got no budget, or the store was too slow
			r.More = true
		}
	}
	f.trimToMaxBytes()
	if f.bytes == 0 && !f.failed && parent.Err() == nil {
		f.rereadLocal()
	}
}

// remoteTimeout is how long the remote tier may take.
func (f *fetchState) remoteTimeout() time.Duration {
	left := max(time.Until(f.deadline), 0)
	if f.hasEnough() {
		return min(left, remoteCacheWait)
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
