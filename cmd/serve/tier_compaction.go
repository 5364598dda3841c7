package serve

import (
	"fmt"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/cmd/report"
	"strandline/metadata/catalog"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	tiercompaction "strandline/tiering/compaction"
)

// tierCompaction returns nil unless there is something to say of compaction in a
// partition's tier. A follower has no figures.
func (n *Node) tierCompaction(tp cluster.TopicPartition, settings config.Topic) *report.TierCompaction {
	sum, _ := n.meta.Catalog().Summary(tp)
	if s, ok := n.compactor.Status(tp); ok {
		return describeCompaction(s, sum, n.cfg.Now())
	}
	s := tiercompaction.Status{UnindexedBytes: sum.LiveSegmentBytes}
	switch {
	case !settings.Tiered || settings.TierCompacted:
		return nil
	case sum.Importing():
		s.Activity, s.Detail = tiercompaction.Importing, "the log was compacted before, so local segments stay until all of it is uploaded"
	case settings.CleanupPolicy.Compact():
		s.Activity = report.NotRequested
		s.Detail = "off: a broker default does not compact a tiered topic; set cleanup.policy on the topic itself"
	default:
		return nil
	}
	return describeCompaction(s, sum, n.cfg.Now())
}

func describeCompaction(s tiercompaction.Status, sum catalog.Summary, now time.Time) *report.TierCompaction {
	c := &report.TierCompaction{
		LiveBytes: s.LiveBytes, DeadBytes: s.DeadBytes, UnindexedBytes: s.UnindexedBytes, Tombstones: s.Tombstones, IndexedOffset: s.Indexed,
		Activity: string(s.Activity), Detail: s.Detail, OverdueSeconds: s.Overdue.Seconds(), UnreadableBatches: s.UnreadableBatches,
		Generation: sum.Generation, Floor: sum.Floor, CleanPoint: sum.CleanPoint, PurgePoint: sum.PurgePoint,
	}
	if !s.Until.IsZero() {
		c.WaitSeconds = new(max(0, s.Until.Sub(now).Seconds()))
	}
	if f := s.Failure; f != nil {
		c.Failure = &report.CompactionFailure{
			During: string(f.During), Object: f.Object, Error: fmt.Sprint(f.Err), AgeSeconds: max(0, now.Sub(f.At).Seconds()), Count: f.Count,
		}
	}
	return c
}

var (
	tierCompactionBytes = prometheus.NewDesc("strandline_remote_compaction_bytes",
		"Stored batches of the compacted, tiered partitions that this broker leads, by state: live, dead or unindexed.", []string{"state"}, nil)
	tierCompactionPartitions = prometheus.NewDesc("strandline_remote_compaction_partitions",
		"Compacted, tiered partitions that this broker leads, by the activity in tier status. Activities without partitions are absent.", []string{"activity"}, nil)
	tierCompactionOverdue = prometheus.NewDesc("strandline_remote_compaction_overdue_seconds",
		"Longest time by which a superseded record in the tier may have outlived max.compaction.lag.ms, over the partitions that this broker leads.", nil, nil)
	tierCompactionFailing = prometheus.NewDesc("strandline_remote_compaction_failing_partitions",
		"Partitions in which a step of compaction in the tier has failed and is tried again.", nil, nil)
	tierCompactionFailures = prometheus.NewDesc("strandline_remote_compaction_failures_total", "Failed steps of compaction in the tier.", nil, nil)
	tierCompactionRewrites = prometheus.NewDesc("strandline_remote_compaction_rewrites_total", "Rewrites whose object has replaced its inputs.", nil, nil)
	tierCompactionTraffic  = prometheus.NewDesc("strandline_remote_compaction_traffic_bytes_total",
		"Compaction's traffic with the store, by step: index (downloads of keys), download and upload (rewrites).", []string{"step"}, nil)
	tierCompactionFreed   = prometheus.NewDesc("strandline_remote_compaction_reclaimed_bytes_total", "Bytes by which rewrites made the stored batches smaller.", nil, nil)
	tierCompactionRecords = prometheus.NewDesc("strandline_remote_compaction_records_removed_total", "Records that rewrites removed from the tier.", nil, nil)
)

// tierCompactionCollector sums over partitions, so that no limit of series can hide an
// overdue one. The status pages name the partitions.
type tierCompactionCollector struct{ compactor *tiercompaction.Compactor }

func (tierCompactionCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		tierCompactionBytes, tierCompactionPartitions, tierCompactionOverdue, tierCompactionFailing, tierCompactionFailures,
		tierCompactionRewrites, tierCompactionTraffic, tierCompactionFreed, tierCompactionRecords,
	} {
		ch <- d
	}
}

func (c tierCompactionCollector) Collect(ch chan<- prometheus.Metric) {
	var all tiercompaction.Status
	failing, activities := 0, map[tiercompaction.Activity]int{}
	for _, s := range c.compactor.Statuses() {
		all.LiveBytes += s.LiveBytes
		all.DeadBytes += s.DeadBytes
		all.UnindexedBytes += s.UnindexedBytes
		all.Overdue = max(all.Overdue, s.Overdue)
		failing += oneIf(s.Failure != nil)
		activities[s.Activity]++
	}
	for state, bytes := range map[string]int64{"live": all.LiveBytes, "dead": all.DeadBytes, "unindexed": all.UnindexedBytes} {
		ch <- prometheus.MustNewConstMetric(tierCompactionBytes, prometheus.GaugeValue, float64(bytes), state)
	}
	for activity, count := range activities {
		ch <- prometheus.MustNewConstMetric(tierCompactionPartitions, prometheus.GaugeValue, float64(count), string(activity))
	}
	ch <- prometheus.MustNewConstMetric(tierCompactionOverdue, prometheus.GaugeValue, all.Overdue.Seconds())
	ch <- prometheus.MustNewConstMetric(tierCompactionFailing, prometheus.GaugeValue, float64(failing))
	s := c.compactor.Stats()
	for step, bytes := range map[string]int64{"index": s.IndexedBytes, "download": s.DownloadedBytes, "upload": s.UploadedBytes} {
		ch <- prometheus.MustNewConstMetric(tierCompactionTraffic, prometheus.CounterValue, float64(bytes), step)
	}
	for d, v := range map[*prometheus.Desc]int64{
		tierCompactionFailures: s.Failures, tierCompactionRewrites: s.Rewrites, tierCompactionFreed: s.RemovedBytes, tierCompactionRecords: s.RecordsRemoved,
	} {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v))
	}
}
