package metrics

import (
	"cmp"
	"slices"
	"strconv"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/broker/partition"
	"strandline/server/status"
)

const (
	// openTxnSeriesMax is the maximum number of partitions that get their own open-transaction time series.
	openTxnSeriesMax = 10
	// lateTxnMargin is how long a transaction may stay open beyond transaction.max.timeout.ms before it is reported as
	// late.
	lateTxnMargin = 5 * time.Minute
)

var (
	openTxnPartitions = desc("strandline_open_transaction_partitions",
		"Partitions led by this broker that have an open transaction.")
	oldestOpenTxn = desc("strandline_oldest_open_transaction_seconds",
		"Age of the oldest open transaction on the partitions led by this broker, or 0.")
	lateTxnPartitions = desc(
		"strandline_late_transaction_partitions",
		"Partitions led by this broker with a transaction that has been open for 5 minutes longer than transaction.max.timeout.ms.",
	)
	openTxnSeconds = desc("strandline_partition_open_transaction_seconds",
		"Age of a partition's oldest open transaction, for the 10 oldest on this broker.", "topic", "partition")
	recordsBehindOpenTxn = desc("strandline_partition_held_records",
		"Offsets that an open transaction hides from read_committed consumers, for the 10 oldest on this broker.",
		"topic", "partition")
)

// openTransactions reports open transactions as the partitions see them, so it includes
// those that no coordinator knows.
func openTransactions(r *status.Reporter) prometheus.Collector {
	return collector{
		[]*prometheus.Desc{openTxnPartitions, oldestOpenTxn, lateTxnPartitions, openTxnSeconds, recordsBehindOpenTxn},
		func(out sampleWriter) {
			type held struct {
				*partition.Partition
				age time.Duration
			}
			var all []held
			var longest time.Duration
			img := r.Meta.Image()
			for p := range r.Replicas.All() {
				count, oldest := p.OpenTxns()
				if _, leads := p.Leading(); !leads || count == 0 {
					continue
				}
				// Skip deleted topics: their labels could collide with those of a new topic of the same name.
				if _, exists := img.TopicByID(p.TopicPartition().Topic); exists {
					age := r.TxnAges.Of(oldest)
					all, longest = append(all, held{p, age}), max(longest, age)
				}
			}
			late := r.Broker.Transactions.MaxTimeout + lateTxnMargin
			out.gauge(openTxnPartitions, float64(len(all)))
			out.gauge(oldestOpenTxn, longest.Seconds())
			out.gauge(lateTxnPartitions, float64(countWhere(all, func(h held) bool { return h.age > late })))
			slices.SortFunc(all, func(a, b held) int { return cmp.Compare(b.age, a.age) })
			for _, h := range all[:min(len(all), openTxnSeriesMax, int(r.Broker.PartitionSeriesMax))] {
				number := strconv.Itoa(int(h.TopicPartition().Partition))
				out.gauge(openTxnSeconds, h.age.Seconds(), h.Topic(), number)
				out.gauge(recordsBehindOpenTxn, float64(max(0, h.HighWatermark()-h.LastStableOffset())), h.Topic(), number)
			}
		},
	}
}
