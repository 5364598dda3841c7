package consume

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/internal/chans"
)

const (
	// shareFetchWait is the maximum wait of a ShareFetch, and the least that kgo allows. A worker asks its brokers in
	// turn, so that it locks no record before it can process it. So each broker without records adds this wait to every
	// job. Pausing their partitions would release the records of a fetch in flight, which costs those an attempt.
	shareFetchWait = 10 * time.Millisecond
	// A worker that has had no record for shareIdleAfter polls for shareIdlePoll after each shareIdlePause.
	shareIdleAfter = time.Second
	shareIdlePoll  = 3 * shareFetchWait
	shareIdlePause = 100 * time.Millisecond
)

// pollPaced calls poll once, with a deadline. idle is the time since the worker's last record. kgo fetches only during
// a poll, so the pauses of an idle worker keep its short fetches from loading the brokers.
func pollPaced(ctx context.Context, idle time.Duration, poll func(context.Context) kgo.Fetches) kgo.Fetches {
	if idle >= shareIdleAfter {
		chans.Sleep(ctx, shareIdlePause)
	}
	ctx, cancel := context.WithTimeout(ctx, max(shareIdleAfter-idle, shareIdlePoll))
	defer cancel()
	return poll(ctx)
}
