package quota

import (
	"context"
	"runtime"
	"time"

	"golang.org/x/sys/unix"
)

// CPU time is available per thread but not per goroutine, so a CPUSpan locks its goroutine to an OS thread. These
// limits bound the number of threads tied up that way. The limit for socket I/O is lower, because a slow client can
// prolong that I/O.
const (
	cpuSpansMax       = 256
	socketCPUSpansMax = 64
	// measuredTransferBytesMin is the smallest socket transfer whose CPU time is measured.
	measuredTransferBytesMin = 72 << 10
)

// CPUSpan measures the CPU time of one goroutine, which must also call End. The client's next
// ChargeRequestTime charges that time. The zero value measures nothing.
type CPUSpan struct {
	client *Client
	began  time.Time
	used   time.Duration // the thread's CPU time at began
}

// MeasureWork starts a CPUSpan if the client has a request_percentage. Any goroutine may call it.
func (c *Client) MeasureWork() CPUSpan {
	if c == nil || !c.metered.Load() {
		return CPUSpan{}
	}
	return c.startCPUSpan(cpuSpansMax)
}

// MeasureTransfer is MeasureWork for a read or write of the client's socket.
func (c *Client) MeasureTransfer(bytes int) CPUSpan {
	if c == nil || bytes < measuredTransferBytesMin || !c.metered.Load() {
		return CPUSpan{}
	}
	return c.startCPUSpan(socketCPUSpansMax)
}

func (c *Client) startCPUSpan(concurrentMax int32) CPUSpan {
	if c.quotas.spans.Add(1) > concurrentMax {
		c.quotas.spans.Add(-1)
		return CPUSpan{}
	}
	runtime.LockOSThread()
	return CPUSpan{c, time.Now(), threadCPUTime()}
}

// End stops the measurement.
func (s CPUSpan) End() {
	if s.client != nil {
		s.recordElapsed()
		runtime.UnlockOSThread()
		s.client.quotas.spans.Add(-1)
	}
}

// recordElapsed records the CPU time so far, and goes on measuring.
func (s *CPUSpan) recordElapsed() {
	if s.client == nil {
		return
	}
	used, now := threadCPUTime(), time.Now()
	s.client.unchargedNanos.Add(int64(min(used-s.used, now.Sub(s.began))))
	s.began, s.used = now, used
}

func threadCPUTime() time.Duration {
	var t unix.Timespec
	_ = unix.ClockGettime(unix.CLOCK_THREAD_CPUTIME_ID, &t) // without this clock, requests are charged their estimate
	return time.Duration(t.Nano())
}

type clientKey struct{}

// NewContext returns a context for the requests of a client.
func NewContext(ctx context.Context, c *Client) context.Context {
	return context.WithValue(ctx, clientKey{}, c)
}

// FromContext returns the client of a request's context, or nil. Code that serves the request on
// another goroutine charges it with FromContext(ctx).MeasureWork().
func FromContext(ctx context.Context) *Client {
	c, _ := ctx.Value(clientKey{}).(*Client)
	return c
}
