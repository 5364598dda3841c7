package server

import (
	"errors"
	"sync/atomic"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/api"
	"strandline/broker/budget"
	"strandline/broker/wire"
)

// Names of limits, as in strandline_limit_hits_total{limit}.
const (
	LimitConnections      = "connections"
	LimitConnectionsPerIP = "connections_per_ip"
	LimitConnectionRate   = "connection_rate"
	LimitRequestBytes     = "request_bytes"
	LimitRequestMemory    = "request_memory"
	LimitInFlight         = "in_flight_requests"
	LimitInFlightBytes    = "in_flight_bytes"
	LimitIdle             = "connection_idle"
	LimitColdReads        = "cold_reads"
)

// Metrics are the server's collectors.
type Metrics struct {
	requests    [128]prometheus.Observer
	connections prometheus.Gauge
	accepted    prometheus.Counter
	closed      *prometheus.CounterVec
	received    prometheus.Counter
	limits      *prometheus.CounterVec
	stats       wire.Stats
	budget      atomic.Pointer[budget.Budget]
}

// NewMetrics makes the collectors and registers them; reg may be nil.
func NewMetrics(reg prometheus.Registerer) *Metrics {
	m := &Metrics{
		connections: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strandline_connections", Help: "Open client connections.",
		}),
		accepted: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "strandline_connections_accepted_total", Help: "Client connections accepted.",
		}),
		closed: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_connections_closed_total", Help: "Client connections closed, by reason.",
		}, []string{"reason"}),
		received: prometheus.NewCounter(prometheus.CounterOpts{
			Name: "strandline_request_bytes_total", Help: "Bytes of requests received.",
		}),
		limits: prometheus.NewCounterVec(prometheus.CounterOpts{
			Name: "strandline_limit_hits_total", Help: "How often a limit was hit, by limit.",
		}, []string{"limit"}),
	}
	latency := prometheus.NewHistogramVec(prometheus.HistogramOpts{
		Name:    "strandline_request_duration_seconds",
		Help:    "Time from a request's last byte to its response being ready to send, by API.",
		Buckets: api.RequestSecondsBuckets,
	}, []string{"api"})
	for _, a := range api.Supported() {
		m.requests[a.Key] = latency.WithLabelValues(a.Name)
	}
	for _, l := range []string{
		LimitConnections, LimitConnectionsPerIP, LimitConnectionRate, LimitRequestBytes, LimitInFlight,
		LimitInFlightBytes, LimitIdle, LimitRequestMemory, LimitColdReads,
		api.LimitAutoCreate, api.LimitFetchSessions, api.LimitConvertedBytes,
	} {
		m.limits.WithLabelValues(l)
	}
	if reg == nil {
		return m
	}
	m.limits = register(reg, m.limits)
	reg.MustRegister(m.connections, m.accepted, m.closed, m.received, latency)
	reg.MustRegister(prometheus.NewGaugeFunc(prometheus.GaugeOpts{
		Name: "strandline_request_memory_bytes", Help: "Bytes of queued.max.request.bytes in use. 0 if that is unlimited.",
	}, m.requestMemory))
	for tier, name := range map[wire.Tier]string{wire.LocalTier: "local", wire.RemoteTier: "remote"} {
		for path, way := range map[wire.SendPath]string{wire.SendfilePath: "sendfile", wire.CopyPath: "copy"} {
			reg.MustRegister(prometheus.NewCounterFunc(prometheus.CounterOpts{
				Name:        "strandline_fetch_bytes_total",
				Help:        "Bytes of records sent to consumers, by tier (local or remote) and path (sendfile or copy).",
				ConstLabels: prometheus.Labels{"tier": name, "path": way},
			}, func() float64 { return float64(m.stats.Bytes(tier, path)) }))
		}
	}
	return m
}

func (m *Metrics) requestMemory() float64 {
	if b := m.budget.Load(); b != nil {
		return float64(b.Used())
	}
	return 0
}

// register registers c, or returns the collector that is already registered under its name. Several packages share the
// counter of limit hits.
func register(reg prometheus.Registerer, c *prometheus.CounterVec) *prometheus.CounterVec {
	err := reg.Register(c)
	if already, ok := errors.AsType[prometheus.AlreadyRegisteredError](err); ok {
		if existing, ok := already.ExistingCollector.(*prometheus.CounterVec); ok {
			return existing
		}
	}
	if err != nil {
		panic(err)
	}
	return c
}

// DeclareLimit exports a limit's counter at zero, so that rate() sees its first hit.
func (m *Metrics) DeclareLimit(limit string) { m.limits.WithLabelValues(limit) }

// LimitHit counts a hit of a limit.
func (m *Metrics) LimitHit(limit string) { m.limits.WithLabelValues(limit).Inc() }

// Stats returns the counters of bytes sent from files.
func (m *Metrics) Stats() *wire.Stats { return &m.stats }

// RemoteFetchBytes returns the bytes of records that were sent to consumers from the remote tier.
func (m *Metrics) RemoteFetchBytes() int64 {
	return m.stats.Bytes(wire.RemoteTier, wire.SendfilePath) + m.stats.Bytes(wire.RemoteTier, wire.CopyPath)
}

func (m *Metrics) observe(key int16, d time.Duration) {
	if key >= 0 && int(key) < len(m.requests) && m.requests[key] != nil {
		m.requests[key].Observe(d.Seconds())
	}
}
