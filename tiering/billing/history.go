package billing

import (
	"maps"
	"time"
)

const (
	// month is the length of a month in AWS pricing.
	month = 730 * time.Hour
	// warmUpTime is how long after the broker is ready its requests still count as start-up traffic.
	warmUpTime = 5 * time.Second
	// minObservationTime is the shortest measurement that is extrapolated. It spans one cycle of an idle broker's
	// requests.
	minObservationTime = 10 * time.Second
	// projectionWindow is how far a projection looks back. It moves in steps of sampleInterval.
	projectionWindow = 24 * time.Hour
	sampleInterval   = time.Hour
)

// history holds past samples of a set of counters, oldest first. Monthly projections measure growth from the oldest
// sample.
type history[K comparable] []sample[K]

type sample[K comparable] struct {
	at    time.Time
	total map[K]float64
}

// advance adds the samples that are due and drops those older than projectionWindow.
// The observation begins at from, which is zero while the broker starts.
func (h *history[K]) advance(from, now time.Time, total map[K]float64) {
	if from.IsZero() || now.Before(from) {
		return
	}
	marks := *h
	if len(marks) == 0 {
		marks = history[K]{{from, maps.Clone(total)}}
	}
	for next := marks[len(marks)-1].at.Add(sampleInterval); !next.After(now); next = next.Add(sampleInterval) {
		marks = append(marks, sample[K]{next, maps.Clone(total)})
		if next.Sub(marks[0].at) > projectionWindow {
			marks = marks[1:]
		}
	}
	*h = marks
}

// project extrapolates each counter's growth since the oldest sample to a month. perMonth is nil if that sample is
// more recent than minObservationTime.
func (h history[K]) project(now time.Time, total map[K]float64) (perMonth map[K]float64, observedSeconds float64) {
	if len(h) == 0 {
		return nil, 0
	}
	observed := now.Sub(h[0].at)
	if observed < minObservationTime {
		return nil, observed.Seconds()
	}
	perMonth = map[K]float64{}
	for key, n := range total {
		if before := h[0].total[key]; before <= n { // else the counter has started again
			n -= before
		}
		perMonth[key] = n * month.Seconds() / observed.Seconds()
	}
	return perMonth, observed.Seconds()
}
