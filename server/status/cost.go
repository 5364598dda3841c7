package status

import (
	"fmt"
	"maps"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/billing"
)

// StoreUsage returns this broker's object store usage and prices, for the cost estimate. It returns nil unless the
// store is a bucket.
func (r *Reporter) StoreUsage() *report.StoreUsage {
	if !r.Parts.Store.IsBucket() {
		return nil
	}
	prices := maps.Clone(r.Broker.Store.Prices)
	delete(prices, billing.Zone) // release 0.17 leaves this price out, so it would look like a mismatch
	return &report.StoreUsage{Reading: r.Parts.Meter.Read(), Prices: prices}
}

// StoredBytes is the size of the cluster's segment objects, live or awaiting deletion.
func (r *Reporter) StoredBytes() (bytes int64) {
	if r.Broker.Store.Attached {
		return 0 // the objects are the source's, and so is their bill
	}
	catalog := r.Meta.Catalog()
	for tp := range catalog.Partitions() {
		s, _ := catalog.Summary(tp)
		bytes += s.LiveBytes + s.DeadBytes
	}
	return bytes
}

// addCost estimates the whole cluster's bill, after addJournal. It takes the first broker's prices, so
// that every node gives the same answer.
func (r *Reporter) addCost(status *report.Tier, img *image.Image, answers map[cluster.BrokerID]report.Tier) {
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
			warnOfPriceMismatch(status, b.ID, first)
		}
	}
	status.Usage = nil
	if prices == nil {
		return
	}
	stored := r.StoredBytes()
	if status.Journal != nil {
		stored += status.Journal.Bytes
	}
	status.Cost = billing.NewEstimate(stored, readings, prices)
}

func warnOfPriceMismatch(status *report.Tier, id, referenceBroker cluster.BrokerID) {
	warn(&status.Store, findingsOf("prices-differ", fmt.Sprintf(
		"broker %d has other prices than broker %d, whose prices the estimate uses; give all brokers the same remote.price keys",
		id,
		referenceBroker,
	))...)
}
