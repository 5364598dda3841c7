package billing

import (
	"maps"
	"math"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// Estimate is a month's bill. Scripts rely on the field names.
type Estimate struct {
	DollarsPerMonth float64 `json:"dollarsPerMonth"`
	Items           []Line  `json:"items"`
	// ObservedSeconds is the shortest observation behind the projected requests.
	ObservedSeconds float64 `json:"observedSeconds"`
	// Rough says that the projection lacks a broker or covers less than a day.
	Rough bool `json:"rough"`
	// Starting and Missing are the brokers that the projection lacks: those that
	// have just started, and those that gave no reading.
	Starting []cluster.BrokerID `json:"startingBrokers,omitempty"`
	Missing  []cluster.BrokerID `json:"missingBrokers,omitempty"`
}

// Line is one item of an Estimate.
type Line struct {
	Item            string  `json:"item"`
	SinceStart      float64 `json:"sinceStart"` // requests or bytes; 0 for storage
	PerMonth        float64 `json:"perMonth"`   // for storage, the bytes stored now
	Price           float64 `json:"price"`      // dollars per 1,000 requests or per GiB
	DollarsPerMonth float64 `json:"dollarsPerMonth"`
}

// NewEstimate sums the brokers' readings. A broker that gave none maps to nil.
func NewEstimate(storedBytes int64, readings map[cluster.BrokerID]*Reading, prices config.Prices) *Estimate {
	e := &Estimate{}
	sinceStart, perMonth := Amounts{}, Amounts{Storage: float64(storedBytes)}
	for _, id := range slices.Sorted(maps.Keys(readings)) {
		r := readings[id]
		switch {
		case r == nil:
			e.Missing = append(e.Missing, id)
			continue
		case r.PerMonth == nil:
			e.Starting = append(e.Starting, id)
		case e.ObservedSeconds == 0 || r.ObservedSeconds < e.ObservedSeconds:
			e.ObservedSeconds = math.Floor(r.ObservedSeconds)
		}
		for _, item := range Items() {
			sinceStart[item] += r.SinceStart[item]
			perMonth[item] += r.PerMonth[item]
		}
	}
	e.Rough = e.ObservedSeconds < window.Seconds() || len(e.Missing)+len(e.Starting) > 0
	for _, item := range Items() {
		e.Items = append(e.Items, Line{Item: item, SinceStart: sinceStart[item], PerMonth: math.Round(perMonth[item])})
	}
	e.Reprice(prices)
	return e
}

// StorageCost returns the dollars a month that some of the stored bytes cost.
func (e *Estimate) StorageCost(bytes int64) float64 {
	for _, l := range e.Items {
		if l.Item == Storage {
			return float64(bytes) / pricedPer(Storage) * l.Price
		}
	}
	return 0
}

// Reprice applies other prices. An item that they lack keeps its price.
func (e *Estimate) Reprice(prices config.Prices) {
	e.DollarsPerMonth = 0
	for i := range e.Items {
		l := &e.Items[i]
		if price, ok := prices[l.Item]; ok {
			l.Price = price
		}
		l.DollarsPerMonth = l.PerMonth / pricedPer(l.Item) * l.Price
		e.DollarsPerMonth += l.DollarsPerMonth
	}
}
