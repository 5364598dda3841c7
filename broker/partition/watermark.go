package partition

import "strandline/internal/cluster"

// advanceWatermarks raises the high watermark and the last stable offset as far as they
// may go, completes the appends that they were waiting for, and wakes waiters.
// It is called after a sync, a follower's fetch, or a change of the settings.
func (c *committer) advanceWatermarks() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.advanceWatermarksLocked(c.role.Load())
}

// refreshLogEnd copies the log end offset and the open transactions into the watermarks' state;
// writeMu is held, so that no append comes between the two.
func (c *committer) refreshLogEnd() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.refreshLogEndLocked(c.role.Load())
}

func (c *committer) refreshLogEndLocked(r *role) {
	// Update the open transactions first, so that the last stable offset cannot follow the high watermark past the first
	// record of a new transaction.
	producers := c.log.Producers()
	producers.AdvanceHighWatermark(c.HighWatermark())
	producers.CopyUnstableTxns(&c.mu.txns)
	c.producerIDs.Store(int64(producers.Len()))
	c.mu.end, c.mu.cutting = c.log.EndOffset(), false
	c.advanceWatermarksLocked(r)
}

func (c *committer) advanceWatermarksLocked(r *role) {
	settings := c.settings.Load()
	mark, changed := c.HighWatermark(), false
	wasStable := c.LastStableOffset()
	held := wasStable < mark
	flushedOffset := c.log.FlushedOffset()
	next, starved := c.mu.leaderMark, r.leading && len(r.ISR) < r.minISR(settings)
	switch {
	case c.attached():
		next = c.attachedHighWatermarkLocked(r)
	case !r.leading:
	case starved:
		next = mark // the eligible leader replicas must keep all that is committed (KIP-966)
	case syncsEveryAppend(settings):
		next = c.mu.sync.replicatedOffset(min(c.mu.end, flushedOffset)) // only synced records count (P2)
	default:
		next = c.mu.sync.replicatedOffset(c.mu.end)
	}
	// Store the high watermark before the last stable offset. bounds loads them without mu in the opposite order, and so
	// never sees the last stable offset above the high watermark (P1).
	if next > mark {
		mark, changed = next, true
		c.highWatermark.Store(int64(mark))
	}
	if stable := min(mark, max(c.mu.txns.LastStableOffset(mark), c.log.StartOffset())); stable > wasStable &&
		!c.mu.cutting {
		c.lastStable.Store(int64(stable))
		changed = true
		if held && r.leading {
			c.repeatUploadOfferLocked(wasStable, stable)
		}
	}
	c.mu.flush.complete(flushedOffset, nil)
	c.mu.replicated.complete(mark, nil)
	if starved && !c.mu.replicated.empty() {
		c.mu.replicated.failAll(c.wrap(ErrNotEnoughReplicasAfterAppend, nil))
	}
	if changed {
		wakeAll(c.mu.waiters)
	}
	c.cfg.OnChange()
}

// raiseWatermarks raises the high watermark and the last stable offset to an offset below which all records are
// committed and all transactions have ended.
func (c *committer) raiseWatermarks(to cluster.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.highWatermark.Store(max(c.highWatermark.Load(), int64(to)))
	c.lastStable.Store(max(c.lastStable.Load(), int64(to)))
}

// raiseHighWatermark raises the high watermark to an offset below which all records are committed; writeMu is held.
// Open transactions still limit the last stable offset.
func (c *committer) raiseHighWatermark(to cluster.Offset) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.highWatermark.Store(max(c.highWatermark.Load(), int64(to)))
	c.refreshLogEndLocked(c.role.Load())
}

// AddWaiter registers w; see Waiter.
func (c *committer) AddWaiter(w *Waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.waiterSetFor(w)[w] = struct{}{}
}

// RemoveWaiter undoes AddWaiter.
func (c *committer) RemoveWaiter(w *Waiter) {
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.waiterSetFor(w), w)
}

func (c *committer) waiterSetFor(w *Waiter) map[*Waiter]struct{} {
	if w.follower {
		return c.mu.followerWaiters
	}
	if !w.roles {
		return c.mu.waiters
	}
	if c.mu.roleWaiters == nil {
		c.mu.roleWaiters = map[*Waiter]struct{}{}
	}
	return c.mu.roleWaiters
}

func (c *committer) wakeWaiters() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.wakeWaitersLocked()
}

func (c *committer) wakeWaitersLocked() {
	wakeAll(c.mu.waiters)
	wakeAll(c.mu.followerWaiters)
	wakeAll(c.mu.roleWaiters)
	c.cfg.OnChange()
}

func wakeAll(waiters map[*Waiter]struct{}) {
	for w := range waiters {
		if w.Once {
			delete(waiters, w)
		}
		if w.Notify != nil {
			w.Notify()
			continue
		}
		select {
		case w.C <- struct{}{}:
		default: // a wake-up is already pending
		}
	}
}
