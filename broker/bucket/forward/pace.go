package forward

import "time"

const (
	// periodMin is the minimum duration of a throughput sample while a connection writes through the object store.
	// directPeriod is the same while it bypasses the store.
	periodMin, directPeriod = 500 * time.Millisecond, 2 * time.Second
	// trialEvery is how often a connection that is limited by store latency briefly bypasses the store, to test whether
	// its producer has a backlog. It is half of the Java producer's default delivery timeout.
	trialEvery = time.Minute
	// tunedBytesPerSecond is the throughput above which a producer with large batches is fast enough through the store.
	// At this rate, a Java producer's default buffer drains in about 30 seconds.
	tunedBytesPerSecond = 1 << 20
	// A producer that falls more than backlogMin behind triggers a trial of bypassing the store, at any throughput. A
	// producer with large batches may fall up to backlogMax behind, which takes a larger buffer than Java's default.
	backlogMin, backlogMax = 2 * time.Second, 45 * time.Second

	// Thresholds for switching routes, as multiples of the connection's throughput through the store. Even without a
	// backlog, a bypass trial reaches about 1.5, because the client sends what it buffered during its last wait.
	gainToGoDirect, gainToStayDirect, growthToTryAgain = 3, 1.25, 1.5
)

// RequestSize describes the size of a whole Produce request, including batches for topics without write.path=bucket.
type RequestSize struct {
	Records, Bytes, LargestBatch int
	// Large is true if a batch is larger than a producer with the default batch.size would send.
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

// routeChooser decides whether a connection's writes should bypass the object store because its latency limits their
// throughput. A client that is usually at its in-flight limit may be falling behind, or may just be building larger
// batches. The protocol does not tell which, so routeChooser briefly bypasses the store and compares the rates.
type routeChooser struct {
	route    route
	inFlight int
	changed  time.Time // when inFlight last changed
	period   rateSample
	// stored is the last sample taken while writing through the store.
	stored rateSample
	// quietRate is the rate, in records per second, at which the last trial of bypassing the store found no backlog.
	quietRate float64
	nextTrial time.Time
	// These fields estimate how far the producer is behind. They use only changes in record age, because clocks differ.
	// leastAge is the lowest record age since the producer last kept up, backlog is the growth in age since then, and
	// triedBacklog is the backlog at the last trial in which bypassing the store was no faster.
	leastAge, backlog, triedBacklog time.Duration
}

// rateSample measures a connection's throughput from one request to a later one.
type rateSample struct {
	began             time.Time
	lasted            time.Duration
	requests, records int
	// window is the peak number of requests in flight, and blocked is the time spent at that peak.
	window  int
	blocked time.Duration
	// largeBytes is the total size of the requests that had RequestSize.Large set.
	largeBytes              int
	largestBatch, lastBatch int
	// fullBatches counts consecutive requests with full batches. It resets when two successive batches would have fit
	// into one.
	fullBatches int
}

func (r *rateSample) rate() float64 { return float64(r.records) / r.lasted.Seconds() }

func (r *rateSample) mostlyAtInFlightLimit() bool { return r.blocked > r.lasted*2/3 }

// recordResponses updates the in-flight statistics after n requests have been answered.
func (r *routeChooser) recordResponses(now time.Time, n int) {
	if r.inFlight == r.period.window {
		r.period.blocked += now.Sub(r.changed)
	}
	r.inFlight, r.changed = r.inFlight-n, now
}

// recordRequest adds a request to the current sample, and returns whether it goes through the object store or bypasses
// it.
func (r *routeChooser) recordRequest(now time.Time, s RequestSize) route {
	m := &r.period
	if m.began.IsZero() {
		m.began = now
		r.changed = now
		r.nextTrial = now.Add(trialEvery)
		r.leastAge = now.Sub(s.Timestamp)
	}
	r.recordResponses(now, 0)
	m.lasted = now.Sub(m.began)
	if r.samplePeriodIsOver() {
		r.route, *m = r.nextRoute(now, now.Sub(s.Timestamp)), rateSample{began: now}
		if r.route != routeStore {
			m.window = r.stored.window
		}
	}
	if r.inFlight++; r.inFlight > m.window {
		m.window, m.blocked = r.inFlight, 0
	}
	m.fullBatches++
	if m.lastBatch+s.LargestBatch <= m.largestBatch {
		m.fullBatches = 0
	}
	if s.Large {
		m.largeBytes += s.Bytes
	}
	m.requests, m.records = m.requests+1, m.records+s.Records
	m.largestBatch, m.lastBatch = max(m.largestBatch, s.LargestBatch), s.LargestBatch
	return r.route
}

func (r *routeChooser) samplePeriodIsOver() bool {
	switch m := &r.period; r.route {
	case routeDirectTrial:
		return m.lasted >= r.stored.lasted || r.directIsFaster()
	case routeDirect:
		return m.lasted >= directPeriod
	default:
		return m.lasted >= periodMin && m.requests >= 2*m.window
	}
}

func (r *routeChooser) directIsFaster() bool {
	return r.period.records > gainToGoDirect*r.stored.records
}

// nextRoute returns the route of the next period.
func (r *routeChooser) nextRoute(now time.Time, recordAge time.Duration) route {
	m := &r.period
	if r.route == routeStore {
		if recordAge < r.leastAge || !m.mostlyAtInFlightLimit() {
			r.leastAge, r.triedBacklog = recordAge, 0
		}
		r.stored, r.backlog = *m, recordAge-r.leastAge
	}
	switch {
	case r.backlog <= backlogMax &&
		float64(m.largeBytes/m.requests*r.stored.requests) >= tunedBytesPerSecond*r.stored.lasted.Seconds():
		// Use the store: with requests this large, the producer gets enough throughput despite the store's latency.
	case r.route == routeStore:
		suspect := (m.fullBatches > m.window && m.rate() > growthToTryAgain*r.quietRate) ||
			r.backlog > max(backlogMin, 2*r.triedBacklog)
		if m.mostlyAtInFlightLimit() && (suspect || !now.Before(r.nextTrial)) {
			return routeDirectTrial
		}
	case r.route == routeDirectTrial && r.directIsFaster(),
		r.route == routeDirect && m.rate() > gainToStayDirect*r.stored.rate():
		r.quietRate = 0
		return routeDirect
	case m.mostlyAtInFlightLimit(): // blocked even without the store: the leader is slow, so the sample is inconclusive
		return r.route
	case r.route == routeDirectTrial:
		r.quietRate = r.stored.rate()
		r.nextTrial = now.Add(trialEvery)
		r.triedBacklog = r.backlog
	}
	return routeStore
}
