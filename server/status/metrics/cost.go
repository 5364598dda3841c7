package metrics

import (
	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/cluster"
	"strandline/server/status"
	"strandline/tiering/billing"
)

var (
	remoteStored = desc("strandline_cluster_remote_bytes",
		"Size of the whole cluster's segment objects, those that wait for deletion included.")
	billedRequests = desc(
		"strandline_remote_billed_requests_total",
		"HTTP requests to a bucket as the cloud bills them, by item: put (each part of an upload), list (each page), get (HEAD too) and delete.",
		"item",
	)
	remotePrice = desc(
		"strandline_remote_price_dollars",
		"The remote.price keys: per GiB for the items storage and download, else per 1,000 requests. Absent unless the store is a bucket.",
		"item",
	)
	remoteCost = desc(
		"strandline_remote_monthly_cost_dollars",
		"Cost of this broker's requests and downloads for a month, projected from up to a day as in tier status. Absent just after a start.",
		"item",
	)
	storageCost = desc("strandline_cluster_monthly_storage_cost_dollars",
		"Cost of keeping the whole cluster's segment objects in the bucket for a month.")
)

// StoreCostCollector exports this broker's part of the object store's estimated bill.
func StoreCostCollector(r *status.Reporter) prometheus.Collector {
	return collector{
		[]*prometheus.Desc{remoteStored, billedRequests, remotePrice, remoteCost, storageCost}, func(out sampleWriter) {
			if !r.Serving() {
				return
			}
			stored, usage := r.StoredBytes(), r.StoreUsage()
			out.gauge(remoteStored, float64(stored))
			if usage == nil {
				return
			}
			own := map[cluster.BrokerID]*billing.Reading{r.Self: &usage.Reading}
			for _, l := range billing.NewEstimate(stored, own, usage.Prices).Items {
				out.gauge(remotePrice, l.Price, l.Item)
				if !billing.IsBilledByBytes(l.Item) {
					out.counter(billedRequests, l.SinceStart, l.Item)
				}
				if l.Item == billing.Storage {
					out.gauge(storageCost, l.DollarsPerMonth)
				} else if usage.PerMonth != nil {
					out.gauge(remoteCost, l.DollarsPerMonth, l.Item)
				}
			}
		},
	}
}
