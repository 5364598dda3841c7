package status

import (
	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/tiering/billing"
)

// crossZoneUsage is this broker's part of the traffic between zones. It is nil without broker.rack.
func (r *Reporter) crossZoneUsage() *report.ZoneUsage {
	if r.Broker.Rack == "" {
		return nil
	}
	return &report.ZoneUsage{
		ZoneReading: r.Parts.Zones.Read(),
		Prices:      r.Broker.Store.Prices,
		Bucket:      r.Broker.Bucket,
		PutsFail:    !r.Parts.Bundles.Writable(),
		GetsFail:    !r.Parts.Bundles.Readable(),
	}
}

// addCrossZoneTraffic sums the brokers' traffic between zones. It takes the first broker's prices and
// settings, so that every node gives the same answer.
func (q Query) addCrossZoneTraffic(status *report.Tier, answers map[cluster.BrokerID]report.Tier) {
	var zones report.Zones
	var first *report.ZoneUsage
	var firstID cluster.BrokerID
	readings := map[cluster.BrokerID]*billing.ZoneReading{}
	for _, b := range q.img.Brokers() {
		usage := answers[b.ID].ZoneUsage
		if usage == nil {
			continue
		}
		readings[b.ID] = &usage.ZoneReading
		if first == nil {
			first, firstID = usage, b.ID
		} else if usage.Prices[billing.Zone] != first.Prices[billing.Zone] {
			warnOfPriceMismatch(status, b.ID, firstID)
		}
		if usage.PutsFail {
			zones.PutsFail = append(zones.PutsFail, b.ID)
		}
		if usage.GetsFail {
			zones.GetsFail = append(zones.GetsFail, b.ID)
		}
	}
	status.ZoneUsage = nil
	if first == nil {
		return
	}
	zones.ZoneEstimate = *billing.NewZoneEstimate(q.img, q.includesTopic, readings, first.Bucket, first.Prices)
	if !q.caller.MayList(clientsRight, access.Cluster, access.ClusterName) {
		zones.Clients = nil
		zones.HeldBack = nil
		zones.ClientsHidden = true
	}
	status.Zones = &zones
}
