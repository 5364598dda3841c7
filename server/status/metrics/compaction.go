package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/storage/keyindex"
	"strandline/server/status"
)

var (
	compactionPasses   = desc("strandline_compaction_passes_total", "Compaction passes over a partition.")
	compactionFailures = desc("strandline_compaction_failures_total",
		"Compaction passes whose failure stopped compaction of their partition.")
	compactionRecordsRemoved = desc("strandline_compaction_records_removed_total", "Records removed by compaction.")
	compactionRead           = desc("strandline_compaction_read_bytes_total", "Bytes of logs read by compaction.")
	compactionWritten        = desc("strandline_compaction_written_bytes_total", "Bytes of logs written by compaction.")
	compactionFreed          = desc("strandline_compaction_reclaimed_bytes_total",
		"Bytes by which compaction made logs smaller.")
	compactionRunning = desc("strandline_compaction_running", "Partitions that are being compacted.")
	compactionStuck   = desc("strandline_compaction_uncleanable_partitions",
		"Partitions that are not compacted any more because a pass failed.")
	compactionMaxDirtyRatio = desc("strandline_compaction_max_dirty_ratio",
		"The highest share of a compacted partition's sealed bytes that is not compacted, 0 to 1.")
	keyIndexDisk = desc("strandline_key_index_disk_bytes",
		"Bytes on disk of the key index of all compacted partitions together.")
)

// compactionCollector exports the counters of local log compaction.
func compactionCollector(r *status.Reporter, index *keyindex.Index) prometheus.Collector {
	return collector{[]*prometheus.Desc{
		compactionPasses, compactionFailures, compactionRecordsRemoved, compactionRead, compactionWritten, compactionFreed,
		compactionRunning, compactionStuck, compactionMaxDirtyRatio, keyIndexDisk,
	}, func(out sampleWriter) {
		out.gauge(keyIndexDisk, float64(index.DiskBytes()))
		s := r.Replicas.Compaction.Stats()
		for d, v := range map[*prometheus.Desc]int64{
			compactionPasses:         s.Passes,
			compactionFailures:       s.Failures,
			compactionRecordsRemoved: s.RecordsRemoved,
			compactionRead:           s.BytesRead,
			compactionWritten:        s.BytesWritten,
			compactionFreed:          s.BytesReclaimed,
		} {
			out.counter(d, float64(v))
		}
		out.gauge(compactionRunning, float64(s.Running))
		out.gauge(compactionStuck, float64(s.Uncleanable))
		out.gauge(compactionMaxDirtyRatio, s.MaxDirtyRatio)
	}}
}
