package remotelog

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

type counters struct {
	reads, readBytes, readErrors atomic.Int64
	badObjects                   atomic.Int64
	aheadChunks, aheadDenied     atomic.Int64
}

// Collectors returns the metrics for the caller to register.
func (l *Log) Collectors() []prometheus.Collector {
	counter := func(name, help string, v *atomic.Int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 {
			return float64(v.Load())
		})
	}
	c := &l.counts
	return []prometheus.Collector{
		counter("strandline_remote_reads_total", "Reads of a partition's remote part.", &c.reads),
		counter("strandline_remote_read_bytes_total", "Bytes of record batches returned from the remote part.",
			&c.readBytes),
		counter("strandline_remote_read_errors_total", "Reads of the remote part that failed.", &c.readErrors),
		counter("strandline_remote_bad_objects_total", "Times that a remote object was found damaged or missing.",
			&c.badObjects),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "strandline_remote_bad_objects",
			Help: "Remote objects that a reader or tier verify found damaged or missing, and that have not been read successfully since. Several brokers may count the same object.",
		}, func() float64 { return float64(len(l.BadObjects())) }),
		counter("strandline_remote_read_ahead_chunks_total", "Chunks prefetched for sequential readers.", &c.aheadChunks),
		counter("strandline_remote_read_ahead_denied_total",
			"Chunks that were read while the broker's budget kept the reader's read-ahead below half of what it could use.",
			&c.aheadDenied),
		prometheus.NewGaugeFunc(prometheus.GaugeOpts{
			Name: "strandline_remote_read_ahead_bytes",
			Help: "Bytes asked for ahead of readers and not yet read. The budget is three quarters of remote.cache.memory.bytes.",
		}, func() float64 { return float64(l.readers.readAheadBytesInUse()) }),
	}
}
