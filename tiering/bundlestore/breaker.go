package bundlestore

import (
	"time"

	"strandline/internal/backoff"
)

const (
	// The first probe after a failure waits between these bounds. The wait doubles each time
	// that the store fails again before it has served successesToResetBackoff requests in a row.
	probeBackoffMin         = 500 * time.Millisecond
	probeBackoffMax         = time.Minute
	successesToResetBackoff = 8
	// probeEvery is the pause after a failed probe.
	probeEvery = time.Second
	// refusalMetricWindow is how long the metric reports the breaker as refusing after a refused call.
	refusalMetricWindow = time.Minute
)

// circuitBreaker blocks one kind of request (GET or PUT) after a failure, until a probe succeeds (U2). Its zero value
// is closed.
type circuitBreaker struct {
	cause error // why requests are not sent; nil while they are
	// period is incremented whenever the breaker opens or closes. The outcome of a request that began in an earlier
	// period is ignored.
	period    int
	trips     int
	successes int // consecutive successful requests
	probing   bool
	probeAt   time.Time
	refused   time.Time // the last call that was refused
}

// record notes the outcome of a request, and reports whether that trips the breaker.
func (b *circuitBreaker) record(period int, err error, now time.Time) (tripped bool) {
	switch {
	case period != b.period:
	case err != nil:
		b.cause = err
		b.refused = now
		b.probeAt = now.Add(backoff.Pause(b.trips, probeBackoffMin, probeBackoffMax))
		b.period = b.period + 1
		b.trips = b.trips + 1
		b.successes = 0
		return true
	default:
		if b.successes++; b.successes >= successesToResetBackoff {
			b.trips = 0
		}
	}
	return false
}

// recordRefusal notes a refused call, and reports whether the caller must start a probe.
func (b *circuitBreaker) recordRefusal(now time.Time) (shouldProbe bool) {
	b.refused = now
	shouldProbe = !b.probing && !now.Before(b.probeAt)
	b.probing = b.probing || shouldProbe
	return shouldProbe
}

func (b *circuitBreaker) recordProbe(err error, now time.Time) {
	b.probing, b.probeAt = false, now.Add(probeEvery)
	b.cause = err
	if err == nil {
		b.period++
	}
}

// refusing reports whether calls were refused lately, and still would be.
func (b *circuitBreaker) refusing(now time.Time) bool {
	return b.cause != nil && now.Sub(b.refused) < refusalMetricWindow
}
