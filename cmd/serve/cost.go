package serve

import (
	"fmt"
	"maps"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/cmd/report"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/billing"
	"strandline/tiering/objstore"
)

// storeUsage returns nil unless the store is a bucket. A directory has no bill.
func (n *Node) storeUsage() *report.StoreUsage {
	if n.store.Location().Scheme != objstore.SchemeS3 {
		return nil
	}
	return &report.StoreUsage{Reading: n.meter.Read(), Prices: n.cfg.Broker.Store.Prices}
}

// storedBytes is the size of the cluster's segment objects, live or awaiting deletion.
func (n *Node) storedBytes() (bytes int64) {
	catalog := n.meta.Catalog()
	for tp := range catalog.Partitions() {
		s, _ := catalog.Summary(tp)
		bytes += s.LiveBytes + s.DeadBytes
	}
	return bytes
}

// addCost estimates the whole cluster's bill. It takes the first broker's prices, so
// that every node gives the same answer.
func (n *Node) addCost(status *report.Tier, img *image.Image, answers map[cluster.BrokerID]report.Tier) {
	readings := map[cluster.BrokerID]*billing.Reading{}
	var prices config.Prices
	var first cluster.BrokerID
	for _, b := range img.Brokers() {
		usage := answers[b.ID].Usage
		if usage == nil {
			readings[b.ID] = nil
			continue
		}
		readings[b.ID] = &usage.Reading
		if prices == nil {
			prices, first = usage.Prices, b.ID
		} else if !maps.Equal(prices, usage.Prices) {
			status.Store.Warnings = append(status.Store.Warnings,
				fmt.Sprintf("broker %d has other prices than broker %d, whose prices the estimate uses; give all brokers the same remote.price keys", b.ID, first))
		}
	}
	if status.Usage = nil; prices != nil {
		status.Cost = billing.NewEstimate(n.storedBytes(), readings, prices)
	}
}

var (
	remoteStored = prometheus.NewDesc("strandline_cluster_remote_bytes",
		"Size of the whole cluster's segment objects, those that wait for deletion included.", nil, nil)
	billedRequests = prometheus.NewDesc("strandline_remote_billed_requests_total",
		"HTTP requests to a bucket as S3 bills them, by item: put (each part of an upload), list (each page), get (HEAD too) and delete.", []string{"item"}, nil)
	remotePrice = prometheus.NewDesc("strandline_remote_price_dollars",
		"The remote.price keys: per GiB for the items storage and download, else per 1,000 requests. Absent unless the store is a bucket.", []string{"item"}, nil)
	remoteCost = prometheus.NewDesc("strandline_remote_monthly_cost_dollars",
		"Cost of this broker's requests and downloads for a month, projected from up to a day as in tier status. Absent just after a start.", []string{"item"}, nil)
	storageCost = prometheus.NewDesc("strandline_cluster_monthly_storage_cost_dollars",
		"Cost of keeping the whole cluster's segment objects in the bucket for a month.", nil, nil)
)

// costCollector reports this broker's part of the estimate.
type costCollector struct{ n *Node }

func (costCollector) Describe(ch chan<- *prometheus.Desc) {
	for _, d := range []*prometheus.Desc{remoteStored, billedRequests, remotePrice, remoteCost, storageCost} {
		ch <- d
	}
}

func (c costCollector) Collect(ch chan<- prometheus.Metric) {
	if !c.n.ready.Load() {
		return
	}
	stored, usage := c.n.storedBytes(), c.n.storeUsage()
	ch <- prometheus.MustNewConstMetric(remoteStored, prometheus.GaugeValue, float64(stored))
	if usage == nil {
		return
	}
	own := map[cluster.BrokerID]*billing.Reading{cluster.BrokerID(c.n.cfg.Broker.NodeID): &usage.Reading}
	for _, l := range billing.NewEstimate(stored, own, usage.Prices).Items {
		ch <- prometheus.MustNewConstMetric(remotePrice, prometheus.GaugeValue, l.Price, l.Item)
		if !billing.InBytes(l.Item) {
			ch <- prometheus.MustNewConstMetric(billedRequests, prometheus.CounterValue, l.SinceStart, l.Item)
		}
		if l.Item == billing.Storage {
			ch <- prometheus.MustNewConstMetric(storageCost, prometheus.GaugeValue, l.DollarsPerMonth)
		} else if usage.PerMonth != nil {
			ch <- prometheus.MustNewConstMetric(remoteCost, prometheus.GaugeValue, l.DollarsPerMonth, l.Item)
		}
	}
}
