package compaction

import (
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/background"
	"strandline/internal/backoff"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/upload"
)

// The partitions that are due are scanned every log.cleaner.backoff.ms, but within these bounds.
// A scan reads only memory.
const scanIntervalMin, scanIntervalMax = 10 * time.Millisecond, time.Second

// Compactor compacts the objects of the partitions that this broker leads.
type Compactor struct {
	cfg    Config
	ctx    context.Context
	cancel context.CancelFunc
	done   sync.WaitGroup
	counts struct{ rewrites, failures, records, indexed, downloaded, uploaded, removed atomic.Int64 }
	// eraseTimeout lets the uploads of Erase learn from each other. Only Erase uses it.
	eraseTimeout upload.AdaptiveTimeout

	mu      sync.Mutex
	tasks   map[cluster.TopicPartition]*partitionTask
	active  map[cluster.TopicPartition]*partitionTask // the tasks that run or wait for a worker
	workers background.Workers
}

// leadership is the leader state under which a task runs. Any change of it ends the task.
type leadership struct {
	replica Replica
	epoch   cluster.LeaderEpoch
	// held is set if a recovery has paused rewrites but not indexing. withheld is set if the replica forbids all
	// changes, which stops both. Missed max.compaction.lag.ms deadlines are reported either way.
	held, withheld bool
}

// partitionTask is the compaction state of one partition during one leadership.
type partitionTask struct {
	leadership
	tp    cluster.TopicPartition
	since time.Time // when this broker began to lead in this epoch
	// compactedBelow is the offset below which some replica may have compacted tombstones out of its local log.
	compactedBelow cluster.Offset
	ctx            context.Context
	cancel         context.CancelFunc

	// readFailures holds the objects whose last read failed. Only the running worker uses it and uploadTimeout.
	readFailures  map[cluster.SegmentID]readFailure
	uploadTimeout upload.AdaptiveTimeout

	// The fields below are guarded by Compactor.mu.
	running bool
	// interrupt cancels the task's running low-priority work. It is nil if there is none.
	interrupt context.CancelFunc
	// summary and settings are the values seen when a worker last started on this task. Unless they change or more is
	// set, the task does not run again before planSummary.wake.
	summary     catalog.Summary
	settings    config.Topic
	more        bool
	ended       time.Time // when the last worker turn ended, by the monotonic clock
	pause       time.Duration
	failures    int // consecutive failed worker turns
	failure     *Failure
	planSummary planSummary
}

type readFailure struct {
	failures int
	retryAt  time.Time
}

// New returns a Compactor that does nothing before Start. It panics if a required guard is missing.
func New(cfg Config) *Compactor {
	if cfg.Permit == nil || cfg.CheckCatalog == nil || cfg.MayRewrite == nil || cfg.ConfirmRewrite == nil {
		panic("compaction: Config needs Permit, CheckCatalog, MayRewrite and ConfirmRewrite")
	}
	if cfg.Expiry == nil {
		panic("compaction: Config needs Expiry")
	}
	cfg.setDefaults()
	c := &Compactor{
		cfg:    cfg,
		tasks:  map[cluster.TopicPartition]*partitionTask{},
		active: map[cluster.TopicPartition]*partitionTask{},
	}
	c.ctx, c.cancel = context.WithCancel(context.Background())
	return c
}

// Start launches the scheduler.
func (c *Compactor) Start() { c.done.Go(c.schedule) }

// Close cancels running compactions and waits for them. Their unfinished uploads stay registered in the catalog.
func (c *Compactor) Close() error {
	c.cancel()
	c.done.Wait()
	return nil
}

func (c *Compactor) schedule() {
	timer := time.NewTimer(0)
	defer timer.Stop()
	ended := make(chan struct{}, 1)
	busy := false
	for {
		select {
		case <-c.ctx.Done():
			if busy {
				c.cfg.OnBusy(false)
			}
			return
		case <-ended:
		case <-timer.C:
			c.cfg.Due.Visit(c.cfg.Expiry.Now(), c.checkPartition)
			timer.Reset(min(max(c.cfg.Cleaner().Backoff, scanIntervalMin), scanIntervalMax))
		}
		if now := c.dispatch(ended) > 0; now != busy {
			busy = now
			c.cfg.OnBusy(busy)
		}
	}
}

// checkPartition creates, replaces or drops a partition's task, so that each
// compacted, tiered partition led here has one. It returns when to check again.
func (c *Compactor) checkPartition(tp cluster.TopicPartition) time.Time {
	var led leadership
	if r, ok := c.cfg.Replica(tp); ok {
		if epoch, leading := r.Leading(); leading && r.Settings().TierCompacted {
			led = leadership{r, epoch, c.cfg.rewritesPausedByRecovery(tp), r.CheckWritable() != nil}
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.active, tp)
	t := c.tasks[tp]
	switch {
	case led.replica != nil && (t == nil || t.leadership != led):
		t = c.replaceTask(t, tp, led)
		c.tasks[tp] = t
	case t == nil:
		return due.Never
	case led.replica == nil:
		t.cancel()
		delete(c.tasks, tp)
		return due.Never
	}
	summary, _ := c.cfg.Catalog.Summary(tp)
	switch now := c.cfg.Expiry.Now(); {
	case t.running || t.hasWork(summary, t.replica.Settings(), now):
		c.active[tp] = t
		return now
	case t.held:
		return due.Never
	}
	return t.planSummary.wake
}

// replaceTask cancels old, which may be nil, and returns a task for the new leadership. c.mu is held.
func (c *Compactor) replaceTask(old *partitionTask, tp cluster.TopicPartition, current leadership) *partitionTask {
	t := &partitionTask{
		leadership:   current,
		tp:           tp,
		since:        c.cfg.Expiry.Now(),
		more:         true,
		readFailures: map[cluster.SegmentID]readFailure{},
	}
	t.ctx, t.cancel = context.WithCancel(c.ctx)
	t.compactedBelow = current.replica.CompactedTombstonesBelow()
	if c.cfg.replicated(tp) {
		t.compactedBelow = current.replica.Status().LogEndOffset // no tiered log loses tombstones above the remote end
	}
	if old != nil {
		old.cancel()
		if old.replica == current.replica && old.epoch == current.epoch {
			t.since, t.planSummary = old.since, old.planSummary // an overdue erasure stays overdue
		}
	}
	return t
}

// due reports whether an idle task should get a worker now. c.mu is held.
func (t *partitionTask) due(summary catalog.Summary, settings config.Topic, now time.Time) bool {
	return !t.withheld && !summary.Importing() && time.Since(t.ended) >= t.pause && t.hasWork(summary, settings, now)
}

// hasWork reports whether a task has pending work, even if it cannot run yet. A task that has never run always has
// work.
func (t *partitionTask) hasWork(summary catalog.Summary, settings config.Topic, now time.Time) bool {
	woken := !t.held && !t.planSummary.wake.IsZero() && !t.planSummary.wake.After(now)
	return t.more || summary != t.summary || settings != t.settings || woken
}

// dispatch assigns free workers to partitions, longest waiting first, and returns the number of running workers. A
// partition close to its max.compaction.lag.ms deadline may use the spare worker. If it is already running at low
// priority, it is interrupted so that it restarts at normal priority (X9).
func (c *Compactor) dispatch(workerDone chan<- struct{}) int {
	cleaner := c.cfg.Cleaner()
	c.mu.Lock()
	defer c.mu.Unlock()
	threads := int(cleaner.Threads)
	if !cleaner.Enabled || threads == 0 {
		return c.workers.Running()
	}
	for _, t := range slices.SortedFunc(maps.Values(c.active), func(a, b *partitionTask) int {
		return a.ended.Compare(b.ended)
	}) {
		if t.interrupt == nil && (t.running || !c.workers.CanStart(threads, true)) {
			continue
		}
		summary, _ := c.cfg.Catalog.Summary(t.tp)
		settings := t.replica.Settings()
		if !t.running && !t.due(summary, settings, c.cfg.Expiry.Now()) {
			continue
		}
		switch urgent := c.erasureIsUrgent(t, summary, settings); {
		case t.running && urgent:
			t.interrupt()
		case !t.running && c.workers.CanStart(threads, urgent):
			t.summary, t.settings = summary, settings
			c.startPartitionWorker(t, cleaner, urgent, workerDone)
		}
	}
	return c.workers.Running()
}

// startPartitionWorker runs a task on a new worker goroutine. c.mu is held.
func (c *Compactor) startPartitionWorker(t *partitionTask, cleaner config.Cleaner, urgent bool, ended chan<- struct{}) {
	ctx, cancel := context.WithCancel(t.ctx)
	t.running = true
	if !urgent {
		t.interrupt = cancel
	}
	c.workers.Begin(urgent)
	c.done.Go(func() {
		defer cancel()
		if !urgent {
			c.cfg.LowerPriority()
		}
		turn := &workerTurn{
			Compactor:   c,
			task:        t,
			replica:     t.replica,
			memoryBytes: cleaner.DedupeBytes / int64(cleaner.Threads),
		}
		err := turn.run(ctx)
		if err != nil && ctx.Err() != nil {
			err = errors.Join(errObsolete, err)
		}
		c.recordWorkerOutcome(turn, err, cleaner.Backoff)
		chans.Signal(ended)
	})
}

func (c *Compactor) setPlanSummary(t *partitionTask, out planSummary) {
	c.mu.Lock()
	defer c.mu.Unlock()
	t.planSummary = out
}

// retryPause returns the backoff after the given number of consecutive failures. The maximum backoff grows with the
// number of bytes that the failed attempt downloaded.
func retryPause(failures int, downloadedBytes int64) time.Duration {
	most := min(10*time.Second+time.Duration(downloadedBytes>>20)*time.Second, 10*time.Minute)
	return backoff.Pause(failures, 100*time.Millisecond, most)
}

// isObsolete reports whether err only means that the partition's leadership, topic or log has changed.
func isObsolete(err error) bool {
	return errors.Is(err, errObsolete) || errors.Is(err, request.ErrFencedLeaderEpoch) ||
		errors.Is(err, request.ErrUnknownTopicID)
}

// recordWorkerOutcome records the outcome of a worker turn, and when the partition may run again.
func (c *Compactor) recordWorkerOutcome(turn *workerTurn, err error, backoff time.Duration) {
	t := turn.task
	failed := err != nil && !isObsolete(err)
	if failed {
		c.cfg.Index.ResetIfCorrupt(err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.workers.End(t.interrupt == nil)
	t.running = false
	t.interrupt = nil
	t.ended = time.Now()
	t.more = err != nil || turn.worked || turn.waits
	t.pause = max(min(backoff, t.settings.MaxCompactionLag/8), scanIntervalMin)
	switch {
	case failed:
		c.recordFailure(turn, err)
		return
	case err != nil:
		t.pause = min(t.pause, scanIntervalMax)
		c.cfg.Logger.Debug("compaction of objects was overtaken", "partition", t.tp, "why", err)
		return
	case turn.worked:
		t.pause = 0
	default:
		// Forget the read failures of objects that were due for a retry and are no longer needed.
		maps.DeleteFunc(t.readFailures, func(_ cluster.SegmentID, u readFailure) bool {
			return !u.retryAt.After(turn.s.now)
		})
	}
	t.failures = 0
	for _, u := range t.readFailures {
		t.planSummary.wake = due.Earliest(t.planSummary.wake, u.retryAt)
		if !turn.worked {
			t.pause = min(t.pause, u.retryAt.Sub(turn.s.now))
		}
	}
	if len(t.readFailures) == 0 {
		t.failure = nil
	}
}

// recordFailure records a failed compaction attempt and sets the partition's backoff. An unreadable object gets a
// longer backoff, so that the partition's other objects can be processed meanwhile. c.mu is held.
func (c *Compactor) recordFailure(turn *workerTurn, err error) {
	t := turn.task
	c.counts.failures.Add(1)
	t.failures++
	t.pause = retryPause(t.failures, turn.downloaded)
	f := &Failure{During: turn.activity, Err: err, At: c.cfg.Now(), Count: 1}
	if t.failure != nil {
		f.Count += t.failure.Count
	}
	if read := (*objectError)(nil); errors.As(err, &read) {
		failures := t.readFailures[read.id].failures + 1
		t.readFailures[read.id] = readFailure{failures, f.At.Add(t.pause + 2*retryPause(failures, turn.downloaded))}
		f.Object = read.key
		if c.cfg.ReportBadObject != nil && read.damaged() {
			seg, _, _ := c.cfg.Catalog.Find(t.tp, read.id)
			c.cfg.ReportBadObject(t.tp, seg, read)
		}
	}
	if f.Count&(f.Count-1) == 0 { // log only when the count is a power of two
		c.cfg.Logger.Warn("compaction of objects failed and is tried again",
			"topic", t.replica.Topic(), "partition", t.tp.Partition,
			"during", string(f.During), "failures", f.Count, "error", err)
	}
	t.failure = f
}
