package kit

import (
	"fmt"
	"os"
	"runtime/debug"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// Eventually polls until done returns true. It calls done on the caller's
// goroutine, so done may use require. A panic in done fails this test alone.
// The last poll begins after the limit, so one slow poll cannot fail the test.
func Eventually(t testing.TB, limit time.Duration, what string, done func() bool) {
	t.Helper()
	defer func() {
		if p := recover(); p != nil {
			t.Fatalf("panic while waiting until %s: %v\n%s", what, p, debug.Stack())
		}
	}()
	for deadline := time.Now().Add(limit); ; {
		began := time.Now()
		if done() {
			return
		}
		if t.Failed() && t.Context().Err() != nil {
			t.Fatalf("the test ended before: %s", what)
		}
		if began.After(deadline) {
			t.Fatalf("not within %s: %s", limit, what)
		}
		// An expensive poll, such as one that starts a process, leaves the server time.
		time.Sleep(min(max(20*time.Millisecond, 3*time.Since(began)), 200*time.Millisecond))
	}
}

// Pause lets time pass where that is the point: it paces a load, spans a measurement, or picks the moment of a kill.
// To wait for a result, use Eventually.
func Pause(d time.Duration) { time.Sleep(d) }

// Workers is a sync.WaitGroup for the goroutines of a test. A panic or a failed
// require in one of them fails this test alone. A test that ends early waits for
// them, because a goroutine that reports to a finished test ends the process.
type Workers struct {
	t       testing.TB
	running sync.WaitGroup
	aborted atomic.Bool // a goroutine did not return normally
	late    atomic.Bool // the test no longer waits
}

// NewWorkers returns an empty group. Its goroutines should end with t.Context.
func NewWorkers(t testing.TB) *Workers {
	w := &Workers{t: t}
	t.Cleanup(func() {
		ended := make(chan struct{})
		go func() { w.running.Wait(); close(ended) }()
		select {
		case <-ended:
		case <-time.After(time.Minute):
			w.late.Store(true)
			t.Error("goroutines of the test still run a minute after its end")
		}
	})
	return w
}

// Go runs work on a new goroutine.
func (w *Workers) Go(work func()) {
	w.running.Go(func() {
		returned := false
		defer func() {
			if !returned {
				w.aborted.Store(true)
			}
			switch p := recover(); {
			case p == nil:
			case w.late.Load():
				fmt.Fprintf(os.Stderr, "after the end of %s: %v\n", w.t.Name(), p)
			default:
				w.t.Errorf("panic in a goroutine: %v\n%s", p, debug.Stack())
			}
		}()
		work()
		returned = true
	})
}

// Wait waits for the goroutines. It ends the test if one of them was aborted,
// because that goroutine's results are missing.
func (w *Workers) Wait() {
	w.running.Wait()
	if w.aborted.Load() {
		w.t.FailNow()
	}
}
