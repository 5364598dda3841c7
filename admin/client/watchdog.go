package client

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const (
	// maxNoticeDelay is how long a command waits before it says what it waits for.
	maxNoticeDelay = 3 * time.Second
	watchInterval  = 50 * time.Millisecond
)

func (fl *Flags) WaitNoticeDelay() time.Duration { return min(maxNoticeDelay, fl.Timeout/2) }

// NoteIfSlow prints what the command is waiting for, unless done is called soon.
func (fl *Flags) NoteIfSlow(waitingFor string) (done func() bool) {
	return time.AfterFunc(fl.ExpectedWait+fl.WaitNoticeDelay(), func() { fl.Notef("waiting for %s", waitingFor) }).Stop
}

// Watchdog applies --timeout to a command that may run for any length of time. It
// measures the time without progress. Time spent waiting for standard input or
// output does not count.
type Watchdog struct {
	*Flags
	What     string                // what the command waits for; printed after "waiting for"
	Waiting  func() bool           // reports whether the command depends on the broker now
	Cause    func() string         // returns the likely reason for the wait
	Diagnose func(context.Context) // if set, runs in the background once a wait is reported

	Progressed atomic.Bool // set by the command on any progress
	Stalled    atomic.Bool // set once the wait has been reported
}

// Run calls expire after --timeout without progress. It returns then, or when ctx
// ends.
func (w *Watchdog) Run(ctx context.Context, expire func(error)) {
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
		// Cap the time counted per tick, because a long gap means that this process was suspended, as by Ctrl-Z.
		waited += min(time.Since(before), 10*watchInterval)
		switch {
		case w.Progressed.Swap(false) || !w.Waiting():
			waited = 0
			if w.Stalled.Swap(false) {
				w.Notef("%s answers again", w.Bootstrap)
			}
		case waited >= w.Timeout:
			expire(w.TimeoutError())
			return
		case waited >= w.WaitNoticeDelay() && !w.Stalled.Swap(true):
			w.Notef("waiting up to %s for %s: %s", w.Timeout, w.What, w.Cause())
			if w.Diagnose != nil {
				go w.Diagnose(ctx)
			}
		}
	}
}

func (w *Watchdog) TimeoutError() error {
	return &KafkaError{
		Kafka:    kerr.RequestTimedOut,
		Sentence: fmt.Sprintf("waited %s (--timeout) for %s: %s", w.Timeout, w.What, w.Cause()),
	}
}
