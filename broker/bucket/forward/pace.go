package forward

import "time"

const (
	// periodMin is the shortest measurement of a connection that writes through the store, and
	// directPeriod that of a connection that bypasses it.
	periodMin, directPeriod = 500 * time.Millisecond, 2 * time.Second
	// trialEvery bounds how long a backlog can go unnoticed. Java's records expire after twice that.
	trialEvery = time.Minute
	// tunedBytesPerSecond empties a Java producer's default buffer in half a minute.
	tunedBytesPerSecond = 1 << 20
	// backlogMin starts a trial at any rate. backlogMax is how far a tuned producer may fall
	// behind; only a larger buffer than Java's holds that much.
	backlogMin, backlogMax = 2 * time.Second, 45 * time.Second

	// These are multiples of a connection's rate through the store. Without a backlog, a trial
	// reaches about 1.5, because the client sends what it collected during its last wait.
	gainToGoDirect, gainToStayDirect, growthToTryAgain = 3, 1.25, 1.5
)

// RequestSize describes a whole Produce request, with its batches for ordinary topics.
type RequestSize struct {
	Records, Bytes, LargestBatch int
	// Large says that a batch is larger than default settings allow.
	Large bool
	// Timestamp is that of the largest batch, by the client's clock.
	Timestamp time.Time
}

type route uint8

const (
	routeStore       route = iota
	routeDirectTrial       // bypass the store, to see whether the client then sends faster
	routeDirect            // bypass the store, because the client sent faster in the trial
)

// routeChooser decides whether the store's latency holds a connection back. A client that mostly
// waits with all its requests in flight may have a backlog, or may just collect larger
// batches meanwhile. The protocol does not tell which, so a short trial decides.
type routeChooser struct {
	route    route
	inFlight int
	changed  time.Time // when inFlight last changed
	period   rateSample
	// stored is the last sample taken while writing through the store.
	stored rateSample
	// quietRate is the records a second at which the last trial found no backlog.
	quietRate float64
	nextTrial time.Time
	// leastAge is the least age of the records since the client last kept up. backlog is how much
	// their age has grown since, and triedBacklog is its value at the last trial that found no gain.
	// Only growth counts, because clocks differ.
	leastAge, backlog, triedBacklog time.Duration
}

// rateSample measures a connection's throughput from one request to a later one.
type rateSample struct {
	began             time.Time
	lasted            time.Duration
	requests, records int
	// window is the most requests in flight, and blocked is the time spent with that many.
	window  int
	blocked time.Duration
	// largeBytes sums the requests with a large batch.
	largeBytes              int
	largestBatch, lastBatch int
	// fullBatches counts the requests since two batches in a row would have fitted into one.
	fullBatches int
}

func (m *rateSample) rate() float64 { return float64(m.records) / m.lasted.Seconds() }

func (m *rateSample) mostlyBlocked() bool { return m.blocked > m.lasted*2/3 }

// recordResponses notes the answers to n requests.
func (p *routeChooser) recordResponses(now time.Time, n int) {
	if p.inFlight == p.period.window {
		p.period.blocked += now.Sub(p.changed)
	}
	p.inFlight, p.changed = p.inFlight-n, now
}

// recordRequest notes a request, and returns its route.
func (p *routeChooser) recordRequest(now time.Time, s RequestSize) route {
	m := &p.period
	if m.began.IsZero() {
		m.began, p.changed, p.nextTrial = now, now, now.Add(trialEvery)
		p.leastAge = now.Sub(s.Timestamp)
	}
	p.recordResponses(now, 0)
	if m.lasted = now.Sub(m.began); p.periodEnds() {
		p.route, *m = p.nextRoute(now, now.Sub(s.Timestamp)), rateSample{began: now}
		if p.route != routeStore {
			m.window = p.stored.window
		}
	}
	if p.inFlight++; p.inFlight > m.window {
		m.window, m.blocked = p.inFlight, 0
	}
	if m.fullBatches++; m.lastBatch+s.LargestBatch <= m.largestBatch {
		m.fullBatches = 0
	}
	if s.Large {
		m.largeBytes += s.Bytes
	}
	m.requests, m.records = m.requests+1, m.records+s.Records
	m.largestBatch, m.lastBatch = max(m.largestBatch, s.LargestBatch), s.LargestBatch
	return p.route
}

func (p *routeChooser) periodEnds() bool {
	switch m := &p.period; p.route {
	case routeDirectTrial:
		return m.lasted >= p.stored.lasted || p.directIsFaster()
	case routeDirect:
		return m.lasted >= directPeriod
	default:
		return m.lasted >= periodMin && m.requests >= 2*m.window
	}
}

func (p *routeChooser) directIsFaster() bool {
	return p.period.records > gainToGoDirect*p.stored.records
}

// nextRoute returns the route of the next period.
func (p *routeChooser) nextRoute(now time.Time, age time.Duration) route {
	m := &p.period
	if p.route == routeStore {
		if age < p.leastAge || !m.mostlyBlocked() {
			p.leastAge, p.triedBacklog = age, 0
		}
		p.stored, p.backlog = *m, age-p.leastAge
	}
	switch {
	case p.backlog <= backlogMax && float64(m.largeBytes/m.requests*p.stored.requests) >= tunedBytesPerSecond*p.stored.lasted.Seconds():
		// Requests this large are fast enough through the store.
	case p.route == routeStore:
		suspect := m.fullBatches > m.window && m.rate() > growthToTryAgain*p.quietRate || p.backlog > max(backlogMin, 2*p.triedBacklog)
		if m.mostlyBlocked() && (suspect || !now.Before(p.nextTrial)) {
			return routeDirectTrial
		}
	case p.route == routeDirectTrial && p.directIsFaster(), p.route == routeDirect && m.rate() > gainToStayDirect*p.stored.rate():
		p.quietRate = 0
		return routeDirect
	case m.mostlyBlocked(): // a slow leader says nothing about the client
		return p.route
	case p.route == routeDirectTrial:
		p.quietRate, p.nextTrial, p.triedBacklog = p.stored.rate(), now.Add(trialEvery), p.backlog
	}
	return routeStore
}
