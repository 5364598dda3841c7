package billing

import (
	"maps"
	"math"
	"slices"

	"strandline/broker/bucket/traffic"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// Zone is the config.Prices key for the price per GiB of cross-zone traffic. It is not part of the object store's bill.
const Zone = "zone"

// UnknownCause labels the traffic of clients whose zone is unknown. It may or may not cross zones.
const UnknownCause = "unknown"

// listedClientsMax is how many clients each list of an estimate names.
const listedClientsMax = 10

// ZoneCauses lists the causes of bytes between zones, in the order of a bill.
func ZoneCauses() []string {
	return []string{
		traffic.Produce.String(), traffic.Consume.String(), traffic.Replication.String(),
		traffic.Forward.String(), UnknownCause,
	}
}

// CrossZoneCauseOf returns the cause under which a flow is billed, or "" if it stays in its zone.
func CrossZoneCauseOf(f traffic.Flow) string {
	switch f.Reach {
	case traffic.CrossZone:
		return f.Cause.String()
	case traffic.UnknownZone:
		return UnknownCause
	}
	return ""
}

// Priced is a number of bytes with their price if they all cross zones.
type Priced struct {
	Bytes
	DollarsPerMonth float64 `json:"dollarsPerMonth"`
}

// ZoneCost is the traffic of one topic or of many.
type ZoneCost struct {
	// DollarsPerMonth leaves out the traffic of clients whose zone is unknown.
	DollarsPerMonth float64            `json:"dollarsPerMonth"`
	Causes          map[string]*Priced `json:"causes"` // has an entry for each of ZoneCauses
	// Switch is the estimated saving from switching the topics to write.path=bucket. It is nil if there is no topic
	// to switch, or if a broker's measurements are missing.
	Switch *Saving `json:"switch,omitempty"`
}

// ZoneTopic is one topic's part of a ZoneEstimate.
type ZoneTopic struct {
	Topic     string `json:"topic"`
	WritePath string `json:"writePath"`
	ZoneCost
}

// ZoneClient is one client's traffic and its cost, summed over all topics.
type ZoneClient struct {
	traffic.Identity
	Priced
}

// ZoneEstimate is a month's bill for traffic between zones. Scripts rely on the field names.
type ZoneEstimate struct {
	ZoneCost              // the sum over Topics
	Topics   []*ZoneTopic `json:"topics"`                       // topics with cross-zone traffic, largest first
	Clients  []ZoneClient `json:"clientsWithoutZone,omitempty"` // the largest clients whose zone is unknown
	// HeldBack are the largest clients that bypass bundles because the store slowed them down.
	HeldBack []ZoneClient `json:"clientsHeldBack,omitempty"`
	// Direct has the bytes of all bucket topics that bypassed bundles, by reason.
	Direct map[string]Bytes `json:"direct,omitempty"`
	Prices config.Prices    `json:"prices"`
	Coverage
	// WithoutRack lists the brokers without broker.rack. No broker counts their traffic.
	WithoutRack []cluster.BrokerID `json:"brokersWithoutRack,omitempty"`
}

// NewZoneEstimate sums the brokers' readings of the shown topics.
func NewZoneEstimate(
	img *image.Image,
	includeTopic func(*image.Topic) bool,
	readings map[cluster.BrokerID]*ZoneReading,
	bucket config.Bucket,
	prices config.Prices,
) *ZoneEstimate {
	e := &ZoneEstimate{
		ZoneCost: newZoneCost(),
		Topics:   []*ZoneTopic{},
		Direct:   map[string]Bytes{},
		Prices:   config.Prices{},
	}
	flows := map[cluster.TopicID][]FlowBytes{}
	clients := map[traffic.Identity]Bytes{}
	heldBack := map[traffic.Identity]Bytes{}
	plan := newSavingEstimator(img, bucket)
	for _, b := range img.Brokers() {
		r := readings[b.ID]
		switch {
		case b.Rack == "":
			e.WithoutRack = append(e.WithoutRack, b.ID)
			continue
		case r == nil:
			e.Missing = append(e.Missing, b.ID)
			continue
		}
		e.observe(b.ID, r.ObservedSeconds)
		for _, f := range r.Flows {
			flows[f.Topic] = append(flows[f.Topic], f)
			if t, ok := img.TopicByID(f.Topic); ok && t.Bucket() && f.Cause == traffic.Produce {
				plan.received[b.ID] += f.PerMonth
			}
		}
		for _, c := range r.Clients {
			addTo(clients, c.Identity, c.Bytes)
		}
		for _, c := range r.HeldBack {
			addTo(heldBack, c.Identity, c.Bytes)
			plan.received[b.ID] = max(plan.received[b.ID]-c.PerMonth, 0)
		}
		for reason, bytes := range r.Direct {
			addTo(e.Direct, reason, bytes)
		}
	}
	e.markRoughIfIncomplete()
	maps.DeleteFunc(e.Direct, func(_ string, b Bytes) bool { return b.SinceStart == 0 })
	e.Clients, e.HeldBack = largestClients(clients, listedClientsMax), largestClients(heldBack, listedClientsMax)
	var loads []topicTraffic
	for t := range img.Topics() {
		if !includeTopic(t) ||
			!slices.ContainsFunc(flows[t.ID], func(f FlowBytes) bool { return CrossZoneCauseOf(f.Flow) != "" }) {
			continue
		}
		row := &ZoneTopic{Topic: t.Name, WritePath: config.WritePathDirect, ZoneCost: newZoneCost()}
		for _, f := range flows[t.ID] {
			if cause := CrossZoneCauseOf(f.Flow); cause != "" {
				row.Causes[cause].add(f.Bytes)
				e.Causes[cause].add(f.Bytes)
			}
		}
		if t.Bucket() {
			row.WritePath = config.WritePathBucket
		} else if !t.Internal && e.Complete() {
			l := plan.trafficOf(t, flows[t.ID])
			row.Switch, loads = plan.saving(l), append(loads, l)
			tuned := plan
			if l.untuned > 0 {
				tuned.bucket.Adaptive = false
				row.Switch.Tuned = tuned.saving(tuned.trafficOf(t, flows[t.ID]))
			}
		}
		e.Topics = append(e.Topics, row)
	}
	if len(loads) > 0 {
		e.Switch = plan.saving(loads...)
	}
	slices.SortStableFunc(e.Topics, func(a, b *ZoneTopic) int { return a.total().compareDescending(b.total()) })
	e.Reprice(prices)
	return e
}

func addTo[K comparable](sums map[K]Bytes, key K, bytes Bytes) {
	bytes.add(sums[key])
	sums[key] = bytes
}

func newZoneCost() ZoneCost {
	c := ZoneCost{Causes: map[string]*Priced{}}
	for _, cause := range ZoneCauses() {
		c.Causes[cause] = new(Priced)
	}
	return c
}

func (c *ZoneCost) total() (sum Bytes) {
	for _, cause := range ZoneCauses() {
		sum.add(c.Causes[cause].Bytes)
	}
	return sum
}

// Reprice recomputes the estimate. An item that is missing from prices keeps its price.
func (e *ZoneEstimate) Reprice(prices config.Prices) {
	maps.Copy(e.Prices, prices)
	e.reprice(e.Prices)
	for _, t := range e.Topics {
		t.reprice(e.Prices)
	}
	for _, clients := range [][]ZoneClient{e.Clients, e.HeldBack} {
		for i := range clients {
			clients[i].reprice(e.Prices)
		}
	}
}

func (c *ZoneCost) reprice(prices config.Prices) {
	c.DollarsPerMonth = 0
	for _, cause := range ZoneCauses() {
		p := c.Causes[cause]
		p.reprice(prices)
		if cause != UnknownCause {
			c.DollarsPerMonth += p.DollarsPerMonth
		}
	}
	if c.Switch != nil {
		c.Switch.reprice(prices)
	}
}

func (p *Priced) reprice(prices config.Prices) {
	p.PerMonth = math.Round(p.PerMonth)
	p.DollarsPerMonth = dollars(Zone, p.PerMonth, prices)
}

func dollars(item string, amount float64, prices config.Prices) float64 {
	return amount / pricingUnit(item) * prices[item]
}
