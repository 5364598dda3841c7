package rangecache

import (
	"sync/atomic"

	"github.com/prometheus/client_golang/prometheus"
)

type counters struct {
	hits, misses, evictions, full atomic.Int64
	fillErrors, storageErrors     atomic.Int64
	bypasses, overflows           atomic.Int64
	writtenBytes                  atomic.Int64
}

// Stats is a snapshot of the cache's sizes.
type Stats struct {
	Bytes       int64 // disk space that counts against the limit
	LimitBytes  int64
	PinnedBytes int64 // the part of Bytes that cannot be evicted now
	// The same three figures for the ranges in memory.
	MemoryBytes       int64
	MemoryLimitBytes  int64
	MemoryPinnedBytes int64
}

// Stats returns the cache's current sizes.
func (c *Cache) Stats() Stats {
	c.mu.Lock()
	defer c.mu.Unlock()
	return Stats{
		Bytes:             c.files.charged,
		LimitBytes:        c.cfg.LimitBytes,
		PinnedBytes:       c.files.pinnedBytes,
		MemoryBytes:       c.memory.charged,
		MemoryLimitBytes:  c.cfg.MemoryLimitBytes,
		MemoryPinnedBytes: c.memory.pinnedBytes,
	}
}

// Collectors returns the metrics for the caller to register.
func (c *Cache) Collectors() []prometheus.Collector {
	gauge := func(name, help string, f func(Stats) int64) prometheus.Collector {
		return prometheus.NewGaugeFunc(prometheus.GaugeOpts{Name: name, Help: help}, func() float64 {
			return float64(f(c.Stats()))
		})
	}
	counter := func(name, help string, v *atomic.Int64) prometheus.Collector {
		return prometheus.NewCounterFunc(prometheus.CounterOpts{Name: name, Help: help}, func() float64 {
			return float64(v.Load())
		})
	}
	return []prometheus.Collector{
		gauge("strandline_cache_bytes", "Bytes of the remote cache directory.", func(s Stats) int64 { return s.Bytes }),
		gauge("strandline_cache_limit_bytes", "Limit of the remote cache directory in bytes.", func(s Stats) int64 {
			return s.LimitBytes
		}),
		gauge("strandline_cache_pinned_bytes", "Bytes of the remote cache directory that responses are using.",
			func(s Stats) int64 { return s.PinnedBytes }),
		gauge("strandline_cache_memory_bytes", "Bytes of remote data in memory.", func(s Stats) int64 {
			return s.MemoryBytes
		}),
		gauge("strandline_cache_memory_limit_bytes", "Limit of the remote data in memory in bytes.", func(s Stats) int64 {
			return s.MemoryLimitBytes
		}),
		gauge("strandline_cache_memory_pinned_bytes", "Bytes of remote data in memory that responses are using.",
			func(s Stats) int64 { return s.MemoryPinnedBytes }),
		counter("strandline_cache_written_bytes_total", "Bytes of remote data written to the remote cache directory.",
			&c.counts.writtenBytes),
		counter("strandline_cache_overflows_total",
			"Ranges written to the remote cache directory because remote.cache.memory.bytes was used up.",
			&c.counts.overflows),
		counter("strandline_cache_hits_total", "Ranges of remote objects found in the cache, in memory or on the disk.",
			&c.counts.hits),
		counter("strandline_cache_misses_total", "Ranges of remote objects that had to be fetched.", &c.counts.misses),
		counter("strandline_cache_evictions_total", "Ranges of remote objects evicted from the cache directory.",
			&c.counts.evictions),
		counter("strandline_cache_full_total", "Times that the cache had no immediate room for a range.", &c.counts.full),
		counter("strandline_cache_fill_errors_total", "Fetches of ranges that failed.", &c.counts.fillErrors),
		counter("strandline_cache_bypasses_total",
			"Remote reads that took extra memory because the cache could not hold them.", &c.counts.bypasses),
		counter("strandline_cache_storage_errors_total", "Failures of the cache's own disk.", &c.counts.storageErrors),
	}
}
