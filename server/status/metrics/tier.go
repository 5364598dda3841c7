package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/ratelimit"
	tiercompaction "strandline/tiering/compaction"
)

var (
	tierCompactionBytes = desc("strandline_remote_compaction_bytes",
		"Stored batches of the compacted, tiered partitions that this broker leads, by state: live, dead or unindexed.",
		"state")
	tierCompactionPartitions = desc(
		"strandline_remote_compaction_partitions",
		"Compacted, tiered partitions that this broker leads, by the activity in tier status. Activities without partitions are absent.",
		"activity",
	)
	tierCompactionOverdue = desc(
		"strandline_remote_compaction_overdue_seconds",
		"Longest time by which a superseded record in the tier may have outlived max.compaction.lag.ms, over the partitions that this broker leads.",
	)
	tierCompactionFailing = desc("strandline_remote_compaction_failing_partitions",
		"Partitions in which a step of compaction in the tier has failed and is tried again.")
	tierCompactionFailures = desc("strandline_remote_compaction_failures_total",
		"Failed steps of compaction in the tier.")
	tierCompactionRewrites = desc("strandline_remote_compaction_rewrites_total",
		"Rewrites whose object has replaced its inputs.")
	tierCompactionTraffic = desc("strandline_remote_compaction_traffic_bytes_total",
		"Compaction's traffic with the store, by step: index (downloads of keys), download and upload (rewrites).", "step")
	tierCompactionFreed = desc("strandline_remote_compaction_reclaimed_bytes_total",
		"Bytes by which rewrites made the stored batches smaller.")
	tierCompactionRecords = desc("strandline_remote_compaction_records_removed_total",
		"Records that rewrites removed from the tier.")
)

// TierCompaction exports the metrics of remote segment compaction. They are aggregated over partitions, so that the
// limit on time series cannot hide an overdue partition. The status responses name the partitions.
func TierCompaction(compactor *tiercompaction.Compactor) prometheus.Collector {
	return collector{[]*prometheus.Desc{
		tierCompactionBytes, tierCompactionPartitions, tierCompactionOverdue, tierCompactionFailing, tierCompactionFailures,
		tierCompactionRewrites, tierCompactionTraffic, tierCompactionFreed, tierCompactionRecords,
	}, func(out sampleWriter) {
		var all tiercompaction.Status
		failing, activities := 0, map[tiercompaction.Activity]int{}
		for _, s := range compactor.Statuses() {
			all.LiveBytes += s.LiveBytes
			all.DeadBytes += s.DeadBytes
			all.UnindexedBytes += s.UnindexedBytes
			all.Overdue = max(all.Overdue, s.Overdue)
			failing += oneIf(s.Failure != nil)
			activities[s.Activity]++
		}
		for state, bytes := range map[string]int64{
			"live":      all.LiveBytes,
			"dead":      all.DeadBytes,
			"unindexed": all.UnindexedBytes,
		} {
			out.gauge(tierCompactionBytes, float64(bytes), state)
		}
		for activity, count := range activities {
			out.gauge(tierCompactionPartitions, float64(count), string(activity))
		}
		out.gauge(tierCompactionOverdue, all.Overdue.Seconds())
		out.gauge(tierCompactionFailing, float64(failing))
		s := compactor.Stats()
		for step, bytes := range map[string]int64{
			"index":    s.IndexedBytes,
			"download": s.DownloadedBytes,
			"upload":   s.UploadedBytes,
		} {
			out.counter(tierCompactionTraffic, float64(bytes), step)
		}
		for d, v := range map[*prometheus.Desc]int64{
			tierCompactionFailures: s.Failures,
			tierCompactionRewrites: s.Rewrites,
			tierCompactionFreed:    s.RemovedBytes,
			tierCompactionRecords:  s.RecordsRemoved,
		} {
			out.counter(d, float64(v))
		}
	}}
}

// TierThrottleCollectors reports how long the rate limits have made fetches and uploads wait.
func TierThrottleCollectors(fetches, uploads *ratelimit.Limiter) []prometheus.Collector {
	return []prometheus.Collector{
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "strandline_remote_fetch_throttle_seconds_total",
			Help: "Time that consumers have waited for remote.log.manager.fetch.max.bytes.per.second, summed over connections.",
		}, fetches.WaitedSeconds),
		prometheus.NewCounterFunc(prometheus.CounterOpts{
			Name: "strandline_remote_copy_throttle_seconds_total",
			Help: "Time that uploads have waited for remote.log.manager.copy.max.bytes.per.second, summed over uploads.",
		}, uploads.WaitedSeconds),
	}
}
