package queuecoord

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/group"
	"strandline/broker/queue"
	"strandline/internal/cluster"
)

// Status describes a queue that this broker has in memory.
type Status struct {
	group.QueueKey
	queue.Summary
	// Stuck is the error that blocks dead-letter writes. Unsaved is the coordinator error that has suspended deliveries.
	// Each is empty if there is no error.
	Stuck, Unsaved string
}

// Snapshot describes the loaded queues of a group, or of all groups if groupID is "". It does no I/O. Queues with no
// sessions, locks or pending dead letters are not in memory, and so are left out.
func (q *Queues) Snapshot(groupID string) (all []Status) {
	q.mu.Lock()
	owners := slices.Collect(maps.Values(q.leaderQueues))
	q.mu.Unlock()
	text := func(err error) string {
		if err == nil {
			return ""
		}
		return err.Error()
	}
	for _, o := range owners {
		o.mu.Lock()
		if o.state != nil && o.ctx.Err() == nil && (groupID == "" || groupID == o.key.Group) {
			o.state.Trim(o.replica.LogStartOffset())
			o.notifyAndScheduleSave()
			all = append(all, Status{o.key, o.state.Summary(), text(o.deadLetterErr), text(o.coordinatorErr)})
		}
		o.mu.Unlock()
	}
	slices.SortFunc(all, func(a, b Status) int {
		return cmp.Or(cmp.Compare(a.Group, b.Group), slices.Compare(a.Topic[:], b.Topic[:]),
			cmp.Compare(a.Partition, b.Partition))
	})
	return all
}

// FirstBatchTimestamp returns the timestamp of the first non-empty batch at or after an offset, or false if this broker
// has none. Called with a queue's start offset, it dates the oldest unfinished record. A remote read that outlasts ctx
// still fills the cache for the next call.
func (q *Queues) FirstBatchTimestamp(
	ctx context.Context, tp cluster.TopicPartition, from cluster.Offset,
) (time.Time, bool) {
	replica, err := q.cfg.Replica(tp)
	if err != nil {
		return time.Time{}, false
	}
	p, err := q.readAnyTier(ctx, replica, readRequest(max(from, replica.LogStartOffset()), batchHeaderScanBytes, false))
	if err != nil {
		return time.Time{}, false
	}
	defer p.release()
	if len(p.batches) == 0 || p.batches[0].timestamp < 0 {
		return time.Time{}, false
	}
	return time.UnixMilli(p.batches[0].timestamp), true
}

var (
	sessionsDesc = prometheus.NewDesc("strandline_share_sessions", "Open share sessions.", nil, nil)
	queuesDesc   = prometheus.NewDesc("strandline_share_queues",
		"Queues that this broker has loaded as their partition's leader.", nil, nil)
	recordsDesc = prometheus.NewDesc(
		"strandline_share_records_total",
		"Records of this broker's queues, by event: delivered, retried, accepted, released, rejected, timed_out, exhausted, dead_letter, dropped or expired.",
		[]string{"event"},
		nil,
	)
	savesDesc = prometheus.NewDesc("strandline_share_saves_total",
		"Attempts to save a queue on its group's coordinator.", nil, nil)
	failedSavesDesc = prometheus.NewDesc("strandline_share_save_failures_total",
		"Saves of a queue that failed.", nil, nil)
)

// Describe implements prometheus.Collector.
func (q *Queues) Describe(to chan<- *prometheus.Desc) { prometheus.DescribeByCollect(q, to) }

// Collect implements prometheus.Collector.
func (q *Queues) Collect(to chan<- prometheus.Metric) {
	q.mu.Lock()
	c := q.removedCounts
	sessions := len(q.sessions)
	queues := len(q.leaderQueues)
	for _, o := range q.leaderQueues {
		o.mu.Lock()
		c.Add(o.counts())
		o.mu.Unlock()
	}
	q.mu.Unlock()
	to <- prometheus.MustNewConstMetric(sessionsDesc, prometheus.GaugeValue, float64(sessions))
	to <- prometheus.MustNewConstMetric(queuesDesc, prometheus.GaugeValue, float64(queues))
	to <- prometheus.MustNewConstMetric(savesDesc, prometheus.CounterValue, float64(q.saves.Load()))
	to <- prometheus.MustNewConstMetric(failedSavesDesc, prometheus.CounterValue, float64(q.failedSaves.Load()))
	for event, n := range map[string]int64{
		"delivered":   c.Delivered,
		"retried":     c.Retries,
		"accepted":    c.Accepted,
		"released":    c.Released,
		"rejected":    c.Rejected,
		"timed_out":   c.TimedOut,
		"exhausted":   c.Exhausted,
		"dead_letter": c.DeadLetters,
		"dropped":     c.Dropped,
		"expired":     c.Expired,
	} {
		to <- prometheus.MustNewConstMetric(recordsDesc, prometheus.CounterValue, float64(n), event)
	}
}
