package replication

import (
	"time"
)

const (
	firstPause = 2 * time.Millisecond
	// logFailuresAfter is how long failures must last before they are logged. Those of a failover end sooner.
	quietFor    = 3 * time.Second
	remindEvery = 5 * time.Minute
)

// retry tracks consecutive failures. The zero value means none.
type retry struct{ since time.Time }

// next returns the pause after a failure: half of the time since the first one.
func (r *retry) next(longest time.Duration) time.Duration {
	if r.since.IsZero() {
		r.since = time.Now()
	}
	return max(min(time.Since(r.since)/2, longest), firstPause)
}

// lasting reports whether the failures are worth a log line.
func (r *retry) lasting() bool { return !r.since.IsZero() && time.Since(r.since) >= quietFor }
