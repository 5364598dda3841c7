package partition

import (
	"context"
	"errors"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/metadata/config"
)

// committer knows what is synced and committed, and who waits for that. Only it takes mu.
type committer struct {
	tierView

	// adoptLogStart is Partition.adoptLeaderLogStart. It is called without a lock.
	adoptLogStart func() error

	offered atomic.Int64 // end of the sealed, flushed segments when OnOffer was last called

	// These offsets are written under mu and read without a lock. Write highWatermark first and read lastStable first, so
	// that readers never see lastStable above highWatermark (P1).
	highWatermark atomic.Int64
	lastStable    atomic.Int64
	// nextStart is the log start offset that is being published, or 0.
	nextStart atomic.Int64

	producerIDs atomic.Int64 // see ProducerIDCount

	flushers sync.WaitGroup
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc

	mu struct {
		sync.Mutex
		waiters, followerWaiters map[*Waiter]struct{}
		roleWaiters              map[*Waiter]struct{} // nil until the first role waiter is added
		sync                     isrTracker           // the followers' progress; used only by a leader
		leaderMark               cluster.Offset       // on a follower: the leader's high watermark, capped at the log end
		leaderStart              leaderLogStart       // used only by a follower
		references               bundleReferenceTable // where recent batches lie in bundles; used only by a leader
		// end is the log end offset up to which txns is current.
		end  cluster.Offset
		txns producerstate.UnstableTxns
		// cutting is true during a truncation. txns is stale then, so the last stable offset must not advance.
		cutting       bool
		flush         ackQueue // appends that wait for FlushedOffset
		unsyncedBytes int64    // appended since the last sync began
		replicated    ackQueue // appends that wait for HighWatermark
		flusherDone   ackQueue // callers of AwaitSynced
		flushing      bool
		// flushAgain is set if a sync was requested after the last one began.
		flushAgain bool
		closed     bool
	}
}

// init sets the committer up.
func (c *committer) init(adoptLogStart func() error) {
	c.adoptLogStart = adoptLogStart
	c.ctx, c.cancel = context.WithCancel(context.Background())
	c.mu.waiters = map[*Waiter]struct{}{}
	c.mu.followerWaiters = map[*Waiter]struct{}{}
}

// producerChecks decides whether a producer's batch may follow its earlier ones. It takes no lock: the caller holds
// writeMu, except where a method says otherwise.
type producerChecks struct {
	*replica

	// verifications holds the transaction verifications of the current leadership.
	verifications producerstate.Verifications
	// newcomers keeps a new producer's later batches from overtaking its first batch (P18). It stays in use after the
	// topic is switched away from write.path=bucket, because batches may still be in flight.
	newcomers  producerstate.UnknownProducers
	everBucket atomic.Bool
}

// noteSettings must see each of the topic's settings before they apply. It needs no lock.
func (pc *producerChecks) noteSettings(settings *config.Topic) {
	pc.everBucket.CompareAndSwap(false, settings.Bucket)
}

// reader answers fetches, lookups and questions about the log. It changes neither the log nor the role.
type reader struct {
	committer

	// refreshLogStart is Partition.RemoteAdvanced. It is called without a lock, when the tier no longer has an offset.
	refreshLogStart func()
}

// Partition is one hosted replica. All methods may be called from several goroutines at once.
//
// Its own methods change the log or the role. The others come from the parts that it embeds.
type Partition struct {
	reader

	// checkpointCap caps the checkpointed offsets while the log is being truncated.
	checkpointCap atomic.Pointer[Checkpoints]

	// startMu blocks truncations while a log start offset is written to the checkpoint file.
	startMu disk.Mutex
	// structure serialises the removal and replacement of segments. It is taken
	// before writeMu.
	structure disk.Mutex
	trimming  atomic.Bool // set while TrimWithinSegment runs
	// writeMu serialises appends, rolls, truncations and role changes.
	writeMu disk.Mutex
	hasLed  bool // this replica has been leader since the log was opened; under writeMu
	// lastCopyStep records this follower's last fetch from the compacted part of the leader's log; under writeMu.
	lastCopyStep compactedCopyFetch
	checks       producerChecks
}

// New wraps an open log in a replica. The replica has no role until BeginRole.
func New(cfg Config) *Partition {
	if cfg.Now == nil {
		cfg.Now = time.Now
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.OnChange == nil {
		cfg.OnChange = func() {}
	}
	if cfg.Counters == nil {
		cfg.Counters = &ReplicationCounters{}
	}
	p := &Partition{}
	p.replica.init(cfg)
	p.committer.init(p.adoptLeaderLogStart)
	p.refreshLogStart = p.RemoteAdvanced
	p.checks.replica = &p.replica
	p.checks.noteSettings(&cfg.Settings)
	p.loadOffsets()
	return p
}

// loadOffsets takes a new replica's offsets from its log, its checkpoint and the catalog.
func (p *Partition) loadOffsets() {
	if p.attached() {
		p.followCatalog()
		return
	}
	if p.cfg.Remote != nil {
		// Without a catalog entry, the partition has no remote data.
		if _, known := p.cfg.Remote.LogStartOffset(p.cfg.TopicPartition); !known {
			p.log.SetStartOffset(p.log.LocalStartOffset())
		}
	}
	p.restoreHighWatermark()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	p.refreshLogEnd()
}

// restoreHighWatermark sets the checkpointed high watermark, within the log's bounds. The replica is not shared yet.
func (c *committer) restoreHighWatermark() {
	mark := max(c.log.StartOffset(), min(c.cfg.HighWatermark, c.log.EndOffset()))
	c.highWatermark.Store(int64(mark))
}

// HighWatermark returns the offset after the last committed record. Consumers may read only below it.
func (c *committer) HighWatermark() cluster.Offset { return cluster.Offset(c.highWatermark.Load()) }

// LastStableOffset returns the exclusive bound below which every transaction is
// decided.
func (c *committer) LastStableOffset() cluster.Offset { return cluster.Offset(c.lastStable.Load()) }

// SetConfig changes the topic's effective configuration while the replica runs.
func (p *Partition) SetConfig(settings config.Topic) {
	p.checks.noteSettings(&settings)
	was := p.settings.Swap(&settings)
	p.noteEndOfCompaction(was, &settings)
	p.log.SetSettings(LogSettings(settings))
	p.advanceWatermarks()
	if settings.Bucket && !was.Bucket {
		p.wakeWaiters() // make the followers' fetch sessions read again, so that they see ReadResult.Again
	}
	p.offerCompactedLogForUpload()
}

// fail takes the replica offline permanently. Pending and later requests fail.
func (c *committer) fail(cause error) error {
	err := c.wrap(ErrStorage, cause)
	if !c.offline.CompareAndSwap(nil, &offlineError{err}) {
		return c.checkOnline()
	}
	c.cfg.Logger.Error("replica offline", "partition", c.name, "err", cause)
	c.mu.Lock()
	c.failAcksLocked(err)
	c.wakeWaitersLocked()
	c.mu.Unlock()
	if c.cfg.OnOffline != nil {
		c.cfg.OnOffline(err)
	}
	return err
}

// handleLogError maps an error of the log to this package's errors. It takes the replica offline
// unless the log is still usable.
func (c *committer) handleLogError(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, locallog.ErrOffsetOutOfRange), errors.Is(err, locallog.ErrNotLocal):
		return c.wrap(ErrOffsetOutOfRange, err)
	case errors.Is(err, locallog.ErrNoSpace):
		if c.cfg.OnNoSpace != nil {
			c.cfg.OnNoSpace(err)
		}
		return c.wrap(ErrDiskFull, err)
	case errors.Is(err, locallog.ErrClosed):
		return c.wrap(ErrClosed, err)
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return err
	case c.log.Err() == nil && isDamage(err):
		return c.damageError(err)
	case c.log.Err() == nil && errors.Is(err, disk.ErrUnreadable):
		return c.wrap(ErrStorage, err) // the next read succeeds, or finds the Damage
	case c.log.Err() == nil && (errors.Is(err, syscall.EMFILE) || errors.Is(err, syscall.ENFILE)):
		return c.wrap(ErrStorage, err) // out of descriptors for now: nothing is wrong with the log
	}
	return c.fail(err)
}

// Close stops serving, fails pending requests and closes the log. If clean is set, it also syncs the log, so that the
// next startup can skip the recovery scan unless Close fails. It is idempotent.
func (p *Partition) Close(clean bool) error {
	p.offline.CompareAndSwap(nil, &offlineError{p.wrap(ErrClosed, nil)})
	p.stop()
	p.structure.Lock()
	defer p.structure.Unlock()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	return p.log.Close(clean)
}

// stop fails the pending acks of a closed replica, wakes its waiters, and waits for its goroutines to end.
func (c *committer) stop() {
	c.mu.Lock()
	c.mu.closed = true
	c.failAcksLocked(c.wrap(ErrClosed, nil))
	c.wakeWaitersLocked()
	c.mu.Unlock()
	c.cancel()
	c.flushers.Wait()
}

// TakeOffline takes the replica offline for an external cause, such as a failure
// of its log directory.
func (c *committer) TakeOffline(cause error) { _ = c.fail(cause) }
