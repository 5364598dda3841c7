package objstore

import (
	"errors"
	"slices"
	"time"
)

const (
	// A GET is late after lateFactor times the median of the last latencySamples
	// answers. lateMin keeps a near store's jitter from counting.
	lateFactor     = 4
	lateMin        = 100 * time.Millisecond
	latencySamples = 64
	// getsPerRepeat GETs pay for one repeat. At most repeatsSaved are paid in
	// advance, so a store that turns slow after a good day gets no flood.
	getsPerRepeat = 20
	repeatsSaved  = 10
)

// repeatRule decides when an unanswered GET is sent a second time (O8). It reads
// no clock. Its zero value is ready.
type repeatRule struct {
	latencies [latencySamples]time.Duration // a ring
	answers   int
	credit    int // GETs that have not paid for a repeat yet; negative while the first is owed
	// lent: the first repeat has been taken, or the store has throttled. That one needs no
	// credit, because a reader that waits for one of the first GETs sends no more.
	lent bool
}

// sent counts a GET that is no repeat.
func (r *repeatRule) sent() {
	r.credit = min(r.credit+1, repeatsSaved*getsPerRepeat)
}

// answered learns from the outcome of a GET, repeat or not.
func (r *repeatRule) answered(latency time.Duration, err error) {
	switch {
	case err == nil:
		r.latencies[r.answers%latencySamples] = latency
		r.answers++
	case errors.Is(err, ErrThrottled):
		r.credit, r.lent = min(r.credit, 0), true // the store asks for fewer requests
	}
}

// take reports whether a GET that has waited so long is repeated now, and pays
// for the repeat.
func (r *repeatRule) take(waited time.Duration) bool {
	if waited < lateMin || r.lent && r.credit < getsPerRepeat || r.answers == 0 {
		return false
	}
	sorted := slices.Sorted(slices.Values(r.latencies[:min(r.answers, latencySamples)]))
	if waited < lateFactor*sorted[(len(sorted)-1)/2] {
		return false
	}
	r.credit, r.lent = r.credit-getsPerRepeat, true
	return true
}
