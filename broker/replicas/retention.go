package replicas

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"strandline/broker/partition"
	"strandline/broker/storage/cleaner"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// stepMax bounds one step of a retention pass that waits for the controller.
const stepMax = 10 * time.Second

// Stats counts the work of the passes.
type Stats struct {
	RetentionPasses   int64
	SegmentsRemoved   int64
	BytesRemoved      int64
	RetentionFailures int64
	// FutureStamped is the number of segments found, in the last pass over
	// everything, with a largest timestamp in the future.
	FutureStamped int64
}

type stats struct {
	passes, segments, bytes, failures, future atomic.Int64
}

// Stats returns the counters.
func (m *Manager) Stats() Stats {
	return Stats{
		RetentionPasses: m.stats.passes.Load(), SegmentsRemoved: m.stats.segments.Load(), BytesRemoved: m.stats.bytes.Load(),
		RetentionFailures: m.stats.failures.Load(), FutureStamped: m.stats.future.Load(),
	}
}

// runRetention runs a pass over every replica every log.retention.check.interval.ms.
func (m *Manager) runRetention() {
	timer := time.NewTimer(m.cfg.Broker.InitialTaskDelay)
	defer timer.Stop()
	for {
		select {
		case <-m.ctx.Done():
			return
		case <-timer.C:
		}
		future := 0
		for _, r := range m.replicas() {
			if m.ctx.Err() != nil {
				return
			}
			future += m.retainOne(r)
		}
		m.stats.future.Store(int64(future))
		m.stats.passes.Add(1)
		timer.Reset(max(m.cfg.Broker.RetentionCheckEvery, time.Millisecond))
	}
}

// retainOne runs one pass over one replica and logs a failure, unless the replica
// was deleted or lost its leadership meanwhile.
func (m *Manager) retainOne(r *replica) (future int) {
	if r.p == nil || r.p.Withheld() != nil {
		return 0
	}
	future, err := m.retain(r)
	if err == nil || m.ctx.Err() != nil || errors.Is(err, partition.ErrClosed) || errors.Is(err, partition.ErrNotLeader) {
		return future
	}
	if _, ok := m.cfg.Watch.Image().TopicByID(r.Meta.Topic); !ok {
		return future
	}
	m.stats.failures.Add(1)
	m.cfg.Logger.Warn("retention pass failed; the next one tries again", "partition", r.Key.String(), "err", err)
	return future
}

// retain runs one pass over one replica.
func (m *Manager) retain(r *replica) (future int, err error) {
	if s := r.p.Settings(); s.CleanupPolicy.Delete() || s.Tiered {
		if err := r.p.CheckTimes(); err != nil {
			return 0, err
		}
	}
	plan, _ := m.plan(r, false)
	if plan.Roll {
		// Without room for a new segment the sealed ones must still go.
		if err := r.p.Roll(); err != nil && !errors.Is(err, partition.ErrDiskFull) {
			return plan.FutureStamped, err
		}
	}
	if plan.LogStart > r.p.LogStartOffset() {
		ctx, cancel := context.WithTimeout(m.ctx, stepMax)
		_, err := r.p.AdvanceLogStart(ctx, plan.LogStart)
		cancel()
		if err != nil {
			return plan.FutureStamped, err
		}
	}
	if plan.TrimBelow == cluster.NoOffset {
		return plan.FutureStamped, nil
	}
	removed, bytes, err := r.p.TrimLocal(plan.TrimBelow)
	m.countRemoved(r, removed, bytes, plan.Removals[0].Reason)
	return plan.FutureStamped, err
}

func (m *Manager) countRemoved(r *replica, removed int, bytes int64, why cleaner.Reason) {
	m.stats.segments.Add(int64(removed))
	m.stats.bytes.Add(bytes)
	if removed > 0 {
		m.cfg.Logger.Info("local segments removed", "partition", r.Key.String(), "segments", removed, "bytes", bytes,
			"reason", string(why), "log_start_offset", r.p.LogStartOffset())
	}
}

// plan asks the policy about one replica, with or without disk pressure.
func (m *Manager) plan(r *replica, pressure bool) (cleaner.Plan, partition.Status) {
	s := r.p.Status() // takes RemoteEndOffset before the segments
	state := cleaner.State{
		Now: m.cfg.Now(), Leading: s.Leading, Tiered: s.Remote, LogStart: s.LogStartOffset,
		HighWatermark: s.HighWatermark, RemoteEnd: s.RemoteEndOffset, DiskPressure: pressure && s.Tiered,
	}
	for _, segment := range s.Segments {
		state.Segments = append(state.Segments, cleaner.Segment{
			Base: segment.Base, Next: segment.Next, Bytes: segment.Bytes,
			MaxTimestamp: segment.MaxTimestamp, Written: segment.Modified, Sealed: segment.Sealed,
		})
	}
	return cleaner.Pass(state, Limits(r.p.Settings())), s
}

// Limits are the retention limits that follow from a topic's configuration. Where
// the tier is off there is no local limit, whatever is left in the tier.
func Limits(t config.Topic) cleaner.Limits {
	l := cleaner.Limits{Delete: t.CleanupPolicy.Delete(), Age: t.RetentionTime, Bytes: t.RetentionBytes, LocalAge: -1, LocalBytes: -1}
	if t.Tiered {
		l.LocalAge, l.LocalBytes = t.LocalRetentionTime, t.LocalRetentionBytes
	}
	return l
}
