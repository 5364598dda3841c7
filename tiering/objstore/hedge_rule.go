package objstore

import (
	"errors"
	"slices"
	"time"
)

const (
	// A GET is duplicated once it has taken hedgeLatencyFactor times the median of the last latencySamples latencies, but
	// not before hedgeDelayMin, so that the jitter of a fast store does not trigger it.
	hedgeLatencyFactor = 4
	hedgeDelayMin      = 100 * time.Millisecond
	latencySamples     = 64
	// Every getsPerHedge GETs earn credit for one hedged GET. Credit for at most
	// hedgeBurstMax is saved, so a store that suddenly slows down is not flooded.
	getsPerHedge  = 20
	hedgeBurstMax = 10
)

// hedgeRule decides when an unanswered GET is sent a second time (O8). It reads no
// clock. Its zero value is ready.
type hedgeRule struct {
	latencies [latencySamples]time.Duration // ring buffer of the latest GET latencies
	answers   int
	credit    int // GETs not yet spent on a hedge; may be negative after the first hedge
	// freeHedgeUsed is set after the first duplicate GET, or once the store has throttled. The first duplicate needs no
	// credit, because a reader that is stuck on one of its first GETs would never earn any.
	freeHedgeUsed bool
}

// recordSent counts an original GET, which adds to the budget for duplicate GETs.
func (r *hedgeRule) recordSent() {
	r.credit = min(r.credit+1, hedgeBurstMax*getsPerHedge)
}

// recordResponse records the latency or the throttling of any GET, hedged or not.
func (r *hedgeRule) recordResponse(latency time.Duration, err error) {
	switch {
	case err == nil:
		r.latencies[r.answers%latencySamples] = latency
		r.answers++
	case errors.Is(err, ErrThrottled):
		r.credit, r.freeHedgeUsed = min(r.credit, 0), true // the store asks for fewer requests
	}
}

// tryHedge reports whether a GET that has waited this long should be duplicated now,
// and if so spends the credit.
func (r *hedgeRule) tryHedge(waited time.Duration) bool {
	if waited < hedgeDelayMin || (r.freeHedgeUsed && r.credit < getsPerHedge) || r.answers == 0 {
		return false
	}
	sorted := slices.Sorted(slices.Values(r.latencies[:min(r.answers, latencySamples)]))
	if waited < hedgeLatencyFactor*sorted[(len(sorted)-1)/2] {
		return false
	}
	r.credit, r.freeHedgeUsed = r.credit-getsPerHedge, true
	return true
}
