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

// Size describes a whole Produce request, with its batches for ordinary topics.
type Size struct {
	Records, Bytes, LargestBatch int
	// Large says that a batch is larger than default settings allow.
	Large bool
	// Timestamp is that of the largest batch, by the client's clock.
	Timestamp time.Time
}

type route uint8

const (
	throughStore route = iota
	onTrial            // bypass the store, to see whether the client then sends faster
	heldBack           // bypass the store, because the client sent faster in the trial
)

// pace decides whether the store's latency holds a connection back. A client that mostly
// waits with all its requests in flight may have a backlog, or may just collect larger
// batches meanwhile. The protocol does not tell which, so a short trial decides.
type pace struct {
	route    route
	inFlight int
	changed  time.Time // when inFlight last changed
	period   period
	// stored is the last sample taken while writing through the store.
	stored period
	// quietRate is the records a second at which the last trial found no backlog.
	quietRate float64
	nextTrial time.Time
	// leastAge is the least age of the records since the client last kept up. backlog is how much
	// their age has grown since, and triedBacklog is its value at the last trial that found no gain.
	// Only growth counts, because clocks differ.
	leastAge, backlog, triedBacklog time.Duration
}

// period measures a connection's throughput from one request to a later one.
type period struct {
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

func (m *period) rate() float64 { return float64(m.records) / m.lasted.Seconds() }

func (m *period) mostlyBlocked() bool { return m.blocked > m.lasted*2/3 }

// answered notes the answers to n requests.
func (p *pace) answered(now time.Time, n int) {
	if p.inFlight == p.period.window {
		p.period.blocked += now.Sub(p.changed)
	}
	p.inFlight, p.changed = p.inFlight-n, now
}

// sent notes a request, and returns its route.
func (p *pace) sent(now time.Time, s Size) route {
	m := &p.period
	if m.began.IsZero() {
		m.began, p.changed, p.nextTrial = now, now, now.Add(trialEvery)
		p.leastAge = now.Sub(s.Timestamp)
	}
	p.answered(now, 0)
	if m.lasted = now.Sub(m.began); p.periodEnds() {
		p.route, *m = p.decide(now, now.Sub(s.Timestamp)), period{began: now}
		if p.route != throughStore {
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

func (p *pace) periodEnds() bool {
	switch m := &p.period; p.route {
	case onTrial:
		return m.lasted >= p.stored.lasted || p.gained()
	case heldBack:
		return m.lasted >= directPeriod
	default:
		return m.lasted >= periodMin && m.requests >= 2*m.window
	}
}

func (p *pace) gained() bool { return p.period.records > gainToGoDirect*p.stored.records }

// decide returns the route of the next period.
func (p *pace) decide(now time.Time, age time.Duration) route {
	m := &p.period
	if p.route == throughStore {
		if age < p.leastAge || !m.mostlyBlocked() {
			p.leastAge, p.triedBacklog = age, 0
		}
		p.stored, p.backlog = *m, age-p.leastAge
	}
	switch {
	case p.backlog <= backlogMax && float64(m.largeBytes/m.requests*p.stored.requests) >= tunedBytesPerSecond*p.stored.lasted.Seconds():
		// Requests this large are fast enough through the store.
	case p.route == throughStore:
		suspect := m.fullBatches > m.window && m.rate() > growthToTryAgain*p.quietRate || p.backlog > max(backlogMin, 2*p.triedBacklog)
		if m.mostlyBlocked() && (suspect || !now.Before(p.nextTrial)) {
			return onTrial
		}
	case p.route == onTrial && p.gained(), p.route == heldBack && m.rate() > gainToStayDirect*p.stored.rate():
		p.quietRate = 0
		return heldBack
	case m.mostlyBlocked(): // a slow leader says nothing about the client
		return p.route
	case p.route == onTrial:
		p.quietRate, p.nextTrial, p.triedBacklog = p.stored.rate(), now.Add(trialEvery), p.backlog
	}
	return throughStore
}
