package replication

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/wire"
)

type metrics struct {
	sent                        wire.Stats
	referenced                  prometheus.Counter
	received, fetches           prometheus.Counter
	linkErrors, partitionErrors prometheus.Counter
	failing, connections        prometheus.Gauge
}

// DescribeMetrics registers unused copies of the metrics, for the generated reference.
func DescribeMetrics(reg prometheus.Registerer) { newMetrics(reg) }

func newMetrics(reg prometheus.Registerer) *metrics {
	counters := func(name, help string, labels ...string) *prometheus.CounterVec {
		c := prometheus.NewCounterVec(prometheus.CounterOpts{Name: name, Help: help}, labels)
		reg.MustRegister(c)
		return c
	}
	errs := counters("strandline_replication_errors_total",
		"Failed attempts to follow a leader, by scope (connection or partition).", "scope")
	m := &metrics{
		received: counters("strandline_replication_received_bytes_total", "Bytes of records fetched from leaders.").
			WithLabelValues(),
		referenced: counters("strandline_replication_referenced_bytes_total",
			"Bytes of records that followers read from bundles, in place of fetching them.").WithLabelValues(),
		fetches: counters("strandline_replication_fetches_total", "Fetch responses received from leaders.").
			WithLabelValues(),
		linkErrors: errs.WithLabelValues("connection"), partitionErrors: errs.WithLabelValues("partition"),
		failing: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strandline_replication_failing_partitions", Help: "Follower replicas that wait to retry after an error.",
		}),
		connections: prometheus.NewGauge(prometheus.GaugeOpts{
			Name: "strandline_replication_connections", Help: "Open connections on which this broker fetches from leaders.",
		}),
	}
	reg.MustRegister(m.failing, m.connections, prometheus.NewCounterFunc(prometheus.CounterOpts{
		Name: "strandline_replication_sent_bytes_total", Help: "Bytes of records sent to followers.",
	}, func() float64 {
		return float64(m.sent.Bytes(wire.LocalTier, wire.SendfilePath) + m.sent.Bytes(wire.LocalTier, wire.CopyPath))
	}))
	return m
}
