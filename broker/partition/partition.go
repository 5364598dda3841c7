package partition

import (
	"log/slog"
	"sync/atomic"
	"time"

	"strandline/internal/disk"
	"strandline/metadata/config"
)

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
	p.checks.comparisonReads = make(chan struct{}, comparisonReadsMax)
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
	// Without a catalog entry, the partition has no remote data. But a stale catalog may lack the entry, and a raised log
	// start offset would delete what `tier recover` brings back.
	if p.cfg.Remote != nil && p.CheckWritable() == nil {
		if _, known := p.cfg.Remote.LogStartOffset(p.cfg.TopicPartition); !known {
			p.log.SetStartOffset(p.log.LocalStartOffset())
		}
	}
	p.restoreHighWatermark()
	p.writeMu.Lock()
	defer p.writeMu.Unlock()
	p.refreshLogEnd()
}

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
