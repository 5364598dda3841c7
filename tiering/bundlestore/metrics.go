package bundlestore

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/tiering/objstore"
)

// Metrics counts the bundles of one broker.
type Metrics struct {
	bundles, bytes *prometheus.CounterVec
	store          atomic.Pointer[Store]
}

// NewMetrics registers the metrics with reg.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		bundles: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_bucket_bundles_total",
			Help: "Bundles that this broker wrote (put), downloaded (get) or deleted (delete), by result: ok, failed, canceled (too slow), missing, or no_room (in memory). Repeats and probes count too.",
		}, []string{"verb", "result"}),
		bytes: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_bucket_store_bytes_total",
			Help: "Bytes of the bundles that this broker wrote (put), downloaded (get) or deleted (delete).",
		}, []string{"verb"}),
	}
	for _, verb := range []objstore.Verb{objstore.VerbPut, objstore.VerbGet, objstore.VerbDelete} {
		m.count(verb, 0, 0, nil)
	}
	const unavailable, help = "strandline_bucket_store_unavailable", "1 while bucket topics go direct because this broker cannot write (put) or download (get) bundles."
	reg.MustRegister(m.bundles, m.bytes,
		m.gauge(prometheus.GaugeOpts{Name: unavailable, Help: help, ConstLabels: prometheus.Labels{"verb": "put"}},
			func(s *Store) float64 {
				return oneIf(s.writes.refusing(time.Now()) ||
					(s.forbidden && time.Since(s.writes.refused) < refusalMetricWindow))
			}),
		m.gauge(prometheus.GaugeOpts{Name: unavailable, Help: help, ConstLabels: prometheus.Labels{"verb": "get"}},
			func(s *Store) float64 {
				return oneIf(s.reads.refusing(time.Now()))
			}),
		m.gauge(prometheus.GaugeOpts{
			Name: "strandline_bucket_deletion_failing",
			Help: "1 while this broker keeps failing to list or delete expired bundles.",
		}, func(s *Store) float64 {
			return oneIf(s.deletionErr != nil)
		}),
		m.gauge(prometheus.GaugeOpts{
			Name: "strandline_bucket_cache_bytes",
			Help: "Memory of the bundles that this broker keeps for reading or is downloading.",
		}, func(s *Store) float64 {
			return float64(s.cache.used)
		}))
	return m
}

func (m *Metrics) gauge(opts prometheus.GaugeOpts, read func(*Store) float64) prometheus.Collector {
	return prometheus.NewGaugeFunc(opts, func() float64 {
		s := m.store.Load()
		if s == nil {
			return 0
		}
		s.mu.Lock()
		defer s.mu.Unlock()
		return read(s)
	})
}

func oneIf(b bool) float64 {
	if b {
		return 1
	}
	return 0
}

func (m *Metrics) count(verb objstore.Verb, bundles int, bytes int64, err error) {
	result := "failed"
	switch {
	case err == nil:
		result = "ok"
		m.bytes.WithLabelValues(string(verb)).Add(float64(bytes))
	case errors.Is(err, context.Canceled):
		result = "canceled"
	case errors.Is(err, ErrCacheFull):
		result = "no_room"
	case isMissing(err):
		result = "missing"
	}
	m.bundles.WithLabelValues(string(verb), result).Add(float64(bundles))
}
