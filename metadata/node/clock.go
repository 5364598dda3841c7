package node

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/internal/expiry"
	"strandline/metadata/clocks"
	"strandline/metadata/request"
)

// stampWaitMax is how long stamps wait for an exchange after a jump of the clock. The controller may be unreachable.
const stampWaitMax = joinRequestRepeatInterval + time.Second

// errClockInDoubt makes Submit repeat a request. The next exchange ends the doubt.
var errClockInDoubt = fmt.Errorf("the controller is comparing clocks: %w", errNoActiveController)

// clusterClock runs the rules of package clocks. It implements expiry.Clock.
type clusterClock struct {
	wall           func() time.Time
	began          time.Time
	exchangeWanted chan struct{} // capacity 1
	view           atomic.Pointer[clocks.View]

	mu    sync.Mutex // guards the fields below, and changes of view
	tally clocks.Tally
	// stampWait is shared by all stamps since the last exchange, so they wait for stampWaitMax in all. Nil: none has waited.
	stampWait    context.Context
	endStampWait context.CancelFunc
}

func newClusterClock(wall func() time.Time) *clusterClock {
	c := &clusterClock{wall: wall, began: time.Now(), exchangeWanted: make(chan struct{}, 1)}
	c.view.Store(&clocks.View{})
	return c
}

// Clock returns the clock for everything that deletes by age. Read it only once Start has returned.
func (n *Node) Clock() expiry.Clock { return n.clock }

// ClockSkew says how far this node's clock was from the others at its last exchange with the controller.
func (n *Node) ClockSkew() clocks.Skew { return n.clock.view.Load().Skew }

// ClockBehind says how far this node's clock is behind the others, or returns 0. Just after that clock has jumped, it may
// wait a few seconds for them.
func (n *Node) ClockBehind() time.Duration {
	view, now := n.clock.view.Load(), n.clock.instant()
	if !view.InDoubt(now) {
		return view.Behind(now)
	}
	n.clock.awaitExchange()
	return n.clock.view.Load().Behind(n.clock.instant())
}

func (c *clusterClock) instant() clocks.Instant {
	return clocks.Instant{Wall: c.wall(), Uptime: time.Since(c.began)}
}

func (c *clusterClock) Now() time.Time { return c.view.Load().Expiry(c.instant()) }

func (c *clusterClock) Stamp() time.Time {
	view, now := c.view.Load(), c.instant()
	if !view.InDoubt(now) {
		return view.Stamp(now)
	}
	c.awaitExchange()
	return c.stampAtOnce()
}

func (c *clusterClock) stampAtOnce() time.Time { return c.view.Load().Stamp(c.instant()) }

func (c *clusterClock) inDoubt() bool { return c.view.Load().InDoubt(c.instant()) }

// awaitExchange asks for an exchange if the clock is in doubt, and waits a limited time for it.
func (c *clusterClock) awaitExchange() {
	c.mu.Lock()
	if c.stampWait == nil && c.inDoubt() {
		c.stampWait, c.endStampWait = context.WithTimeout(context.Background(), stampWaitMax)
		chans.Signal(c.exchangeWanted)
	}
	wait := c.stampWait
	c.mu.Unlock()
	if wait != nil {
		<-wait.Done()
	}
}

// countReport adds a node's clock and the controller's own to the tally, and returns the median. The controller takes
// that median too.
func (c *clusterClock) countReport(self, from cluster.BrokerID, report clocks.Instant, nodes int) *clocks.Median {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.instant()
	reports := map[cluster.BrokerID]clocks.Instant{from: report}
	reports[self] = now
	median := c.tally.Report(now.Uptime, nodes, reports, *c.view.Load())
	c.adoptLocked(now, now.Wall, median)
	return median
}

// adoptReply takes the median from the controller's reply to a request that was sent at the given instant.
func (c *clusterClock) adoptReply(sent clocks.Instant, reply *joinReply) {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.instant()
	// If the machine was suspended meanwhile, the reply may tell the time before that.
	if now.Wall.Round(0).Sub(sent.Wall).Abs() <= joinTimeout {
		c.adoptLocked(now, reply.Info.Clock, reply.Median)
	}
}

func (c *clusterClock) adoptLocked(now clocks.Instant, controller time.Time, median *clocks.Median) {
	view := c.view.Load().After(now, controller, median)
	c.view.Store(&view)
	if c.stampWait != nil && !view.InDoubt(now) {
		c.endStampWait()
		c.stampWait = nil
	}
}

// checkClockAllows refuses a request that would store a stamp while the controller's clock is in doubt. With a stamp
// that is too early, a deleted topic would miss its recovery window. With one that is too late, it would not be erased.
func (n *Node) checkClockAllows(req request.Request) error {
	if !storesStamp(req) || !n.clock.inDoubt() {
		return nil
	}
	chans.Signal(n.clock.exchangeWanted)
	if !n.clock.view.Load().Awaited {
		n.warn("this controller's clock has jumped; changes of topics and the tier wait for the other nodes' clocks")
	}
	return errClockInDoubt
}

// storesStamp reports whether a request may store the controller's time where expiry or a recovery reads it.
func storesStamp(req request.Request) bool {
	switch req.(type) {
	case request.CreateTopics, request.DeleteTopics, request.RestoreTopics, request.RecoverTopics, request.AttachTopics,
		request.StartSegment, request.PublishSegment, request.PublishSegments, request.AbandonSegment,
		request.AdvanceLogStart, request.SwapSegments, request.RecordCleanPoint, request.BeginImport,
		request.AdoptObjects, request.RestoreSegments, request.ReplaceBackup, request.NoteTrim:
		return true
	}
	return false
}
