package load

import (
	"math"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

const samplesPerWindow = 10

// Tracker keeps the history of a broker's busy meters. Its times count from its creation.
type Tracker struct {
	began    time.Time
	arrivals atomic.Pointer[Meter] // a stack of the meters that have become busy since the last sample

	mu      sync.Mutex
	sampled time.Duration
	horizon time.Duration // older samples have been dropped
	history map[*Meter][]sample
}

type sample struct {
	from, to time.Duration
	bytes    [kinds]int64
}

// NewTracker returns a tracker without meters.
func NewTracker() *Tracker { return &Tracker{began: time.Now(), history: map[*Meter][]sample{}} }

func (t *Tracker) now() time.Duration { return time.Since(t.began) }

// Sample adds to the history, if a tenth of the window has passed since it last did.
func (t *Tracker) Sample(window time.Duration) {
	t.mu.Lock()
	defer t.mu.Unlock()
	now := t.now()
	if now-t.sampled < window/samplesPerWindow {
		return
	}
	for m := t.arrivals.Swap(nil); m != nil; {
		t.history[m] = nil
		next := m.next
		m.next = nil // the link would keep a deleted replica in memory
		m = next
	}
	t.horizon = max(t.horizon, now-window)
	for m, samples := range t.history {
		samples = slices.DeleteFunc(samples, func(s sample) bool { return s.to <= t.horizon })
		latest := sample{from: t.sampled, to: now}
		for kind := range latest.bytes {
			latest.bytes[kind] = m.bytes[kind].Swap(0)
		}
		if latest.bytes != [kinds]int64{} {
			samples = append(samples, latest)
		}
		t.history[m] = samples
		if len(samples) == 0 {
			t.drop(m)
		}
	}
	t.sampled = now
}

func (t *Tracker) drop(m *Meter) {
	delete(t.history, m)
	m.listed.Store(false)
	if m.unsampled() != [kinds]int64{} { // an Add has just found the meter listed
		m.enlist()
	}
}

// Average returns a meter's traffic over the last span, or over as much of it as was measured.
func (t *Tracker) Average(m *Meter, span time.Duration) Average {
	t.mu.Lock()
	defer t.mu.Unlock()
	since := time.Duration(m.since.Load())
	now := t.now()
	start := max(now-span, since, t.horizon)
	var bytes [kinds]float64
	add := func(s sample) {
		share := 1.0
		if from := max(s.from, since); from < start {
			share = float64(s.to-start) / float64(s.to-from)
		}
		for kind, n := range s.bytes {
			bytes[kind] += share * float64(n)
		}
	}
	for _, s := range t.history[m] {
		if s.to > start {
			add(s)
		}
	}
	add(sample{t.sampled, now, m.unsampled()})
	a := Average{Measured: now - start}
	seconds := max(a.Measured, min(span, time.Second)).Seconds() // one batch in a moment is no rate
	for kind, n := range bytes {
		a.Rates[kind] = int64(math.Round(n / seconds))
	}
	return a
}
