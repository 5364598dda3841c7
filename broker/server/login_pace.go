package server

import "time"

const (
	// paceSteps is about how many steps of logins a loginPace averages.
	paceSteps = 32
	// gracePaces is how many average steps a login may be silent before it can be evicted.
	gracePaces = 4
)

// loginPace is the moving average of the time that clients take for a step of their logins. If all are slow, the broker
// or the clients are overloaded, and evictions would only add reconnections. Silent connections do not change it.
type loginPace struct {
	average  time.Duration
	lastStep time.Time
}

// record adds a step that arrived after a silence.
func (p *loginPace) record(silence time.Duration, now time.Time) {
	average := p.averageAt(now)
	p.average = average + (silence-average)/paceSteps
	p.lastStep = now
}

// averageAt returns the average, or 0 once every login that went into it has ended.
func (p *loginPace) averageAt(now time.Time) time.Duration {
	if now.Sub(p.lastStep) >= loginTimeout {
		return 0
	}
	return p.average
}

// grace returns how long a login may be silent before it can be evicted.
func (p *loginPace) grace(now time.Time) time.Duration {
	return max(loginGrace, gracePaces*p.averageAt(now))
}
