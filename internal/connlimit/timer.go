package connlimit

import (
	"sync"
	"time"
)

// Pause stops a connection's timeouts until resume is called. It is called when the connection begins to wait for this
// node, which is no fault of its client. The pauses of one connection never overlap.
type Pause = func() (resume func())

// Timer is a timeout that can be paused. It is safe for concurrent use.
type Timer struct {
	mu      sync.Mutex
	timer   *time.Timer
	due     time.Time
	stopped bool
}

// AfterFunc calls expire in its own goroutine once the Timer has run for d.
func AfterFunc(d time.Duration, expire func()) *Timer {
	return &Timer{timer: time.AfterFunc(d, expire), due: time.Now().Add(d)}
}

// Pause suspends the Timer until resume is called. A Timer that has expired or was stopped never runs again.
func (t *Timer) Pause() (resume func()) {
	t.mu.Lock()
	defer t.mu.Unlock()
	running := t.timer.Stop()
	left := time.Until(t.due)
	return func() {
		t.mu.Lock()
		defer t.mu.Unlock()
		if running && !t.stopped {
			t.due = time.Now().Add(left)
			t.timer.Reset(left)
		}
	}
}

// Stop ends the Timer, also during a pause.
func (t *Timer) Stop() {
	t.mu.Lock()
	defer t.mu.Unlock()
	t.stopped = true
	t.timer.Stop()
}
