package archive

import (
	"context"
	"fmt"
	"slices"
	"time"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

const (
	// inFlightBytesTarget is how many bytes of one partition must be in flight to saturate the connections to
	// the store. Above it, at most two uploads run, so that one can send while the other pauses.
	inFlightBytesTarget = 1 << 30
	// deadlineSafetyFactor limits a partition's bytes in flight to 1/8 of the bytes that can be sent within the deadline.
	deadlineSafetyFactor = 8
)

// uploadPipeline runs several uploads of one partition at once, and publishes them in
// order (A2). Only the worker that runs the partition calls its methods.
type uploadPipeline struct {
	a         *Archiver
	t         *partitionTask
	r         Replica
	epoch     cluster.LeaderEpoch
	importing bool

	published cluster.Offset   // end of the published records, where the oldest attempt starts
	attempts  []*uploadAttempt // uploads in flight; each but the first holds an extra upload slot
	bytes     int64            // total size of the uploads in flight
	// budget is how many bytes may be in flight at the speed last seen (A10). It starts at
	// zero, so the first segment is uploaded alone.
	budget float64
}

// run uploads first and the segments that follow it. It ends at the first failure, when
// nothing is left, or when another partition needs the worker.
func (p *uploadPipeline) run(ctx context.Context, first locallog.SegmentInfo) error {
	flying, cancel := context.WithCancel(ctx)
	defer func() {
		cancel()
		for len(p.attempts) > 0 {
			p.keepIntentForRetry(ctx, p.awaitOldest())
		}
	}()
	layout, err := p.a.cfg.Ownership.Check(ctx)
	if err != nil {
		p.a.health.ownershipCheckFailed(err)
		return err
	}
	p.startUpload(flying, layout, first)
	for len(p.attempts) > 0 {
		f := p.attempts[0]
		<-f.done
		if f.err != nil {
			p.t.timeout.Failed(f.err)
			return f.err
		}
		if err := p.publish(ctx); err != nil {
			return err
		}
		p.startDueUploads(flying)
	}
	return nil
}

// nextOffset returns the offset at which the next upload starts.
func (p *uploadPipeline) nextOffset() cluster.Offset {
	if n := len(p.attempts); n > 0 {
		return p.attempts[n-1].in.span.End
	}
	return p.published
}

// startDueUploads starts as many pending uploads as the limits allow. On an error it just returns; the error is
// reported the next time that a worker processes the partition.
func (p *uploadPipeline) startDueUploads(ctx context.Context) {
	a := p.a
	if _, hosted := a.replica(p.t.tp); !hosted || a.workersContended() || a.health.Err() != nil || a.cfg.Permit() != nil {
		return
	}
	layout, err := a.cfg.Ownership.Check(ctx)
	s := a.uploadStateOf(p.r)
	if err != nil || len(s.archivable) == 0 || s.epoch != p.epoch || s.summary.Importing() != p.importing {
		return
	}
	s.tailBytes = localBytesFromOffset(p.r, s.archivable[len(s.archivable)-1].Next)
	for {
		from := p.nextOffset()
		for len(s.archivable) > 0 && s.archivable[0].Next <= from {
			s.archivable = s.archivable[1:]
		}
		// A pipeline marks either all or none of its objects as imported, so it must stop at the import's end offset.
		if s.summary.RemoteEnd > from || (p.importing && from >= s.summary.ImportEnd) || nextAction(s) != actionUpload {
			return
		}
		segment, found, _ := firstSegmentWithBatches(p.r, s.archivable, from)
		if !found ||
			(len(p.attempts) > 0 && !(p.canStartParallelUpload(segment.Bytes) && a.acquireUploadSlot(len(p.attempts)))) {
			return
		}
		p.startUpload(ctx, layout, segment)
	}
}

// canStartParallelUpload reports whether one more parallel upload of this size adds throughput and meets the deadline.
func (p *uploadPipeline) canStartParallelUpload(bytes int64) bool {
	useful := len(p.attempts) < 2 || (p.a.cfg.AllowsOverlap() && p.bytes < inFlightBytesTarget)
	return useful && float64(p.bytes+bytes) <= p.budget
}

// startUpload starts the upload of [p.nextOffset(), segment.Next).
func (p *uploadPipeline) startUpload(ctx context.Context, layout manifest.Layout, segment locallog.SegmentInfo) {
	p.bytes += segment.Bytes
	f := &uploadAttempt{
		in:            p.reuseOrCreateIntent(ctx, layout, p.nextOffset(), segment.Next),
		segment:       segment,
		imported:      p.importing,
		deadline:      p.t.timeout.Scale(p.a.cfg.UploadDeadline),
		began:         time.Now(),
		bytesInFlight: p.bytes,
		admitted:      make(chan struct{}),
		done:          make(chan struct{}),
		published:     make(chan struct{}),
	}
	if n := len(p.attempts); n > 0 {
		f.admitAfter = p.attempts[n-1].admitted
		if f.ahead = p.a.cfg.AllowsOverlap(); !f.ahead {
			f.announceAfter = p.attempts[n-1].published
		}
	}
	p.attempts = append(p.attempts, f)
	go func() {
		defer close(f.done)
		f.err = p.a.upload(ctx, p.t, p.r, f)
	}()
}

// reuseOrCreateIntent returns the uploadIntent for [base, end), reusing that of an earlier attempt if possible. Other
// leftover intents that start before end are abandoned.
func (p *uploadPipeline) reuseOrCreateIntent(
	ctx context.Context, layout manifest.Layout, base, end cluster.Offset,
) *uploadIntent {
	in := &uploadIntent{
		epoch:   p.epoch,
		created: p.a.cfg.Expiry.Stamp(),
		span: request.SegmentSpan{
			ID:          cluster.NewSegmentID(),
			Base:        base,
			End:         end,
			LeaderEpoch: p.epoch,
			Location:    layout.Location,
		},
	}
	if len(p.attempts) > 0 && p.a.cfg.AllowsOverlap() {
		in.span.ID = manifest.MarkOverlappingUpload(in.span.ID)
	}
	in.span.Key = layout.SegmentKey(p.t.tp, base, in.span.ID)
	var stale []*uploadIntent
	p.t.intents = slices.DeleteFunc(p.t.intents, func(old *uploadIntent) bool {
		switch {
		case old.span.Base >= end:
			return false
		case old.span.Base < base: // the segment was published and the response lost, or it is below the log start
		case old.span.Base == base && old.span.End == end && old.usable(p.epoch, layout.Location):
			in = old
		default:
			stale = append(stale, old)
		}
		return true
	})
	p.a.abandonIntents(ctx, p.t.tp, stale...)
	return in
}

// awaitOldest waits for the oldest upload to end, and removes it from the pipeline.
func (p *uploadPipeline) awaitOldest() *uploadAttempt {
	f := p.attempts[0]
	<-f.done
	p.attempts, p.bytes = p.attempts[1:], p.bytes-f.segment.Bytes
	if len(p.attempts) > 0 {
		p.a.releaseUploadSlot()
	}
	return f
}

// keepIntentForRetry remembers the catalog entry of an unpublished upload. The next attempt then reuses its key,
// and finds the object if it was stored after all.
func (p *uploadPipeline) keepIntentForRetry(ctx context.Context, f *uploadAttempt) {
	switch {
	case f.intentUnusable:
		p.a.abandonIntents(ctx, p.t.tp, f.in)
	case !f.in.cancelAt.IsZero():
		p.t.intents = append(p.t.intents, f.in)
	}
}

// publish publishes the oldest upload in the catalog, together with the finished uploads directly after it. They
// share one request, because a controller round trip per segment would limit the throughput of small segments.
func (p *uploadPipeline) publish(ctx context.Context) error {
	var ready []request.PublishSegment
	for _, f := range p.attempts {
		if !f.uploaded() {
			break
		}
		p.a.cfg.Hook(StepUpload)
		ready = append(ready, request.PublishSegment{
			Partition:   p.t.tp,
			LeaderEpoch: p.epoch,
			ID:          f.in.span.ID,
			Object:      f.object,
		})
	}
	var req request.Request = ready[0]
	if len(ready) > 1 { // happens only with Config.AllowsOverlap, so the controller supports this request
		req = request.PublishSegments{Segments: ready}
	}
	if err := p.a.submit(ctx, req); err != nil {
		first := p.attempts[0]
		first.intentUnusable = !isRetriableSubmitError(err)
		return fmt.Errorf("publish %q: %w", first.in.span.Key, err)
	}
	for range ready {
		p.a.cfg.Hook(StepPublish)
		p.recordPublished(p.awaitOldest())
	}
	return nil
}

// recordPublished updates the byte budget, the timeout and the metrics after a segment is published.
func (p *uploadPipeline) recordPublished(f *uploadAttempt) {
	a := p.a
	span := f.in.span
	took := time.Since(f.began)
	close(f.published)
	p.published = span.End
	p.budget = float64(f.bytesInFlight) * a.cfg.UploadDeadline.Seconds() / deadlineSafetyFactor / max(took,
		time.Millisecond).Seconds()
	p.t.timeout.Succeeded(took, f.deadline)
	a.clearFailures(p.t)
	a.counts.segments.Add(1)
	a.counts.bytes.Add(f.object.ObjectBytes)
	a.cfg.Logger.Debug("segment copied to the store", "topic", p.r.Topic(), "partition", p.t.tp.Partition,
		"base_offset", span.Base, "end_offset", span.End, "mid_segment", span.Base > f.segment.Base,
		"bytes", f.object.ObjectBytes, "took", took)
}
