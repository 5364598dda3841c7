package objstore

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"
	"time"
)

// abandonCheckInterval is how often a request without progress asks whether to abandon it.
const abandonCheckInterval = 500 * time.Millisecond

// watchdog cancels a request's context if the request makes no progress for the stall time, or exceeds its overall
// deadline. Time spent paused counts towards neither limit.
type watchdog struct {
	stall  time.Duration
	cancel context.CancelCauseFunc

	mu       sync.Mutex
	timer    *time.Timer
	running  bool
	resumed  time.Time     // when the clock last started
	spent    time.Duration // running time before the last pause
	deadline time.Duration // limit of the total running time
	// last is the running time at the last progress, in nanoseconds.
	last  atomic.Int64
	fired atomic.Bool
	// shouldAbandon, if set, may end the request before the stall time. That sets abandoned instead of fired.
	shouldAbandon func(idle time.Duration) bool
	abandoned     atomic.Bool
}

// newWatchdog returns a running watchdog and the context that it cancels. stop
// must be called.
func newWatchdog(ctx context.Context, stallTimeout, totalTimeout time.Duration) (context.Context, *watchdog) {
	ctx, cancel := context.WithCancelCause(ctx)
	w := &watchdog{stall: stallTimeout, deadline: totalTimeout, cancel: cancel, running: true, resumed: time.Now()}
	w.timer = time.AfterFunc(min(stallTimeout, totalTimeout), w.check)
	return ctx, w
}

func (w *watchdog) elapsedLocked() time.Duration {
	if !w.running {
		return w.spent
	}
	return w.spent + time.Since(w.resumed)
}

// elapsed returns the running time, which leaves out the pauses.
func (w *watchdog) elapsed() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	return w.elapsedLocked()
}

// progress resets the stall time, because bytes were transferred.
func (w *watchdog) progress() {
	w.mu.Lock()
	w.last.Store(int64(w.elapsedLocked()))
	w.mu.Unlock()
}

// idle is the time since the last progress; 0 while the watchdog is paused.
func (w *watchdog) idle() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.running && !w.fired.Load() {
		return 0
	}
	return w.elapsedLocked() - time.Duration(w.last.Load())
}

// check runs when the timer fires. It cancels the request if a limit is exceeded, and otherwise restarts the timer,
// which calls to progress do not reset.
func (w *watchdog) check() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.running {
		return
	}
	now := w.elapsedLocked()
	idle := now - time.Duration(w.last.Load())
	switch {
	case now >= w.deadline:
		w.fireLocked(fmt.Errorf("%w: not done after %v", ErrStalled, w.deadline.Round(time.Millisecond)))
	case idle >= w.stall:
		w.fireLocked(fmt.Errorf("%w: no byte moved for %v", ErrStalled, w.stall))
	case w.shouldAbandon != nil && w.shouldAbandon(idle):
		w.shouldAbandon = nil
		w.abandoned.Store(true)
		w.cancel(fmt.Errorf("%w: the body is requested again", ErrStalled))
	default:
		w.checkWithinLocked(min(w.stall-idle, w.deadline-now))
	}
}

func (w *watchdog) checkWithinLocked(d time.Duration) {
	if w.shouldAbandon != nil {
		d = min(d, abandonCheckInterval)
	}
	w.timer.Reset(d)
}

// abandonIf sets shouldAbandon. The watchdog must be paused.
func (w *watchdog) abandonIf(shouldAbandon func(idle time.Duration) bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.shouldAbandon = shouldAbandon
}

func (w *watchdog) fireLocked(cause error) {
	w.fired.Store(true)
	w.cancel(cause)
}

// pause stops the clock, resume starts it again.
func (w *watchdog) pause() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.spent, w.running = w.elapsedLocked(), false
	w.timer.Stop()
}

func (w *watchdog) resume() {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.running {
		return
	}
	w.running, w.resumed = true, time.Now()
	w.last.Store(int64(w.spent))
	w.checkWithinLocked(max(0, min(w.stall, w.deadline-w.spent)))
}

// stop releases the context and the timer.
func (w *watchdog) stop() {
	w.pause()
	w.cancel(context.Canceled)
}

// watchedBody is an upload Body that reports every read to the watchdog as progress.
type watchedBody struct {
	Body
	w         *watchdog
	awaitPace func(off, n int64) // nil unless the request is paced
}

func (b watchedBody) ReadAt(p []byte, off int64) (int, error) {
	if b.awaitPace != nil {
		b.awaitPace(off, int64(len(p)))
	}
	n, err := b.Body.ReadAt(p, off)
	if n > 0 {
		b.w.progress()
	}
	return n, err
}

// RangeCRC32C forwards to the inner body, if that supports it.
func (b watchedBody) RangeCRC32C(off, n int64) (uint32, bool) {
	if rs, ok := b.Body.(RangeChecksummer); ok {
		return rs.RangeCRC32C(off, n)
	}
	return 0, false
}

var _ RangeChecksummer = watchedBody{}

// watchedReader lets the watchdog run only while a Read is waiting.
type watchedReader struct {
	io.ReadCloser
	w *watchdog
}

func (r *watchedReader) Read(p []byte) (int, error) {
	r.w.resume()
	n, err := r.ReadCloser.Read(p)
	r.w.pause()
	return n, err
}
