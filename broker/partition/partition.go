package partition

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"strandline/broker/load"
	"strandline/broker/storage/locallog"
	"strandline/broker/storage/producerstate"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/errkind"
	"strandline/internal/hold"
	"strandline/metadata/config"
)

// Config configures a replica. Log, Self, TopicPartition, Topic and Settings are
// required.
type Config struct {
	TopicPartition cluster.TopicPartition
	Topic          string // the topic's name
	Self           cluster.BrokerID
	Settings       config.Topic
	// Log is the replica's open log. If Remote is set, it must have been opened with locallog.Config.RemoteBelow. The
	// partition takes ownership of it and is its only writer.
	Log *locallog.Log
	// HighWatermark is the last checkpointed high watermark, or NoOffset if unknown.
	HighWatermark cluster.Offset

	Remote     RemoteLog          // nil: no tier
	Keeper     LogStartKeeper     // nil: no tier
	Checkpoint LogStartCheckpoint // if nil, the log start offset of an untiered partition is not persisted
	// Lower durably lowers the replica's checkpoints to at most these offsets. It may
	// be nil.
	Lower func(Checkpoints) error
	ISR   ISRChanger // nil: the leader proposes no changes
	// Broker returns a broker's epoch, and whether it is neither fenced nor shutting
	// down. It must not block. Nil: every follower is eligible.
	Broker   func(cluster.BrokerID) (epoch cluster.BrokerEpoch, active bool)
	Counters *ReplicationCounters // may be nil
	Load     *load.Tracker        // may be nil
	// FlushSlots returns the semaphore that bounds concurrent syncs in the log directory: send
	// before a sync, receive after it. Nil: no bound.
	FlushSlots func() chan struct{}
	// EarlySyncSlots returns the semaphore for background syncs that no ack waits for (see earlySyncBytes). It keeps
	// those syncs from using up FlushSlots. If it is nil, no background syncs are started.
	EarlySyncSlots func() chan struct{}
	// DiskFull says that the free space of the log directory is below its
	// reserve. Nil: never.
	DiskFull func() bool
	// DiskLow says that free space is so close to the reserve that mirrors must pause. Nil: never.
	DiskLow func() bool
	// Withheld returns a hold while the leader must neither append nor raise the log start offset. It must not block,
	// and may be nil.
	Withheld func(cluster.TopicPartition) *hold.Hold
	// Shortage returns the reason why the log directory counts as full. It may be nil.
	Shortage func() DiskShortage
	// OnNoSpace, if set, is called when a write finds the disk full. It must not
	// block.
	OnNoSpace func(error)
	// OnOffline is called once with the reason why the replica went offline. It
	// must not block and must not call back.
	OnOffline func(error)
	// OnOffer, if set, is called when a sealed segment has been flushed and
	// Archivable may return it. It must not block.
	OnOffer func()
	// OnChange, if set, is called after the log, its offsets, the role, the settings or a
	// follower's position have changed. Every append calls it, so it must be cheap. It
	// must not block and must not call back.
	OnChange func()
	// Now is the clock; nil: time.Now.
	Now    func() time.Time
	Logger *slog.Logger
}

// replica is what every part of a Partition needs: its identity, its log, its role and its settings. It checks roles
// and words errors.
type replica struct {
	cfg  Config
	name string // topic-partition, for messages
	log  swappableLog

	traffic Traffic

	role     atomic.Pointer[role]
	settings atomic.Pointer[config.Topic]
	offline  atomic.Pointer[offlineError]
}

// init sets the replica up, without a role.
func (rep *replica) init(cfg Config) {
	rep.cfg = cfg
	rep.name = fmt.Sprintf("%s-%d", cfg.Topic, cfg.TopicPartition.Partition)
	rep.log.current.Store(cfg.Log)
	if cfg.Settings.Attach.ReadOnly() {
		rep.log.attached = &attachedOffsets{}
	}
	rep.traffic.Load.Start(cfg.Load)
	rep.settings.Store(&rep.cfg.Settings)
	rep.role.Store(&role{Leadership: Leadership{Leader: cluster.NoBroker, LeaderEpoch: cluster.NoLeaderEpoch}})
}

// tierView knows which tier has an offset, and what may leave the disk. It takes no lock. It is no snapshot: each call
// asks the log and the catalog again.
//
// The offsets of a tiered replica usually lie in this order:
//
//	log start     local start     floor         remote end     high watermark     log end
//	|-------------|---------------|-------------|--------------|------------------|
//	|<-------------- in the tier -------------->|
//	              |<------------------------- on the disk ----------------------->|
//	|<--- read from the tier ---->|<------------- read from the disk ------------>|
//	|<----------- may leave the disk ---------->|
//
// Reads switch at firstLocalReadOffset, and localDeletionLimit bounds what may leave. The floor is often below the
// local start. A follower's log may end below the remote end.
type tierView struct {
	replica

	diverged atomic.Bool // the last result of divergesFromRemoteTier
	// compactedUntil is the log end offset at which local compaction was switched off, or 0.
	compactedUntil atomic.Int64
}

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

// role is the replica's leadership state. It is immutable once stored.
type role struct {
	Leadership
	leading    bool
	elected    bool                // about to lead
	epochStart cluster.Offset      // the offset at which this leader began; set only if leading
	firstEpoch cluster.LeaderEpoch // the first epoch of this unbroken leadership; set only if leading
}

// minISR returns the effective min.insync.replicas.
func (r *role) minISR(t *config.Topic) int {
	if r.MinISR > 0 {
		return r.MinISR
	}
	return t.MinISR(len(r.Replicas) - len(r.Adding))
}

type offlineError struct{ err error }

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

// TopicPartition returns the topic id and the partition index.
func (rep *replica) TopicPartition() cluster.TopicPartition { return rep.cfg.TopicPartition }

// Topic returns the topic's name.
func (rep *replica) Topic() string { return rep.cfg.Topic }

// Settings returns the topic's effective configuration.
func (rep *replica) Settings() config.Topic { return *rep.settings.Load() }

// HighWatermark returns the offset after the last committed record. Consumers may read only below it.
func (c *committer) HighWatermark() cluster.Offset { return cluster.Offset(c.highWatermark.Load()) }

// LastStableOffset returns the exclusive bound below which every transaction is
// decided.
func (c *committer) LastStableOffset() cluster.Offset { return cluster.Offset(c.lastStable.Load()) }

// LogStartOffset returns the first offset that a client may read.
func (rep *replica) LogStartOffset() cluster.Offset { return rep.log.StartOffset() }

// LocalLogStartOffset returns the first offset on this replica's disk.
func (rep *replica) LocalLogStartOffset() cluster.Offset { return rep.log.LocalStartOffset() }

// LogEndOffset returns the next offset to be written.
func (rep *replica) LogEndOffset() cluster.Offset { return rep.log.EndOffset() }

// FlushedOffset returns the offset below which all records are synced to disk. It is checkpointed as the recovery
// point.
func (rep *replica) FlushedOffset() cluster.Offset { return rep.log.FlushedOffset() }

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

// LogSettings derives the local log's settings from a topic's configuration.
func LogSettings(t config.Topic) locallog.Settings {
	s := locallog.Settings{
		SegmentBytes:       t.SegmentBytes,
		SegmentAge:         t.SegmentAge,
		SegmentJitter:      t.SegmentJitter,
		IndexBytes:         int(t.IndexBytes),
		IndexIntervalBytes: int(t.IndexInterval),
		FileDeleteDelay:    t.FileDeleteDelay,
		KeepInventory:      !t.Tiered, // a tiered log has no gaps, and the catalog knows its start
	}
	switch { // the active segment is never compacted
	case t.TierCompacted && t.MaxCompactionLag < config.Forever:
		// Leave three quarters of max.compaction.lag.ms for the upload and the rewrites.
		s.SegmentAge = min(s.SegmentAge, t.MaxCompactionLag/4)
		s.SegmentJitter = min(s.SegmentJitter, s.SegmentAge/2)
	case t.CleanupPolicy.Compact():
		s.SegmentAge = min(s.SegmentAge, t.MaxCompactionLag)
	}
	if t.FlushMessages < config.Unlimited {
		s.FlushMessages = t.FlushMessages
	}
	if t.FlushInterval < config.Forever {
		s.FlushInterval = t.FlushInterval
	}
	if syncsEveryAppend(&t) {
		s.FlushMessages = 1
	}
	return s
}

// syncsEveryAppend says that every append is synced before it is acknowledged or read (P2):
// flush.messages is 1, or flush.ms is 0.
func syncsEveryAppend(t *config.Topic) bool { return t.FlushMessages == 1 || t.FlushInterval == 0 }

// checkOnline returns an error if the replica is offline or closed.
func (rep *replica) checkOnline() error {
	if o := rep.offline.Load(); o != nil {
		return o.err
	}
	return nil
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

func (rep *replica) wrap(kind, cause error) error { return wrapError(rep.name, kind, cause) }

func wrapError(name string, kind, cause error) error {
	if cause == nil || errors.Is(cause, kind) {
		return fmt.Errorf("%s: %w", name, errors.Join(kind))
	}
	return fmt.Errorf("%s: %w: %w", name, kind, cause)
}

// classifyError is wrapError for a cause whose text already names the kind of failure.
func classifyError(name string, kind, cause error) error {
	return errkind.Errorf(kind, "%s: %w", name, cause)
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
