package store

import (
	"sync"
	"time"
)

const (
	// promptFailures is how many failures of a series cause no pause.
	promptFailures = 5
	retryPause     = time.Second
	// failureSeriesGap is the time without a failure that ends a series.
	failureSeriesGap = 10 * time.Second
	// failuresPerLogLine gives a long series about one log line a minute.
	failuresPerLogLine = 60
)

// retryPacer slows down flushes and compactions that keep failing, which Pebble would repeat at once.
type retryPacer struct {
	mu       sync.Mutex
	failures int
	last     time.Time
}

// failed records a failure, and reports whether to log it.
func (p *retryPacer) failed(now time.Time) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	if now.Sub(p.last) >= failureSeriesGap {
		p.failures = 0
	}
	p.failures++
	p.last = now
	return p.failures <= promptFailures || p.failures%failuresPerLogLine == 0
}

// pause returns how long the next attempt must wait.
func (p *retryPacer) pause(now time.Time) time.Duration {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.failures <= promptFailures {
		return 0
	}
	return max(0, retryPause-now.Sub(p.last))
}
