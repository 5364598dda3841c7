package compaction

import (
	"fmt"
	"iter"
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/due"
	"strandline/metadata/catalog"
	"strandline/metadata/config"
)

// Stats returns the counters.
func (c *Compactor) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	n := &c.counts
	return Stats{
		Rewrites:        n.rewrites.Load(),
		Failures:        n.failures.Load(),
		RecordsRemoved:  n.records.Load(),
		IndexedBytes:    n.indexed.Load(),
		DownloadedBytes: n.downloaded.Load(),
		UploadedBytes:   n.uploaded.Load(),
		RemovedBytes:    n.removed.Load(),
		Running:         c.workers.Running(),
	}
}

// Statuses yields the Status of every partition that has one.
func (c *Compactor) Statuses() iter.Seq2[cluster.TopicPartition, Status] {
	return func(yield func(cluster.TopicPartition, Status) bool) {
		c.mu.Lock()
		all := slices.Collect(maps.Keys(c.tasks))
		c.mu.Unlock()
		for _, tp := range all {
			if s, ok := c.Status(tp); ok && !yield(tp, s) {
				return
			}
		}
	}
}

// Status returns the compaction status of a tiered partition, without contacting the store. It returns false until
// about a second after this broker has become the partition's leader.
func (c *Compactor) Status(tp cluster.TopicPartition) (Status, bool) {
	c.mu.Lock()
	t, ok := c.tasks[tp]
	if !ok {
		c.mu.Unlock()
		return Status{}, false
	}
	out := t.planSummary
	failure := t.failure
	running := t.running
	retryIn := t.pause - time.Since(t.ended)
	c.mu.Unlock()

	s := out.status
	summary, _ := c.cfg.Catalog.Summary(tp)
	s.UnindexedBytes = max(0, summary.LiveSegmentBytes-s.LiveBytes-s.DeadBytes)
	s.Failure, s.Overdue = failure, c.erasureOverdue(t, summary, out)
	is := func(a Activity, until time.Time, detail string) { s.Activity, s.Until, s.Detail = a, until, detail }
	switch cleaner := c.cfg.Cleaner(); {
	case t.withheld:
		is(Paused, time.Time{}, "paused until the metadata is known to be as new as the store")
	case t.held:
		is(Paused, time.Time{}, "paused since a recovery, until `strandline tier resume`")
	case summary.Importing():
		is(Importing, time.Time{}, "compaction starts once the existing log is in the store")
	case !cleaner.Enabled || cleaner.Threads == 0:
		is(Disabled, time.Time{}, "log.cleaner.enable is false, or log.cleaner.threads is 0")
	case failure != nil && !running:
		is(WaitingAfterError, c.cfg.Now().Add(max(retryIn, 0)),
			fmt.Sprintf("%s failed and is tried again: %v", failure.During, failure.Err))
	case s.Activity == "":
		is(Starting, time.Time{}, "the partition waits for its first turn on this leader")
	case summary.RemoteEnd > s.Indexed && slices.Contains([]Activity{NoObjects, Clean, TooLittleIsDead}, s.Activity):
		is(Indexing, time.Time{}, fmt.Sprintf("the keys from offset %d on are read next", s.Indexed))
	}
	return s, true
}

// unindexedSince is the upload time of the first object that is not indexed, or zero.
func (c *Compactor) unindexedSince(t *partitionTask, summary catalog.Summary, out planSummary) time.Time {
	if next := max(out.status.Indexed, summary.LogStart); next < summary.RemoteEnd {
		if s, ok, _ := c.cfg.Catalog.FindOffset(t.tp, next); ok {
			return time.UnixMilli(s.UploadedMs)
		}
	}
	return time.Time{}
}

// erasureIsUrgent reports whether a record in the tier must be erased within half of
// max.compaction.lag.ms. c.mu is held.
func (c *Compactor) erasureIsUrgent(t *partitionTask, summary catalog.Summary, settings config.Topic) bool {
	if settings.MaxCompactionLag == config.Forever {
		return false
	}
	deadline := t.planSummary.eraseBy
	if since := c.unindexedSince(t, summary, t.planSummary); !since.IsZero() {
		deadline = due.Earliest(deadline, erasureDeadline(settings, since))
	}
	return !deadline.IsZero() && deadline.Sub(c.cfg.Expiry.Now()) <= settings.MaxCompactionLag/2
}

// erasureOverdue returns by how much the partition has missed max.compaction.lag.ms. Records that are not indexed yet
// are assumed to supersede older values. A new leader has a grace period of half the lag to index them.
func (c *Compactor) erasureOverdue(t *partitionTask, summary catalog.Summary, out planSummary) time.Duration {
	settings := t.replica.Settings()
	if settings.MaxCompactionLag == config.Forever {
		return 0
	}
	sealed := due.Earliest(t.replica.Status().OldestPending, c.unindexedSince(t, summary, out))
	deadline := out.eraseBy
	if !sealed.IsZero() {
		deadline = due.Earliest(deadline, slices.MaxFunc(
			[]time.Time{erasureDeadline(settings, sealed), t.since.Add(settings.MaxCompactionLag / 2)}, time.Time.Compare))
	}
	if deadline.IsZero() {
		return 0
	}
	return max(0, c.cfg.Expiry.Now().Sub(deadline))
}
