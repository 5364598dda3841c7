package billing

import (
	"cmp"
	"context"
	"slices"
	"sync"
	"time"

	"strandline/broker/bucket/traffic"
	"strandline/internal/chans"
)

// reportedClientsMax is how many of its busiest clients each broker reports. That is enough to find the ten busiest
// clients of the cluster, unless many clients have similar traffic.
const reportedClientsMax = 100

// Bytes is a byte count since the broker's start, and its projection to a month.
type Bytes struct {
	SinceStart float64 `json:"sinceStart"`
	PerMonth   float64 `json:"perMonth"`
}

func (b *Bytes) add(o Bytes) {
	b.SinceStart += o.SinceStart
	b.PerMonth += o.PerMonth
}

func (b Bytes) compareDescending(o Bytes) int {
	return cmp.Or(cmp.Compare(o.PerMonth, b.PerMonth), cmp.Compare(o.SinceStart, b.SinceStart))
}

// ZoneReading is one broker's traffic.
type ZoneReading struct {
	Flows    []FlowBytes  `json:"flows"`
	Clients  []ZoneClient `json:"clients"`
	HeldBack []ZoneClient `json:"heldBack,omitempty"`
	// Direct has the bytes of bucket topics that bypassed bundles, by reason.
	Direct map[string]Bytes `json:"direct"`
	// ObservedSeconds is 0 while the observation is too short for a projection.
	ObservedSeconds float64 `json:"observedSeconds"`
}

// FlowBytes is one counter of a traffic.Meter.
type FlowBytes struct {
	traffic.Flow
	Bytes
}

// ZoneMeter samples a broker's network traffic counters and extrapolates them to a month.
type ZoneMeter struct {
	Traffic *traffic.Meter
	// Direct returns the total bytes that bypassed bundles, by reason. ZoneMeter does not modify the returned map.
	Direct func() map[string]float64

	mu                sync.Mutex
	from              time.Time
	flows             history[traffic.Flow]
	clients, heldBack history[traffic.Identity]
	direct            history[string]
}

// Run reads the counters every sampleInterval until ctx ends. Call it once the broker is ready.
func (m *ZoneMeter) Run(ctx context.Context) {
	next := time.Now().Add(warmUpTime)
	m.mu.Lock()
	m.from = next
	m.mu.Unlock()
	for ; ; next = next.Add(sampleInterval) {
		if !chans.Sleep(ctx, time.Until(next)) {
			return
		}
		m.Read()
		m.Traffic.DecayClientWeights()
	}
}

// Read returns the counts and their projection.
func (m *ZoneMeter) Read() ZoneReading {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := time.Now()
	flows, observed := m.flows.read(m.from, now, m.Traffic.Flows())
	clients, _ := m.clients.read(m.from, now, m.Traffic.UnknownZoneBytesByClient())
	heldBack, _ := m.heldBack.read(m.from, now, m.Traffic.LatencyBypassBytesByClient())
	direct, _ := m.direct.read(m.from, now, m.Direct())
	r := ZoneReading{
		Clients:  largestClients(clients, reportedClientsMax),
		HeldBack: largestClients(heldBack, reportedClientsMax),
		Direct:   direct,
	}
	for flow, bytes := range flows {
		r.Flows = append(r.Flows, FlowBytes{flow, bytes})
	}
	if observed >= minObservationTime.Seconds() {
		r.ObservedSeconds = observed
	}
	return r
}

func (h *history[K]) read(from, now time.Time, total map[K]float64) (_ map[K]Bytes, observedSeconds float64) {
	h.advance(from, now, total)
	perMonth, observedSeconds := h.project(now, total)
	all := map[K]Bytes{}
	for key, n := range total {
		all[key] = Bytes{n, perMonth[key]}
	}
	return all, observedSeconds
}

func largestClients(clients map[traffic.Identity]Bytes, limit int) []ZoneClient {
	list := []ZoneClient{}
	for id, bytes := range clients {
		list = append(list, ZoneClient{id, Priced{Bytes: bytes}})
	}
	slices.SortFunc(list, func(a, b ZoneClient) int {
		return cmp.Or(a.compareDescending(b.Bytes), cmp.Compare(a.ClientID, b.ClientID), cmp.Compare(a.Host, b.Host),
			cmp.Compare(a.Principal, b.Principal))
	})
	return list[:min(len(list), limit)]
}
