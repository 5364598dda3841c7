package partition

import (
	"context"
	"fmt"

	"strandline/internal/cluster"
)

// raiseLogStart raises the log start offset and the watermarks with it, at most to the log end, and returns the
// resulting log start offset; writeMu is held.
func (c *committer) raiseLogStart(to cluster.Offset) cluster.Offset {
	if to = min(to, c.log.EndOffset()); to > c.log.StartOffset() {
		// Tell readers the new start before the last stable offset moves. That offset may move into an open transaction,
		// and a reader with the old start would take that transaction's deleted records for committed.
		c.nextStart.Store(int64(to))
		// Raise the watermarks first, so that no reader sees them below the log start offset.
		c.raiseWatermarks(to)
		c.log.SetStartOffset(to)
		c.nextStart.Store(0)
		c.wakeWaiters()
	}
	return c.log.StartOffset()
}

// lastStableUnconfirmed reports whether the last stable offset must be hidden from clients, because it could move
// backwards after a leader change. That is the case if deleting records has pushed it into an open transaction, and an
// electable replica has not persisted the new log start offset yet.
func (c *committer) lastStableUnconfirmed(b readBounds) bool {
	if b.stable > b.start || b.start == 0 || c.tiered() {
		return false
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	r := c.role.Load()
	_, behind := c.mu.sync.followerBehindLogStart(b.start, r.ELR, c.eligibleForISR)
	return r.leading && behind && c.mu.txns.LastStableOffset(b.highWatermark) < b.start
}

// followersHaveLogStart reports whether the followers have persisted the present log start offset (P9).
func (c *committer) followersHaveLogStart() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	_, behind := c.mu.sync.followerBehindLogStart(c.log.StartOffset(), c.role.Load().ELR, c.eligibleForISR)
	return !behind
}

// awaitLogStart waits until the followers have persisted the given log start offset (P9).
func (c *committer) awaitLogStart(ctx context.Context, r *role, start cluster.Offset) error {
	return c.awaitAsLeader(ctx, r, func() error {
		c.mu.Lock()
		defer c.mu.Unlock()
		if id, behind := c.mu.sync.followerBehindLogStart(start, c.role.Load().ELR, c.eligibleForISR); behind {
			return fmt.Errorf("broker %d has not confirmed log start offset %d", id, start)
		}
		return nil
	})
}

// leaderLogStart is a follower's work on its leader's log start offset. committer.mu guards it.
type leaderLogStart struct {
	offset  cluster.Offset // yet to be persisted, or 0
	report  func(error)    // Fetched.OnLogStart
	running bool           // a goroutine is in followLogStart
}

// requestLogStart has a log start offset persisted and published in the background.
func (c *committer) requestLogStart(start cluster.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.followLogStartLocked(start, nil)
}

// followLogStartLocked has the leader's log start offset persisted in the background, while the follower keeps
// fetching. The offset is published only once it is durable, because fetches report the published offset and the
// leader answers DeleteRecords on that report (P9).
func (c *committer) followLogStartLocked(start cluster.Offset, report func(error)) {
	s := &c.mu.leaderStart
	s.offset, s.report = start, report
	if !s.running && !c.mu.closed {
		s.running = true
		c.flushers.Go(c.followLogStart)
	}
}

// followLogStart adopts the leader's offsets until none is left. After a failure, the next fetch response brings the
// offset again.
func (c *committer) followLogStart() {
	for more := true; more; {
		err := c.adoptLogStart()
		c.mu.Lock()
		more = err == nil && c.mu.leaderStart.offset != 0 && !c.mu.closed
		c.mu.leaderStart.running = more
		report := c.mu.leaderStart.report
		c.mu.Unlock()
		if report != nil {
			report(err)
		}
	}
}

// takeLeaderLogStart returns and clears the offset that is yet to be persisted.
func (c *committer) takeLeaderLogStart() cluster.Offset {
	c.mu.Lock()
	defer c.mu.Unlock()
	offset := c.mu.leaderStart.offset
	c.mu.leaderStart.offset = 0
	return offset
}
