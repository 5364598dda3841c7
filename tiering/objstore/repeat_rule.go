package objstore

import (
	"errors"
	"slices"
	"time"
)

const (
	// A GET is late after hedgeLatencyFactor times the median of the last latencySamples
	// answers. hedgeDelayMin keeps a near store's jitter from counting.
	lateFactor     = 4
	lateMin        = 100 * time.Millisecond
	latencySamples = 64
	// Every getsPerHedge GETs earn credit for one hedged GET. Credit for at most
	// hedgeBurstMax is saved, so a store that suddenly slows down is not flooded.
	getsPerRepeat = 20
	repeatsSaved  = 10
)

// hedgeRule decides when an unanswered GET is sent a second time (O8). It reads no
// clock. Its zero value is ready.
type repeatRule struct {
	latencies [latencySamples]time.Duration // ring buffer of the latest GET latencies
	answers   int
	credit    int // GETs not yet spent on a hedge; may be negative after the first hedge
	// freeHedgeUsed is set after the first hedge, or once the store has throttled. The first
	// hedge needs no credit, because a reader that waits for an early GET sends no more.
	lent bool
}

// recordSent earns credit for a GET that is not itself a hedge.
func (r *repeatRule) sent() {
	r.credit = min(r.credit+1, repeatsSaved*getsPerRepeat)
}

// recordResponse records the latency or the throttling of any GET, hedged or not.
func (r *repeatRule) answered(latency time.Duration, err error) {
	switch {
	case err == nil:
		r.latencies[r.answers%latencySamples] = latency
		r.answers++
	case errors.Is(err, ErrThrottled):
		r.credit, r.lent = min(r.credit, 0), true // the store asks for fewer requests
	}
}

// tryHedge reports whether a GET that has waited this long should be duplicated now,
// and if so spends the credit.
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
