// Package load averages each replica's traffic over load.window.ms.
//
// A Meter counts with atomic operations. Its first bytes put it on the Tracker's list, and it leaves the list after a
// window without any. So counting takes no lock and allocates nothing, and an idle replica has no history and is never
// visited. Nothing is stored: a restart begins with no figures.
//
// Goroutines: none. The owner calls Tracker.Sample regularly.
package load

import (
	"sync/atomic"
	"time"
)

// Kind is a kind of traffic.
type Kind int

// The kinds of traffic.
const (
	Written    Kind = iota
	Replicated      // served to in-sync followers
	Consumed        // served to consumers that read from whichever replica leads
	Nearby          // served to consumers that chose this replica for its rack
	kinds
)

// Meter counts one replica's bytes. The zero value counts nothing. It is safe for concurrent use after Start.
type Meter struct {
	tracker *Tracker
	bytes   [kinds]atomic.Int64 // since the last sample
	since   atomic.Int64        // when measuring began, on the tracker's clock
	listed  atomic.Bool
	next    *Meter // in Tracker.arrivals
}

// Start begins to measure. t may be nil.
func (m *Meter) Start(t *Tracker) {
	m.tracker = t
	m.Restart()
}

// Restart forgets what was measured.
func (m *Meter) Restart() {
	if m.tracker == nil {
		return
	}
	for kind := range m.bytes {
		m.bytes[kind].Store(0)
	}
	m.since.Store(int64(m.tracker.now()))
}

// Add counts bytes.
func (m *Meter) Add(kind Kind, bytes int) {
	if bytes > 0 && m.tracker != nil {
		m.bytes[kind].Add(int64(bytes))
		m.enlist()
	}
}

func (m *Meter) enlist() {
	if m.listed.Load() || !m.listed.CompareAndSwap(false, true) {
		return
	}
	for {
		m.next = m.tracker.arrivals.Load()
		if m.tracker.arrivals.CompareAndSwap(m.next, m) {
			return
		}
	}
}

func (m *Meter) unsampled() (bytes [kinds]int64) {
	for kind := range bytes {
		bytes[kind] = m.bytes[kind].Load()
	}
	return bytes
}

// Average is a replica's traffic over some time.
type Average struct {
	Rates    [kinds]int64 // bytes a second
	Measured time.Duration
}

// Total sums the rates of all kinds.
func (a Average) Total() int64 {
	return a.Rates[Written] + a.Rates[Replicated] + a.Rates[Consumed] + a.Rates[Nearby]
}
