package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"strandline/broker/storage/keyindex"
	"strandline/broker/storage/leaderepoch"
	"strandline/broker/storage/producerstate"
	"strandline/internal/background"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/compressor"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
	"strandline/tiering/upload"
)

const (
	// writeBufferBytes is how much output is gathered for one write.
	writeBufferBytes = 256 << 10
	// swapAttempts bounds the attempts to replace objects in the catalog when the controller's response is lost.
	swapAttempts = 3
)

// rewrite turns adjacent objects into one.
type rewrite struct {
	*workerTurn
	job    rewriteJob
	inputs []liveObject
	span   request.SegmentSpan // id, offsets and key of the output object
	filter recordFilter
	forget *keyindex.KeyRemoval
	// configuredClass gives the output remote.store.storage.class. Only an erasure sets it, because that class does not
	// suit the objects of compaction, which are soon replaced.
	configuredClass bool
	// onUploaded, if set, is called whenever the upload advances.
	onUploaded func()
}

func (t *workerTurn) rewrite(ctx context.Context, j rewriteJob) error {
	r := &rewrite{workerTurn: t, job: j, inputs: t.s.objects[j.first:j.next], forget: t.index.BeginKeyRemoval()}
	r.span = request.SegmentSpan{
		ID:          cluster.NewSegmentID(),
		Base:        r.inputs[0].Base,
		End:         r.inputs[len(r.inputs)-1].End,
		LeaderEpoch: t.task.epoch,
	}
	t.setActivity(Rewriting, "rewriting offsets %d to %d, because %s", r.span.Base, r.span.End-1, j.reason)
	if err := r.run(ctx); err != nil {
		if summary, _ := t.cfg.Catalog.Summary(t.task.tp); summary.LogStart >= r.inputs[0].End ||
			!t.replica.Settings().TierCompacted {
			return errors.Join(errObsolete, err)
		}
		return fmt.Errorf("rewrite offsets %d to %d: %w", r.span.Base, r.span.End-1, err)
	}
	t.worked = true
	return nil
}

func (r *rewrite) run(ctx context.Context) error {
	layout, err := r.checkMayWrite(ctx)
	if err != nil {
		return err
	}
	r.span.Location, r.span.Key = layout.Location, layout.SegmentKey(r.task.tp, r.span.Base, r.span.ID)
	batches, err := r.cfg.Scratch(r.keptBytes())
	if err != nil {
		return err
	}
	defer func() { _ = batches.Close() }()
	source, err := r.filterInputs(ctx, batches)
	if err != nil {
		return err
	}
	if len(r.inputs) == 1 && !r.filter.changed {
		return r.reindex(r.inputs[0].ID, source.Bytes) // the estimate was wrong: the filter removed nothing
	}
	keys, err := r.cfg.Scratch(source.Bytes / 5)
	if err != nil {
		return err
	}
	defer func() { _ = keys.Close() }()
	source.KeyScratch = keys
	output, err := segmentobject.Build(ctx, source)
	if err != nil {
		return err
	}
	output, release, err := r.cfg.Compressor.Apply(ctx, compressor.Job{Object: output, Settings: r.replica.Settings()})
	if err != nil {
		return err
	}
	defer release()
	r.cfg.Hook(StepFiltered)
	// Use the task's context, so that a worker interrupt does not cancel the upload: an abandoned upload would stay
	// in the store for a long time.
	if err := r.uploadAndSwap(r.task.ctx, output); err != nil {
		return err
	}
	r.recordStats(source.Bytes)
	r.cfg.Hook(StepSwapped)
	if err := r.reindex(r.span.ID, source.Bytes); err != nil {
		return err
	}
	r.cfg.Hook(StepReindexed)
	return nil
}

// checkMayWrite asks whether this broker may write to the store, before anything is downloaded.
func (r *rewrite) checkMayWrite(ctx context.Context) (manifest.Layout, error) {
	if err := r.cfg.mayRewrite(ctx, r.task.tp, r.task.epoch); err != nil {
		return manifest.Layout{}, err
	}
	if err := r.cfg.MayRewrite(ctx); err != nil {
		return manifest.Layout{}, err
	}
	return r.cfg.Ownership.Check(ctx)
}

// keptBytes estimates the size of the output's batches.
func (r *rewrite) keptBytes() (bytes int64) {
	for i := range r.inputs {
		bytes += r.inputs[i].bytes() - r.s.deadBytes(&r.inputs[i])
	}
	return bytes
}

// filterInputs filters the inputs into a file, and describes the output (X4).
func (r *rewrite) filterInputs(ctx context.Context, file disk.File) (segmentobject.Source, error) {
	dead := r.index.DeadCursor(r.span.Base, r.span.End)
	defer dead.Close()
	r.filter = recordFilter{
		base:        r.span.Base,
		logStart:    r.s.summary.LogStart,
		purge:       r.s.tombstonePurgeOffset(),
		dead:        dead.Has,
		forget:      r.forget.AddKey,
		needsMarker: map[cluster.ProducerID]bool{},
		aborted:     map[cluster.Offset]producerstate.AbortedTxn{},
		markers:     map[cluster.Offset]bool{},
	}
	tp := r.task.tp
	source := segmentobject.Source{
		TopicName:   r.replica.Topic(),
		Topic:       tp.Topic,
		Partition:   tp.Partition,
		Segment:     r.span.ID,
		Base:        r.span.Base,
		End:         r.span.End,
		LeaderEpoch: r.task.epoch,
		Batches:     file,
		Created:     r.cfg.Expiry.Stamp(),
		Rewritten:   true,
		FirstEpoch:  r.inputs[0].Object.FirstEpoch,
	}
	if err := r.loadPrecedingProducers(ctx); err != nil {
		return source, err
	}
	out := io.NewOffsetWriter(file, 0)
	for i := range r.inputs {
		o := &r.inputs[i]
		x, err := r.filterInput(ctx, out, o)
		if err != nil {
			return source, err
		}
		source.LastEpoch = o.Object.LastEpoch
		source.Epochs = joinEpochs(source.Epochs, x.Epochs())
		source.ProducerSnapshot = x.ProducerSnapshot()
		delete(r.task.readFailures, o.ID)
	}
	source.Aborted = r.filter.abortedTxns(r.span.End)
	var err error
	source.Bytes, err = out.Seek(0, io.SeekCurrent)
	return source, err
}

// joinEpochs merges two leader epoch lists, keeping the lowest start offset of each epoch. The merge is needed
// because objects written by older releases list only the epochs of their own batches.
func joinEpochs(a, b []leaderepoch.Entry) []leaderepoch.Entry {
	all := slices.Concat(a, b)
	slices.SortFunc(all, func(a, b leaderepoch.Entry) int {
		return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Start, b.Start))
	})
	return leaderepoch.FromEntries(all).Entries()
}

// loadPrecedingProducers tells the filter which transactions began before the inputs,
// if the rewrite may drop a transaction marker.
func (r *rewrite) loadPrecedingProducers(ctx context.Context) error {
	markers := int64(0)
	for i := range r.inputs {
		markers += r.inputs[i].counts.Markers
	}
	// Earlier transactions do not matter if no object precedes the inputs, if the inputs have no marker, or if they start
	// at or above the purge point, where every marker stays.
	if r.job.first == 0 || markers == 0 || r.span.Base >= r.filter.purge {
		return nil
	}
	// An earlier rewrite may have replaced the preceding object, so ask the catalog again.
	segment, found, err := r.cfg.Catalog.FindOffset(r.task.tp, r.span.Base-1)
	if err != nil || !found {
		return err
	}
	before := &liveObject{Segment: segment}
	x, err := segmentobject.ReadIndex(ctx, r.meteredStore(&r.counts.downloaded), before.Key, before.Object)
	switch {
	case err == nil:
		r.filter.setPrecedingProducers(x.ProducerSnapshot())
	case errors.Is(err, segmentobject.ErrCorrupt), errors.Is(err, objstore.ErrNotFound):
		r.filter.setPrecedingProducers(nil)
	default:
		return readError(before, err)
	}
	return nil
}

func (r *rewrite) filterInput(ctx context.Context, out io.Writer, o *liveObject) (*segmentobject.Index, error) {
	store := r.meteredStore(&r.counts.downloaded)
	x, err := segmentobject.ReadIndex(ctx, store, o.Key, o.Object)
	if err != nil {
		return nil, readError(o, err)
	}
	r.filter.addAbortedTxns(x.Aborted(o.Base, o.End))
	var buf []byte
	left := x.Footer().BatchCount
	for b, err := range x.Batches(ctx, store) {
		if err != nil {
			return nil, readError(o, err)
		}
		background.Yield()
		left--
		if buf, err = r.filter.append(buf, b, x.IsAborted(b), left == 0 && o.End == r.span.End); err != nil {
			return nil, fmt.Errorf("batch at offset %d of %q: %w", b.BaseOffset(), o.Key, err)
		}
		if len(buf) >= writeBufferBytes {
			if _, err := out.Write(buf); err != nil {
				return nil, err
			}
			buf = buf[:0]
		}
	}
	_, err = out.Write(buf)
	return x, err
}

// uploadAndSwap registers and uploads the output object, then replaces the inputs with it in the catalog.
// If the replacement succeeded despite an error, the key index detects that later (X2).
func (r *rewrite) uploadAndSwap(ctx context.Context, output *segmentobject.Object) error {
	// Wait for the rate limit before the upload, so that throttling cannot make it miss its deadline.
	if err := r.cfg.Pace(ctx, output.Size()); err != nil {
		return err
	}
	tp, epoch := r.task.tp, r.task.epoch
	allowed, began := r.task.uploadTimeout.Scale(r.cfg.UploadDeadline), time.Now()
	uploadCtx, cancel := context.WithTimeout(ctx, allowed)
	defer cancel()
	lasts := upload.PendingUploadTTL(allowed)
	err := r.submit(ctx, request.StartSegment{
		Partition:   tp,
		LeaderEpoch: epoch,
		Span:        r.span,
		Deadline:    r.cfg.Expiry.Now().Add(lasts),
		Lasts:       lasts,
		Rewrite:     true,
	})
	if err != nil {
		return fmt.Errorf("announce the output: %w", err)
	}
	r.cfg.Hook(StepAnnounced)
	tracker, options := upload.Tracker{OnProgress: r.onUploaded}, output.PutOptions()
	options.ConfiguredClass = r.configuredClass
	err = upload.Put(uploadCtx, r.cfg.Store, r.span.Key, output, options, allowed, &tracker)
	if err != nil {
		r.task.uploadTimeout.Failed(err)
		err = fmt.Errorf("upload %q: %w", r.span.Key, err)
	} else {
		r.task.uploadTimeout.Succeeded(time.Since(began), allowed)
		r.counts.uploaded.Add(output.Size())
		r.cfg.Hook(StepUploaded)
		err = r.swap(ctx, output.Summary())
	}
	if err == nil {
		return nil
	}
	// Mark the upload as abandoned, so that the sweeper deletes the output object (X3). If this request fails too,
	// the sweeper does so after the upload's deadline.
	abandonCtx, stop := upload.ContextForAbandoning(ctx)
	defer stop()
	_ = r.submit(abandonCtx, request.AbandonSegment{
		Partition:   tp,
		LeaderEpoch: epoch,
		ID:          r.span.ID,
		Outcome:     tracker.Stop(),
	})
	if s, ok, _ := r.cfg.Catalog.Find(tp, r.span.ID); ok && s.State == catalog.Live {
		return nil
	}
	return err
}

// swap makes the output live once the other brokers have found it (X10). Otherwise it deletes the output, which may lie
// in a store that the sweeper never sees. That is safe, because no swap has named it.
func (r *rewrite) swap(ctx context.Context, summary request.ObjectSummary) (err error) {
	if err := r.cfg.ConfirmRewrite(ctx, location.Object{Key: r.span.Key, Bytes: summary.ObjectBytes}); err != nil {
		return errors.Join(err, r.cfg.Ownership.Delete(ctx, r.span.Key))
	}
	req := request.SwapSegments{
		Partition:   r.task.tp,
		LeaderEpoch: r.task.epoch,
		Output:      r.span.ID,
		Object:      summary,
		FilteredAt:  r.s.position,
	}
	for i := range r.inputs {
		req.Inputs = append(req.Inputs, r.inputs[i].ID)
	}
	for range swapAttempts {
		if err = r.submit(ctx, req); !errors.Is(err, request.ErrOutcomeUnknown) {
			break
		}
	}
	if err != nil {
		return fmt.Errorf("swap in %q: %w", r.span.Key, err)
	}
	return nil
}

func (r *rewrite) recordStats(bytes int64) {
	before := int64(0)
	for i := range r.inputs {
		before += r.inputs[i].bytes()
	}
	r.counts.rewrites.Add(1)
	r.counts.records.Add(r.filter.dropped)
	r.counts.removed.Add(max(0, before-bytes))
	r.cfg.Logger.Debug("objects compacted",
		"topic", r.replica.Topic(), "partition", r.task.tp.Partition, "reason", r.job.reason.String(),
		"base_offset", r.span.Base, "end_offset", r.span.End, "objects", len(r.inputs), "records_removed", r.filter.dropped,
		"bytes_before", before, "bytes_after", bytes)
}

// reindex updates the key index with the record counts of the rewritten object. It removes the dropped keys first.
// After a crash between the two steps, the index still has the ids of the input objects, which triggers a rebuild.
func (r *rewrite) reindex(id cluster.SegmentID, bytes int64) error {
	if err := r.forget.Commit(); err != nil {
		return err
	}
	counts := r.filter.counts
	counts.Base = r.span.Base
	counts.Next = r.span.End
	counts.Bytes = bytes
	counts.Object.ID = id
	if r.span.End <= r.filter.purge {
		counts.Object.NeededMarkers = removableMarkers(counts)
	}
	return r.index.ReplaceSegments(r.span.Base, r.span.End, []keyindex.Segment{counts})
}
