package replicas

import (
	"errors"
	"slices"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/cleaner"
	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// housekeepingEvery is how often idle segments are looked at for sealing, files
// for removal, and flush.ms for being due. Where there are more than sweepAll
// replicas each is looked at once in sweepRounds, so that many idle ones cost
// little. Free space is measured each time.
const (
	housekeepingEvery = 100 * time.Millisecond
	sweepAll          = 256
	sweepRounds       = 10
	// sweepFlushesMax bounds the replicas that a sweep has made flush and that have
	// not ended: after kill -9 all of them ask for it. The others' turn comes.
	sweepFlushesMax = 32
)

// runHousekeeping runs the short periodic duties and the checkpoints.
func (m *Manager) runHousekeeping() {
	tick := time.NewTicker(housekeepingEvery)
	defer tick.Stop()
	b := m.cfg.Broker
	recovery := newSchedule(b.RecoveryCheckpointEvery, m.cfg.Now())
	starts := newSchedule(b.LogStartCheckpointEvery, m.cfg.Now())
	marks := newSchedule(b.HighWatermarkCheckpointEvery, m.cfg.Now())
	for round := 0; ; round++ {
		select {
		case <-m.ctx.Done():
			return
		case <-tick.C:
		}
		now := m.cfg.Now()
		m.renewCopies()
		m.Space.check(m.ctx, now)
		m.sweep(round)
		m.removeDue(now)
		if recovery.due(now) {
			m.checkpoint(recoveryPoints)
		}
		if starts.due(now) {
			m.checkpoint(logStarts)
		}
		if marks.due(now) {
			m.checkpoint(highWatermarks)
		}
	}
}

// schedule is a period; zero or config.Forever: never.
type schedule struct {
	every time.Duration
	next  time.Time
}

func newSchedule(every time.Duration, now time.Time) *schedule {
	return &schedule{every: every, next: now.Add(every)}
}

func (s *schedule) due(now time.Time) bool {
	if s.every <= 0 || s.every == config.Forever || now.Before(s.next) {
		return false
	}
	s.next = now.Add(s.every)
	return true
}

// sweep does the logs' periodic duties. A replica that fails goes offline and
// logs the error itself. Where there are many replicas they are listed once a
// round of sweepRounds calls, of which each does its part.
func (m *Manager) sweep(round int) {
	m.flushing = slices.DeleteFunc(m.flushing, func(p *partition.Partition) bool { return !p.Flushing() })
	n := round % sweepRounds
	if m.count() <= sweepAll {
		m.sweeping = nil
		for _, r := range m.hosted.all() {
			m.sweepOne(r)
		}
		return
	}
	if n == 0 || m.sweeping == nil {
		m.sweeping = make([]*replica, 0, m.count())
		for _, r := range m.hosted.all() {
			m.sweeping = append(m.sweeping, r)
		}
	}
	all := len(m.sweeping)
	for _, r := range m.sweeping[all*n/sweepRounds : all*(n+1)/sweepRounds] {
		m.sweepOne(r)
	}
}

func (m *Manager) sweepOne(r *replica) {
	if r.p == nil || m.ctx.Err() != nil {
		return
	}
	err := r.p.RollIfDue()
	if err == nil || errors.Is(err, partition.ErrDiskFull) {
		err = m.trimBelowFloor(r)
	}
	if err == nil || errors.Is(err, partition.ErrDiskFull) {
		err = r.p.Sweep()
	}
	if len(m.flushing) < sweepFlushesMax && r.p.FlushDue() {
		r.p.FlushSoon()
		m.flushing = append(m.flushing, r.p)
	}
	if err != nil && !errors.Is(err, partition.ErrStorage) && !errors.Is(err, partition.ErrClosed) {
		m.cfg.Logger.Warn("log housekeeping failed", "partition", r.Key.String(), "err", err)
	}
}

// trimBelowFloor does not wait for a retention pass, because erasure has a deadline.
func (m *Manager) trimBelowFloor(r *replica) error {
	removed, bytes, err := r.p.TrimBelowFloor()
	m.Retention.countRemoved(r, removed, bytes, cleaner.ReasonFloor)
	return err
}

// Outlook is a replica's status and retention plan.
type Outlook struct {
	Status   partition.Status
	Settings config.Topic
	Plan     cleaner.Plan // of a pass now
	// SealsBy is when segment.ms seals the active segment at the latest; zero
	// where it is empty. Jitter may make it earlier.
	SealsBy time.Time
	// SealBytes is how many more bytes seal it.
	SealBytes int64
	// Compaction is nil where the topic is not compacted.
	Compaction *CompactionOutlook
}

// Outlook describes a replica and what the next retention pass does to it.
func (m *Manager) Outlook(tp cluster.TopicPartition) (Outlook, error) {
	r, err := m.hosted.open(tp)
	if err != nil {
		return Outlook{}, err
	}
	var o Outlook
	o.Plan, o.Status = m.Retention.plan(r, false)
	o.Settings = r.p.Settings()
	if compacts(o.Settings) {
		o.Compaction = m.Compaction.outlook(tp)
	}
	if n := len(o.Status.Segments); n > 0 {
		active := o.Status.Segments[n-1]
		o.SealBytes = max(0, o.Settings.SegmentBytes-active.Bytes)
		if age := partition.LogSettings(o.Settings).SegmentAge; active.Next > active.Base && !active.Created.IsZero() && age < config.Forever {
			o.SealsBy = active.Created.Add(age)
		}
	}
	return o, nil
}

// checkpointed says which offset of a replica goes into which file.
type checkpointed struct {
	file   func(*dir) *logdir.Checkpoint
	offset func(partition.Checkpoints) cluster.Offset
}

var (
	recoveryPoints = checkpointed{func(d *dir) *logdir.Checkpoint { return &d.Recovery }, func(c partition.Checkpoints) cluster.Offset { return c.RecoveryPoint }}
	logStarts      = checkpointed{func(d *dir) *logdir.Checkpoint { return &d.Starts }, func(c partition.Checkpoints) cluster.Offset { return c.LogStart }}
	highWatermarks = checkpointed{func(d *dir) *logdir.Checkpoint { return &d.Marks }, func(c partition.Checkpoints) cluster.Offset { return c.HighWatermark }}
)

// raise enters a replica's offset into a file while the replica is hosted.
func (m *Manager) raise(c checkpointed, r *replica) {
	c.file(r.dir).Raise(r.Key, func() (cluster.Offset, bool) {
		return c.offset(r.p.Checkpoints()), m.hosted.lookup(r.TopicPartition()) == r
	})
}

// checkpoint writes one kind of file in every directory where it changed.
func (m *Manager) checkpoint(c checkpointed) {
	for _, r := range m.hosted.all() {
		if r.p != nil && r.dir.offlineErr() == nil {
			m.raise(c, r)
		}
	}
	for _, d := range m.dirs {
		if d.offlineErr() != nil {
			continue
		}
		if err := c.file(d).WriteChanges(); err != nil {
			m.dirTrouble(d, err)
		}
	}
}
