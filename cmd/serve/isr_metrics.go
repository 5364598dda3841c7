package serve

import "github.com/prometheus/client_golang/prometheus"

var (
	ledUnderReplicated = prometheus.NewDesc("strandline_under_replicated_partitions", "Partitions led by this broker with fewer replicas in sync than their replication factor.", nil, nil)
	ledUnderMinISR     = prometheus.NewDesc("strandline_under_min_isr_partitions", "Partitions led by this broker with fewer replicas in sync than min.insync.replicas.", nil, nil)
	isrShrinks         = prometheus.NewDesc("strandline_isr_shrinks_total", "Times that a follower left the ISR of a partition led by this broker.", nil, nil)
	isrExpands         = prometheus.NewDesc("strandline_isr_expands_total", "Times that a follower joined the ISR of a partition led by this broker.", nil, nil)
	isrFailures        = prometheus.NewDesc("strandline_isr_failed_changes_total", "ISR changes that the controller refused or did not answer.", nil, nil)
	logTruncations     = prometheus.NewDesc("strandline_log_truncations_total", "Times that a follower on this broker removed records that its leader does not have.", nil, nil)
)

// isrCollector reads the replicas' figures about replication.
type isrCollector struct{ n *Node }

func (isrCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{ledUnderReplicated, ledUnderMinISR, isrShrinks, isrExpands, isrFailures, logTruncations} {
		ch <- d
	}
}

func (c isrCollector) Collect(ch chan<- prometheus.Metric) {
	s := c.n.replicas.ReplicationStats()
	ch <- prometheus.MustNewConstMetric(ledUnderReplicated, prometheus.GaugeValue, float64(s.UnderReplicated))
	ch <- prometheus.MustNewConstMetric(ledUnderMinISR, prometheus.GaugeValue, float64(s.UnderMinISR))
	for d, v := range map[*prometheus.Desc]int64{isrShrinks: s.Shrinks, isrExpands: s.Expands, isrFailures: s.FailedProposals, logTruncations: s.Truncations} {
		ch <- prometheus.MustNewConstMetric(d, prometheus.CounterValue, float64(v))
	}
}
