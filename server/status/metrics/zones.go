package metrics

import (
	"cmp"
	"maps"
	"slices"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/server/status"
	"strandline/tiering/billing"
)

var (
	zoneBytes = desc(
		"strandline_zone_bytes_total",
		"Bytes between zones, by cause: produce, consume, replication or forward. The cause unknown has all bytes of clients without a zone. "+
			"One broker counts each byte. Absent without broker.rack.",
		"cause",
	)
	topicZoneBytes = desc("strandline_topic_zone_bytes_total",
		"A topic's part of strandline_zone_bytes_total, for the metrics.partition.series.max topics with the most bytes.",
		"topic", "cause")
	zonePrice = desc("strandline_zone_price_dollars", "remote.price.zone.traffic.per.gib. Absent without broker.rack.")
)

// CrossZoneTrafficCollector exports the bytes that this broker transfers between availability zones.
func CrossZoneTrafficCollector(r *status.Reporter) prometheus.Collector {
	return collector{[]*prometheus.Desc{zoneBytes, topicZoneBytes, zonePrice}, func(out sampleWriter) {
		if !r.Serving() || r.Broker.Rack == "" {
			return
		}
		flows, img := r.Parts.Zones.Traffic.Flows(), r.Meta.Image()
		byCause := map[string]float64{}
		byTopic := map[string]float64{}
		series := map[[2]string]float64{}
		for flow, bytes := range flows {
			cause := billing.CrossZoneCauseOf(flow)
			byCause[cause] += bytes
			if t, ok := img.TopicByID(flow.Topic); ok && cause != "" {
				byTopic[t.Name] += bytes
				series[[2]string{t.Name, cause}] += bytes
			}
		}
		names := slices.SortedFunc(maps.Keys(byTopic), func(a, b string) int {
			return cmp.Or(cmp.Compare(byTopic[b], byTopic[a]), cmp.Compare(a, b))
		})
		for _, cause := range billing.ZoneCauses() {
			out.counter(zoneBytes, byCause[cause], cause)
			for _, name := range names[:min(len(names), int(r.Broker.PartitionSeriesMax))] {
				if bytes := series[[2]string{name, cause}]; bytes > 0 {
					out.counter(topicZoneBytes, bytes, name, cause)
				}
			}
		}
		out.gauge(zonePrice, r.Broker.Store.Prices[billing.Zone])
	}}
}
