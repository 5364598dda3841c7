// Package chans has the small select statements that many goroutines need.
package chans

import (
	"context"
	"time"
)

// Signal sends on c unless that would block. With a buffer of one, several signals
// wake the receiver once.
func Signal(c chan<- struct{}) {
	select {
	case c <- struct{}{}:
	default:
	}
}

// Closed reports whether c is closed, without waiting. It is for channels on which nothing is sent.
func Closed(c <-chan struct{}) bool {
	select {
	case <-c:
		return true
	default:
		return false
	}
}

// Sleep waits for d. It returns false if ctx ends first.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

// Every calls work at each interval, and after each signal on now, until ctx ends. now may be nil.
func Every(ctx context.Context, interval time.Duration, now <-chan struct{}, work func(context.Context)) {
	ticker := time.NewTicker(interval)
	defer ticker.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-ticker.C:
		case <-now:
		}
		work(ctx)
	}
}
