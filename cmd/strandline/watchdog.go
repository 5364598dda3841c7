package main

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// silenceMax is how long a command waits before it says what it waits for.
	silenceMax    = 3 * time.Second
	watchInterval = 50 * time.Millisecond
)

func (c *clientFlags) patience() time.Duration { return min(silenceMax, c.timeout/2) }

// noteIfSlow prints what the command is waiting for, unless done is called soon.
func (c *clientFlags) noteIfSlow(what string) (done func() bool) {
	return time.AfterFunc(c.patience(), func() { c.notef("waiting for %s", what) }).Stop
}

// watchdog applies --timeout to a command that may run for any length of time. It
// measures the time without progress. Time spent waiting for standard input or
// output does not count.
type watchdog struct {
	*clientFlags
	what    string                // completes "waiting for"
	waiting func() bool           // reports whether the command depends on the broker now
	cause   func() string         // returns the likely reason for the wait
	inquire func(context.Context) // if set, runs in the background once a wait is reported

	moved   atomic.Bool // set by the command on any progress
	stalled atomic.Bool // set once the wait has been reported
}

// run calls expire after --timeout without progress. It returns then, or when ctx
// ends.
func (w *watchdog) run(ctx context.Context, expire func(error)) {
	tick := time.NewTicker(watchInterval)
	defer tick.Stop()
	var waited time.Duration
	for {
		before := time.Now()
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		// A long gap means that this process was suspended, as by Ctrl-Z.
		waited += min(time.Since(before), 10*watchInterval)
		switch {
		case w.moved.Swap(false) || !w.waiting():
			waited = 0
			if w.stalled.Swap(false) {
				w.notef("%s answers again", w.bootstrap)
			}
		case waited >= w.timeout:
			expire(w.timedOut())
			return
		case waited >= w.patience() && !w.stalled.Swap(true):
			w.notef("waiting up to %s for %s: %s", w.timeout, w.what, w.cause())
			if w.inquire != nil {
				go w.inquire(ctx)
			}
		}
	}
}

func (w *watchdog) timedOut() error {
	return &kafkaError{kafka: kerr.RequestTimedOut, sentence: fmt.Sprintf("waited %s (--timeout) for %s: %s", w.timeout, w.what, w.cause())}
}
