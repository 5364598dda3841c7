package tier

import (
	"context"
	"fmt"
	"net/url"
	"time"

	"strandline/admin/client"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/tiering/flush"
)

const (
	flushPause = 200 * time.Millisecond
	// takeoverTimeout replaces the default of --timeout after a crash, when brokers wait up to 50 s for their claims.
	takeoverTimeout = time.Minute
)

// FlushOptions describes a flush.
type FlushOptions struct {
	// Topics has one topic, or none for all.
	Topics []string
	// Timeout bounds a wait without progress. TimeoutGiven says that the user has chosen it.
	Timeout      time.Duration
	TimeoutGiven bool
	// Ask sends an action to a bootstrap server.
	Ask func(ctx context.Context, path string, into any) error
	// Show, if set, gets each state before the last.
	Show func(flush.Progress)
}

// Flush polls a flush until it has ended. If the broker restarts, the flush begins again.
func Flush(ctx context.Context, o FlushOptions) (last flush.Progress, _ error) {
	path := flush.Path + "?" + url.Values{"run": {cluster.NewUUID().String()}, "topic": o.Topics}.Encode()
	for moved := time.Now(); ; {
		var now flush.Progress
		if err := o.Ask(ctx, path, &now); err != nil || now.Done {
			return now, err
		}
		timeout := o.Timeout
		if now.AwaitsTakeover && !o.TimeoutGiven {
			timeout = max(timeout, takeoverTimeout)
		}
		if now.Left != last.Left || now.Bytes != last.Bytes || now.AwaitsTakeover != last.AwaitsTakeover {
			moved = time.Now()
		} else if time.Since(moved) > timeout {
			return now, fmt.Errorf(
				"the flush made no progress for %s and is incomplete: %s; see `strandline tier status`, or raise --timeout",
				timeout, now.Waiting)
		}
		last = now
		if o.Show != nil {
			o.Show(now)
		}
		if !chans.Sleep(ctx, client.PollPause(now.Left, flushPause)) {
			return now, ctx.Err()
		}
	}
}
