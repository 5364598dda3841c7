package archive

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"strandline/broker/locallog"
	"strandline/broker/recordbatch"
	"strandline/metadata/catalog"
	"strandline/metadata/cluster"
	"strandline/metadata/planted"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// submitTimeout bounds the wait for one command.
const submitTimeout = 30 * time.Second

// uploadMinTime is how much of an intent's time must be left to try it again.
const uploadMinTime = 50 * time.Millisecond

// keyBlockShare is how many times larger than its key block a segment is at least.
const keyBlockShare = 5

// errWithheld wraps a refusal of Config.Permit.
var errWithheld = errors.New("uploads wait")

// intent is an upload that the catalog knows of.
type intent struct {
	span    request.SegmentSpan
	epoch   cluster.LeaderEpoch
	created time.Time
	giveUp  time.Time // when the upload is cancelled, by the monotonic clock
}

// fits tells whether the intent can be carried out for a segment.
func (i *intent) fits(base, end cluster.Offset, epoch cluster.LeaderEpoch, location string, now time.Time) bool {
	return i != nil && i.span.Base == base && i.span.End == end && i.epoch == epoch &&
		i.span.Location == location && i.giveUp.Sub(now) > uploadMinTime
}

// step takes a partition one segment further; more tells that there may be
// another one.
func (a *Archiver) step(ctx context.Context, t *task) (more bool, err error) {
	r, ok := a.cfg.Replica(t.tp)
	if !ok {
		return false, nil
	}
	s := a.situationOf(r)
	epoch := s.epoch
	if len(s.offered) > 0 {
		s.tailBytes = tailBytes(r, s.offered[len(s.offered)-1].Next)
	} else if st := r.Status(); st.Leading && st.PendingSegments > 0 {
		a.recheckSoon(t)
	}
	if planted.On(planted.PublishUnderOldEpoch) {
		if r.Status().Leading {
			t.ledUnder = new(cluster.LeaderEpoch)
			*t.ledUnder = epoch
		} else if t.ledUnder == nil {
			return false, nil
		}
		epoch = *t.ledUnder
	}
	switch decide(s) {
	case align:
		return true, a.align(ctx, r, epoch, s.logStart)
	case begin:
		return a.beginImport(ctx, t, r, s)
	case refuse:
		return false, errShortLeader(s)
	case upload:
		if err := a.health.Err(); err != nil {
			return false, err
		}
		if err := a.cfg.Permit(); err != nil {
			return false, fmt.Errorf("%w: %w", errWithheld, err)
		}
		segment, found, err := firstWithBatches(r, s.offered, s.summary.RemoteEnd)
		if !found {
			return false, err
		}
		if !a.admit(ctx, t.tp, segment, epoch) {
			return true, nil
		}
		err = a.copy(ctx, t, r, segment, s.summary, epoch)
		if errors.Is(err, request.ErrFencedLeaderEpoch) {
			a.cfg.Logger.Debug("an upload ends with its leader epoch", "partition", t.tp, "why", err)
			return false, nil // the next leader takes over
		}
		if err != nil && a.overtaken(t.tp, s.summary.RemoteEnd) {
			a.cfg.Logger.Debug("a segment need not be copied any more", "partition", t.tp, "why", err)
			return true, nil
		}
		return true, err
	}
	return false, nil
}

func (a *Archiver) situationOf(r Replica) situation {
	s := situation{now: a.cfg.Now(), settings: r.Settings(), localStart: r.LocalLogStartOffset(), logStart: r.LogStartOffset()}
	s.compactedBelow, s.tombstonesBelow = r.CompactedBelow(), r.CompactedTombstonesBelow()
	s.summary, _ = a.cfg.Catalog.Summary(r.TopicPartition())
	s.offered, s.epoch = r.Archivable(s.summary.RemoteEnd)
	epoch, leads := r.Leading()
	if s.leading = leads; epoch != s.epoch { // elected or deposed in between
		s.leading, s.offered = false, nil
	}
	return s
}

// overtaken reports whether a planned upload has become unnecessary. Its records
// or replica were deleted, or it was published and the response was lost.
func (a *Archiver) overtaken(tp cluster.TopicPartition, from cluster.Offset) bool {
	if _, hosted := a.cfg.Replica(tp); !hosted {
		return true
	}
	summary, _ := a.cfg.Catalog.Summary(tp)
	return summary.RemoteEnd > from
}

func tailBytes(r Replica, from cluster.Offset) int64 {
	n := int64(0)
	for _, segment := range r.Status().Segments {
		if segment.Base >= from {
			n += segment.Bytes
		}
	}
	return n
}

// submit sends a command and waits for its outcome.
func (a *Archiver) submit(ctx context.Context, req request.Request) error {
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	_, err := a.cfg.Submitter.Submit(ctx, req)
	return err
}

// align tells the catalog the log start offset of a partition that had one
// before it became tiered; where nothing is remote, uploads begin there.
func (a *Archiver) align(ctx context.Context, r Replica, epoch cluster.LeaderEpoch, start cluster.Offset) error {
	base, err := r.BatchBase(start)
	if err != nil {
		return err
	}
	err = a.submit(ctx, request.AdvanceLogStart{Partition: r.TopicPartition(), LeaderEpoch: epoch, Offset: start, BatchBase: base})
	if err != nil {
		return fmt.Errorf("tell the catalog the log start offset %d: %w", start, err)
	}
	return nil
}

// copy uploads and publishes [sum.RemoteEnd, segment.Next).
func (a *Archiver) copy(ctx context.Context, t *task, r Replica, segment locallog.SegmentInfo, sum catalog.Summary, epoch cluster.LeaderEpoch) error {
	from := sum.RemoteEnd
	layout, err := a.cfg.Ownership.Check(ctx)
	if err != nil {
		a.health.failed(err)
		return err
	}
	if !t.intent.fits(from, segment.Next, epoch, layout.Location, time.Now()) {
		if t.intent != nil && t.intent.span.Base < from {
			t.intent = nil // published, though the answer was lost; or the log start passed it
		}
		a.abandon(ctx, t)
		if t.intent, err = a.announce(ctx, r, layout, from, segment.Next, epoch); err != nil {
			return err
		}
	}
	in := t.intent
	began := time.Now()
	uploadCtx, cancel := context.WithDeadline(ctx, in.giveUp)
	defer cancel()
	view, err := r.OpenSealed(segment.Base)
	if err != nil {
		return err
	}
	defer view.Release() // the object reads its batches from the file
	source := segmentobject.Source{Imported: sum.Importing()}
	compacted := r.Settings().TierCompacted
	if compacted && a.cfg.Scratch != nil {
		if scratch, err := a.cfg.Scratch(view.Bytes / keyBlockShare); err == nil {
			defer func() { _ = scratch.Close() }()
			source.KeyScratch = scratch
		}
	}
	object, err := a.build(uploadCtx, r, view, in, source)
	if err == nil {
		err = a.put(uploadCtx, in.span.Key, object, compacted)
	}
	if err != nil {
		// An upload left in the store can be aborted only under a key that never
		// becomes live, so the next attempt takes a new one.
		keySpent := errors.Is(err, objstore.ErrExists) || errors.Is(err, objstore.ErrUploadLeft)
		if uploadCtx.Err() != nil || keySpent || errors.Is(err, segmentobject.ErrCorrupt) {
			a.abandon(ctx, t)
		}
		return fmt.Errorf("upload %q: %w", in.span.Key, err)
	}
	a.health.uploaded()
	a.cfg.Hook(StepUpload)
	err = a.submit(ctx, request.PublishSegment{
		Partition: r.TopicPartition(), LeaderEpoch: epoch, ID: in.span.ID, Object: object.Summary(),
	})
	if err != nil {
		if !retriableOutcome(err) {
			a.abandon(ctx, t)
		}
		return fmt.Errorf("publish %q: %w", in.span.Key, err)
	}
	t.intent = nil
	a.cfg.Hook(StepPublish)
	a.counts.segments.Add(1)
	a.counts.bytes.Add(object.Size())
	a.cfg.Logger.Debug("segment copied to the store", "topic", r.Topic(), "partition", r.TopicPartition().Partition,
		"base_offset", in.span.Base, "end_offset", in.span.End, "mid_segment", from > segment.Base, "bytes", object.Size(), "took", time.Since(began))
	return nil
}

// retriableOutcome tells whether the same command may be sent again.
func retriableOutcome(err error) bool {
	return errors.Is(err, request.ErrOutcomeUnknown) || errors.Is(err, request.ErrNotController) ||
		errors.Is(err, context.DeadlineExceeded) || errors.Is(err, context.Canceled)
}

// announce puts an intent into the catalog (A1).
func (a *Archiver) announce(ctx context.Context, r Replica, layout manifest.Layout, base, end cluster.Offset, epoch cluster.LeaderEpoch) (*intent, error) {
	now, tp := a.cfg.Now(), r.TopicPartition()
	in := &intent{epoch: epoch, created: now, giveUp: time.Now().Add(a.cfg.UploadDeadline)}
	in.span = request.SegmentSpan{
		ID: cluster.NewSegmentID(), Base: base, End: end, LeaderEpoch: epoch, Location: layout.Location,
	}
	in.span.Key = layout.SegmentKey(tp, base, in.span.ID)
	// A request that was cancelled may still reach the store for a while.
	lasts := a.cfg.UploadDeadline + max(time.Second, a.cfg.UploadDeadline/10)
	err := a.submit(ctx, request.StartSegment{Partition: tp, LeaderEpoch: epoch, Span: in.span, Deadline: now.Add(lasts), Lasts: lasts})
	if err != nil {
		return nil, fmt.Errorf("announce the upload of offsets %d to %d: %w", base, end-1, err)
	}
	return in, nil
}

// abandon gives up the intent of a task. Where the catalog cannot be told, the
// sweeper finds it by its deadline.
func (a *Archiver) abandon(ctx context.Context, t *task) {
	if t.intent == nil {
		return
	}
	err := a.submit(ctx, request.AbandonSegment{Partition: t.tp, LeaderEpoch: t.intent.epoch, ID: t.intent.span.ID})
	if err != nil {
		a.cfg.Logger.Debug("an upload could not be given up in the catalog and will be by its deadline",
			"key", t.intent.span.Key, "error", err)
	}
	t.intent = nil
}

// build makes the object. It takes only KeyScratch and Imported from form.
func (a *Archiver) build(ctx context.Context, r Replica, view *locallog.SealedView, in *intent, form segmentobject.Source) (*segmentobject.Object, error) {
	file := view.Handle.File()
	position, err := positionOf(file, view.Bytes, max(in.span.Base, view.Base))
	if err != nil {
		return nil, err
	}
	aborted, err := r.AbortedTxns(max(in.span.Base, view.Base), in.span.End)
	if err != nil {
		return nil, err
	}
	tp := r.TopicPartition()
	source := segmentobject.Source{
		TopicName: r.Topic(), Topic: tp.Topic, Partition: tp.Partition, Segment: in.span.ID,
		Base: in.span.Base, End: in.span.End, LeaderEpoch: in.epoch,
		Batches: file, Position: position, Bytes: view.Bytes - position,
		Aborted: aborted, ProducerSnapshot: view.ProducerSnapshot, Epochs: view.Epochs,
		Created: in.created, KeyScratch: form.KeyScratch, Imported: form.Imported,
		// The object also covers lost offsets next to it, so that uploads can go on (I4).
		Sparse: in.span.Base < view.Base || view.EndsEarly,
	}
	object, err := segmentobject.Build(ctx, source)
	if errors.Is(err, segmentobject.ErrCorrupt) && !source.Sparse {
		// A follower copies its leader's holes into the middle of a segment. A damaged
		// base offset still fails, because it overlaps another batch or the end.
		source.Sparse = true
		return segmentobject.Build(ctx, source)
	}
	return object, err
}

// errNoBatch means that a segment's batches end before an offset.
var errNoBatch = fmt.Errorf("%w: the segment has no more batches", ErrGap)

// firstWithBatches returns the first segment with a batch at or after an offset. The
// segments before it were emptied by compaction, and join its object.
func firstWithBatches(r Replica, offered []locallog.SegmentInfo, from cluster.Offset) (_ locallog.SegmentInfo, found bool, _ error) {
	for _, segment := range offered {
		if segment.Base >= from {
			if segment.Bytes > 0 {
				return segment, true, nil
			}
			continue
		}
		view, err := r.OpenSealed(segment.Base)
		if err != nil {
			return segment, false, err
		}
		_, err = positionOf(view.Handle.File(), view.Bytes, from)
		if view.Release(); !errors.Is(err, errNoBatch) {
			return segment, true, nil // the upload reports any other error
		}
	}
	return locallog.SegmentInfo{}, false, nil
}

// positionOf finds the first batch at or after an offset, which must not cut one (A2).
func positionOf(file io.ReaderAt, size int64, base cluster.Offset) (int64, error) {
	var header [recordbatch.HeaderBytes]byte
	for position := int64(0); position+recordbatch.HeaderBytes <= size; {
		if n, err := file.ReadAt(header[:], position); n < len(header) {
			return 0, err
		}
		b := recordbatch.Batch(header[:])
		if b.BaseOffset() >= base {
			return position, nil
		}
		if b.NextOffset() > base || b.Bytes() < recordbatch.HeaderBytes {
			return 0, fmt.Errorf("%w: no batch starts at the remote end offset %d", ErrGap, base)
		}
		position += int64(b.Bytes())
	}
	return 0, errNoBatch
}

// put uploads an object. An object of the same key is this one, of an attempt
// whose answer was lost, or it is not ours.
func (a *Archiver) put(ctx context.Context, key string, object *segmentobject.Object, compacted bool) error {
	options := object.PutOptions()
	options.DefaultClass = compacted
	_, err := a.cfg.Store.Put(ctx, key, object, options)
	if errors.Is(err, objstore.ErrExists) {
		same, serr := objstore.SameObject(ctx, a.cfg.Store, key, object.Size(), object.Summary().CRC32C)
		switch {
		case serr != nil:
			err = serr
		case same:
			return nil
		}
	}
	if err != nil && ctx.Err() == nil {
		a.health.putFailed(err)
	}
	return err
}
