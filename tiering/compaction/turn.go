package compaction

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"sync/atomic"
	"time"

	"strandline/broker/storage/keyindex"
	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
	"strandline/tiering/segmentobject"
)

// submitTimeout bounds the wait for the controller to commit one request.
const submitTimeout = 30 * time.Second

// A worker keeps starting rewrites for rewriteTimeMin, or for rewriteToPlanTimeRatio times
// as long as planning took. So planning is a small share of the work at any size.
const (
	rewriteTimeMin         = time.Second
	rewriteToPlanTimeRatio = 20
)

// errObsolete ends work that a change to the partition has made unnecessary or impossible. It is not counted as a
// failure.
var errObsolete = errors.New("compaction was overtaken")

// objectError is a failure to read an object.
type objectError struct {
	id  cluster.SegmentID
	key string
	err error
}

func (e *objectError) Error() string { return fmt.Sprintf("read %q: %v", e.key, e.err) }
func (e *objectError) Unwrap() error { return e.err }

// damaged reports whether the object itself is missing or corrupt, as opposed to the store being unavailable.
func (e *objectError) damaged() bool {
	return errors.Is(e, segmentobject.ErrCorrupt) || errors.Is(e, objstore.ErrNotFound) ||
		errors.Is(e, objstore.ErrRange) ||
		(errors.Is(e, io.ErrUnexpectedEOF) && !objstore.IsRetriable(e))
}

func readError(o *liveObject, err error) error { return &objectError{o.ID, o.Key, err} }

// workerTurn is one partition's time slice on a worker. As the planner directs, it indexes new objects, runs
// rewrites, and records in the catalog how far the partition is fully compacted.
type workerTurn struct {
	*Compactor
	task    *partitionTask
	replica Replica
	// memoryBytes is this worker's share of log.cleaner.dedupe.buffer.size.
	memoryBytes int64

	index *keyindex.Partition
	s     planner
	// planSummary summarizes the planner s, and planTime is how long it took to build both.
	planSummary planSummary
	planTime    time.Duration
	// activity is the step in progress.
	activity Activity
	// worked is set if this turn made progress, in which case the partition is scheduled again without a pause.
	worked bool
	// waits is set if a step waits for something that must be polled, such as disk space.
	waits      bool
	downloaded int64
}

func (t *workerTurn) run(ctx context.Context) (err error) {
	t.activity = Indexing
	release, ok := t.cfg.Index.Claim(t.task.tp)
	if !ok {
		return errObsolete
	}
	defer release()
	if t.index, err = t.cfg.Index.Open(t.task.tp); err != nil {
		return err
	}
	if err := t.refreshPlanner(); err != nil {
		return err
	}
	if objects := t.s.objectsToIndex(); len(objects) > 0 {
		if err := t.indexObjects(ctx, objects); err != nil {
			return err
		}
	}
	// the scheduler may not have seen the recovery's hold yet
	if t.task.held || t.cfg.rewritesPausedByRecovery(t.task.tp) {
		t.waits = !t.s.indexRoom
		return nil
	}
	jobs, noRoom := t.s.pendingRewriteJobs()
	if noRoom && t.cfg.MakeRoom != nil {
		t.cfg.MakeRoom((t.s.smallestRewriteOutputBytes()/5 + 1) * 6)
		t.s.outputRoom = t.maxRewriteOutputBytes()
		jobs, noRoom = t.s.pendingRewriteJobs()
	}
	if len(jobs) > 0 && t.s.importMayReplaceObjects(t.task.compactedBelow) {
		return t.requestUploadBeforeFirstRewrite()
	}
	if err := t.runRewrites(ctx, jobs); err != nil {
		return err
	}
	if point, due := t.s.fullyCompactedOffsetToRecord(); due {
		if err := t.recordCleanPoint(ctx, point); err != nil {
			return err
		}
	}
	t.waits = noRoom || !t.s.indexRoom
	if noRoom {
		t.setActivity(WaitingForRoom, "remote.cache.dir has no room for the output of a rewrite")
	}
	return nil
}

// requestUploadBeforeFirstRewrite requests the upload of the records below compactedBelow, which must precede the
// partition's first rewrite (X8).
func (t *workerTurn) requestUploadBeforeFirstRewrite() error {
	below := t.task.compactedBelow
	t.setActivity(WaitingForUpload, "the first rewrite waits until the records below offset %d are in the store", below)
	t.activity, t.waits = Rewriting, true
	if segments := t.replica.Status().Segments; len(segments) > 0 && segments[len(segments)-1].Base < below {
		if err := t.replica.Roll(); err != nil {
			return fmt.Errorf("seal the active segment: %w", err)
		}
	}
	t.cfg.ExpediteUpload(t.task.tp, below)
	return nil
}

// runRewrites runs jobs in order, until one fails or the time slice ends. The planner's snapshot may become stale
// meanwhile. That is safe: this worker has exclusive use of the key index, and stale offsets only make a rewrite keep
// more records.
func (t *workerTurn) runRewrites(ctx context.Context, jobs []rewriteJob) error {
	if len(jobs) == 0 {
		return nil
	}
	end := time.Now().Add(max(rewriteTimeMin, rewriteToPlanTimeRatio*t.planTime))
	for i, j := range jobs {
		if err := t.rewrite(ctx, j); err != nil {
			if i > 0 {
				_ = t.refreshPlanner() // only updates the status; the next turn reports any error
			}
			return err
		}
		if time.Now().After(end) {
			break
		}
	}
	return t.refreshPlanner()
}

// maxRewriteOutputBytes returns the largest rewrite output that fits in scratch space, allowing an extra fifth for its
// list of keys.
func (t *workerTurn) maxRewriteOutputBytes() int64 { return t.cfg.ScratchRoom() / 6 * 5 }

// refreshPlanner rebuilds the planner from one snapshot of the catalog and from the key index.
func (t *workerTurn) refreshPlanner() error {
	began := time.Now()
	summary, segments, err := t.cfg.Catalog.Snapshot(t.task.tp, 0)
	if err != nil {
		return err
	}
	if summary.Importing() {
		return errObsolete
	}
	segments = slices.DeleteFunc(segments, func(s catalog.Segment) bool { return s.State != catalog.Live })
	if err := t.reconcileKeyIndex(summary, segments); err != nil {
		return err
	}
	t.s = planner{
		now:         t.cfg.Expiry.Now(),
		settings:    t.replica.Settings(),
		deleteDelay: t.cfg.DeleteDelay,
		summary:     summary,
		position:    t.index.Position().Offset,
		logEnd:      t.replica.Status().LogEndOffset,
		indexRoom:   t.cfg.IndexRoom(),
		outputRoom:  t.maxRewriteOutputBytes(),
	}
	if !t.s.settings.TierCompacted {
		return errObsolete
	}
	var held time.Time // a failed read above the floor also delays all later objects (X7)
	for _, s := range segments {
		counts, _ := t.index.Segment(s.Base)
		retryAt := slices.MaxFunc([]time.Time{held, t.task.readFailures[s.ID].retryAt}, time.Time.Compare)
		if s.End > summary.Floor {
			held = retryAt
		}
		t.s.objects = append(t.s.objects, liveObject{Segment: s, counts: counts, retryAt: retryAt})
	}
	t.planSummary, t.planTime = t.s.summarize(), time.Since(began)
	t.setPlanSummary(t.task, t.planSummary)
	return nil
}

// reconcileKeyIndex brings the key index in line with the catalog (X2). It resets the index if an object
// that was already indexed has been replaced.
func (t *workerTurn) reconcileKeyIndex(summary catalog.Summary, live []catalog.Segment) error {
	start := summary.RemoteEnd
	if len(live) > 0 {
		start = live[0].Base
	}
	position, ids := t.index.Position().Offset, make(map[cluster.SegmentID]bool, len(live))
	fits, records := start <= position && position <= summary.RemoteEnd, int64(0)
	for _, s := range live {
		counts, _ := t.index.Segment(s.Base)
		ids[s.ID] = counts.Object.ID == s.ID
		// Below its position, the index must have read exactly the live objects. A key from any other object could make a
		// record dead although the tier has no newer value.
		fits = fits && (ids[s.ID] || s.Base >= position)
		records += counts.LiveRecords()
	}
	if !fits {
		return t.index.Reset(start)
	}
	expired := false
	err := t.index.RetainSegments(func(s keyindex.Segment) bool {
		expired = expired || !ids[s.Object.ID]
		return ids[s.Object.ID]
	})
	if err == nil && expired && t.index.NeedsSweep(records) {
		_, err = t.index.Sweep(start)
	}
	return err
}

// setActivity sets the Activity and Detail that the partition's Status reports.
func (t *workerTurn) setActivity(a Activity, format string, args ...any) {
	t.activity = a
	out := t.planSummary
	out.status.Activity, out.status.Detail = a, fmt.Sprintf(format, args...)
	out.status.Until = time.Time{}
	t.setPlanSummary(t.task, out)
}

var keyIndexKinds = [...]keyindex.EntryKind{
	segmentobject.KindValue: keyindex.Value, segmentobject.KindTombstone: keyindex.Tombstone,
	segmentobject.KindKeyless: keyindex.Void, segmentobject.KindAborted: keyindex.Void,
	segmentobject.KindMarker: keyindex.Marker, segmentobject.KindUnreadable: keyindex.Unreadable,
}

// indexObjects adds the keys of objects to the key index. If a read fails, the progress made so far is still committed.
func (t *workerTurn) indexObjects(ctx context.Context, objects []liveObject) error {
	t.setActivity(Indexing, "reading the keys of offsets %d to %d", t.s.position, objects[len(objects)-1].End-1)
	feed := t.index.NewFeed(t.memoryBytes)
	reached := keyindex.Position{Offset: t.s.position, LeaderEpoch: cluster.NoLeaderEpoch}
	var failed error
	for i := 0; i < len(objects) && failed == nil && (i == 0 || t.cfg.IndexRoom()); i++ {
		if failed = t.indexObject(ctx, feed, &objects[i]); failed == nil {
			reached.Offset = objects[i].End
		}
	}
	if failed != nil && !errors.As(failed, new(*objectError)) {
		return failed
	}
	if _, err := feed.Commit(reached); err != nil {
		return err
	}
	t.cfg.Hook(StepIndexed)
	t.worked = true
	return cmp.Or(t.refreshPlanner(), failed)
}

func (t *workerTurn) indexObject(ctx context.Context, feed *keyindex.Feed, o *liveObject) error {
	store := t.meteredStore(&t.counts.indexed)
	x, err := segmentobject.ReadIndex(ctx, store, o.Key, o.Object)
	if err != nil {
		return readError(o, err)
	}
	feed.BeginObject(o.ID, o.Base, o.End, o.bytes())
	for e, err := range x.Keys(ctx, store) {
		if err != nil {
			return readError(o, err)
		}
		if e.Kind == segmentobject.KindEmptied {
			continue
		}
		if err := feed.AddEntry(keyindex.Entry{
			Offset: e.Offset,
			Kind:   keyIndexKinds[e.Kind],
			Key:    e.Key,
			Bytes:  e.Bytes,
		}); err != nil {
			return err
		}
	}
	delete(t.task.readFailures, o.ID)
	return nil
}

// recordCleanPoint tells the catalog up to which offset the partition is fully compacted. The request may
// have no effect, depending on the controller's clock.
func (t *workerTurn) recordCleanPoint(ctx context.Context, point cluster.Offset) error {
	t.setActivity(Recording, "recording that no record below offset %d has an older value", point)
	before := t.s.summary
	err := t.submit(ctx, request.RecordCleanPoint{
		Partition:   t.task.tp,
		LeaderEpoch: t.task.epoch,
		Offset:      point,
		Wait:        t.s.tombstonePurgeDelay(),
	})
	if err != nil {
		return fmt.Errorf("record the clean point %d: %w", point, err)
	}
	t.cfg.Hook(StepCleanPoint)
	err = t.refreshPlanner()
	t.worked = t.worked || t.s.summary.CleanPoint != before.CleanPoint || t.s.summary.PurgePoint != before.PurgePoint
	return err
}

func (t *workerTurn) submit(ctx context.Context, req request.Request) error {
	ctx, cancel := context.WithTimeout(ctx, submitTimeout)
	defer cancel()
	_, err := t.cfg.Submitter.Submit(ctx, req)
	return err
}

// meteredStore throttles and counts downloads.
type meteredStore struct {
	objstore.Store
	turn  *workerTurn
	total *atomic.Int64
}

func (t *workerTurn) meteredStore(total *atomic.Int64) objstore.Store {
	return meteredStore{t.cfg.Store, t, total}
}

func (m meteredStore) Get(ctx context.Context, key string, off, n int64) (io.ReadCloser, error) {
	if err := m.turn.cfg.Pace(ctx, n); err != nil {
		return nil, err
	}
	r, err := m.Store.Get(ctx, key, off, n)
	if err == nil {
		m.total.Add(n)
		m.turn.downloaded += n
	}
	return r, err
}
