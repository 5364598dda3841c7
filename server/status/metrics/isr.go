package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/server/status"
)

var (
	ledUnderReplicated = desc("strandline_under_replicated_partitions",
		"Partitions led by this broker with fewer replicas in sync than their replication factor.")
	ledUnderMinISR = desc("strandline_under_min_isr_partitions",
		"Partitions led by this broker with fewer replicas in sync than min.insync.replicas.")
	isrShrinks = desc("strandline_isr_shrinks_total",
		"Times that a follower left the ISR of a partition led by this broker.")
	isrExpands = desc("strandline_isr_expands_total",
		"Times that a follower joined the ISR of a partition led by this broker.")
	isrFailures = desc("strandline_isr_failed_changes_total",
		"ISR changes that the controller refused or did not answer.")
	logTruncations = desc("strandline_log_truncations_total",
		"Times that a follower on this broker removed records that its leader does not have.")
)

// isrCollector exports the ISR and truncation metrics of this broker's replicas.
func isrCollector(r *status.Reporter) prometheus.Collector {
	return collector{
		[]*prometheus.Desc{ledUnderReplicated, ledUnderMinISR, isrShrinks, isrExpands, isrFailures, logTruncations},
		func(out sampleWriter) {
			s := r.Replicas.ReplicationStats()
			out.gauge(ledUnderReplicated, float64(s.UnderReplicated))
			out.gauge(ledUnderMinISR, float64(s.UnderMinISR))
			for d, v := range map[*prometheus.Desc]int64{
				isrShrinks:     s.Shrinks,
				isrExpands:     s.Expands,
				isrFailures:    s.FailedProposals,
				logTruncations: s.Truncations,
			} {
				out.counter(d, float64(v))
			}
		},
	}
}
