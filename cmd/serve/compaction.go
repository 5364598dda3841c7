package serve

import (
	"context"
	"iter"
	"math"
	"path"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/keyindex"
	"strandline/metadata/cluster"
	tiercompaction "strandline/tiering/compaction"
)

// keyIndexName is the folder in metadata.log.dir of the key index.
const keyIndexName = "keyindex"

// openKeyIndex opens the key index of compaction. It is a view of the logs, so
// damage to it does not prevent a start.
func (n *Node) openKeyIndex(context.Context) (err error) {
	n.keyIndex, err = keyindex.Open(keyindex.Config{
		FS: n.ballast, Dir: path.Join(n.cfg.Broker.MetadataLogDir, keyIndexName), Logger: n.cfg.Logger, Fatal: n.cfg.Failed,
	})
	if err != nil {
		return &ExitError{Code: ExitDirectory, Err: err}
	}
	n.onClose("key index", func(context.Context) error { return n.keyIndex.Close() })
	return nil
}

// startCompactor begins to compact objects. It shares the key index and the limit on
// bytes per second with the compaction of local logs.
func (n *Node) startCompactor(context.Context) error {
	b := n.cfg.Broker
	n.compactor = tiercompaction.New(tiercompaction.Config{
		Store: n.store, Ownership: n.ownership, Submitter: n.meta, Catalog: n.Catalog(), Index: n.keyIndex,
		Scratch: n.scratch, ScratchRoom: n.scratchRoom, UploadDeadline: b.TierUploadDeadline, DeleteDelay: b.TierDeleteDelay,
		MakeRoom: func(bytes int64) { n.replicas.MakeRoom(b.Cache.Dir, bytes) },
		Replicas: n.compactable, Cleaner: n.replicas.CleanerConfig, MayRewrite: n.mayRewrite, Pace: n.replicas.PaceCompaction,
		IndexRoom: n.replicas.IndexRoom, OnBusy: scheduler.compacting, Hook: n.cfg.Hook, Logger: n.cfg.Logger, Now: n.cfg.Now,
	})
	n.registry.MustRegister(tierCompactionCollector{n.compactor})
	n.compactor.Start()
	n.onClose("compaction of objects", func(context.Context) error { return n.compactor.Close() })
	return nil
}

func (n *Node) compactable() iter.Seq[tiercompaction.Replica] {
	return func(yield func(tiercompaction.Replica) bool) {
		for p := range n.replicas.All() {
			if !yield(p) {
				return
			}
		}
	}
}

func (n *Node) mayRewrite(ctx context.Context, tp cluster.TopicPartition, epoch cluster.LeaderEpoch) error {
	if err := n.location.MayUpload(); err != nil {
		return err
	}
	return n.sweeper.CheckCatalog(ctx, tp, epoch)
}

// scratchRoom is how many bytes scratch would grant now.
func (n *Node) scratchRoom() int64 {
	usage, err := n.cfg.FS.Usage(n.cfg.Broker.Cache.Dir)
	if err != nil {
		return math.MaxInt64 // scratch names the cause
	}
	return usage.FreeBytes - n.cfg.Broker.DiskReservedBytes
}

var (
	compactionPasses   = prometheus.NewDesc("strandline_compaction_passes_total", "Compaction passes over a partition.", nil, nil)
	compactionFailures = prometheus.NewDesc("strandline_compaction_failures_total", "Compaction passes whose failure stopped compaction of their partition.", nil, nil)
	compactionRecords  = prometheus.NewDesc("strandline_compaction_records_removed_total", "Records removed by compaction.", nil, nil)
	compactionRead     = prometheus.NewDesc("strandline_compaction_read_bytes_total", "Bytes of logs read by compaction.", nil, nil)
	compactionWritten  = prometheus.NewDesc("strandline_compaction_written_bytes_total", "Bytes of logs written by compaction.", nil, nil)
	compactionFreed    = prometheus.NewDesc("strandline_compaction_reclaimed_bytes_total", "Bytes by which compaction made logs smaller.", nil, nil)
	compactionRunning  = prometheus.NewDesc("strandline_compaction_running", "Partitions that are being compacted.", nil, nil)
	compactionStuck    = prometheus.NewDesc("strandline_compaction_uncleanable_partitions", "Partitions that are not compacted any more because a pass failed.", nil, nil)
	compactionRatio    = prometheus.NewDesc("strandline_compaction_max_dirty_ratio", "The highest share of a compacted partition's sealed bytes that is not compacted, 0 to 1.", nil, nil)
	keyIndexDisk       = prometheus.NewDesc("strandline_key_index_disk_bytes", "Bytes on disk of the key index of all compacted partitions together.", nil, nil)
)

// compactionCollector reads what compaction counts for itself.
type compactionCollector struct{ n *Node }

func (compactionCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{
		compactionPasses, compactionFailures, compactionRecords, compactionRead, compactionWritten, compactionFreed,
		compactionRunning, compactionStuck, compactionRatio, keyIndexDisk,
	} {
		ch <- d
	}
}

func (c compactionCollector) Collect(ch chan<- prometheus.Metric) {
	ch <- prometheus.MustNewConstMetric(keyIndexDisk, prometheus.GaugeValue, float64(c.n.keyIndex.DiskBytes()))
	s := c.n.replicas.CompactionStats()
	for d, v := range map[*prometheus.Desc]int64{
		compactionPasses: s.Passes, compactionFailures: s.Failures, compactionRecords: s.RecordsRemoved, compactionRead: s.BytesRead,
		compactionWritten: s.BytesWritten, compactionFreed: s.BytesReclaimed,
	} {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v))
	}
	ch <- prometheus.MustNewConstMetric(compactionRunning, prometheus.GaugeValue, float64(s.Running))
	ch <- prometheus.MustNewConstMetric(compactionStuck, prometheus.GaugeValue, float64(s.Uncleanable))
	ch <- prometheus.MustNewConstMetric(compactionRatio, prometheus.GaugeValue, s.MaxDirtyRatio)
}
