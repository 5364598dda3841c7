package partition

import "strandline/internal/cluster"

// advanceWatermarks raises the high watermark and the last stable offset as far as they
// may go, completes the appends that they were waiting for, and wakes waiters.
// It is called after a sync, a follower's fetch, or a change of the settings.
func (p *Partition) advanceWatermarks() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.advanceWatermarksLocked(p.role.Load())
}

// refreshLogEnd copies the log end offset and the open transactions into the watermarks' state;
// writeMu is held, so that no append comes between the two.
func (p *Partition) refreshLogEnd() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.refreshLogEndLocked(p.role.Load())
}

func (p *Partition) refreshLogEndLocked(r *role) {
	// Update the open transactions first, so that the last stable offset cannot follow the high watermark past the first
	// record of a new transaction.
	producers := p.log.Producers()
	producers.AdvanceHighWatermark(p.HighWatermark())
	producers.CopyUnstableTxns(&p.mu.txns)
	p.producerIDs.Store(int64(producers.Len()))
	p.mu.end, p.mu.cutting = p.log.EndOffset(), false
	p.advanceWatermarksLocked(r)
}

func (p *Partition) advanceWatermarksLocked(r *role) {
	settings := p.settings.Load()
	mark, changed := p.HighWatermark(), false
	wasStable := p.LastStableOffset()
	held := wasStable < mark
	flushedOffset := p.log.FlushedOffset()
	next, starved := p.mu.leaderMark, r.leading && len(r.ISR) < r.minISR(settings)
	switch {
	case p.attached():
		next = p.attachedHighWatermarkLocked(r)
	case !r.leading:
	case starved:
		next = mark // the eligible leader replicas must keep all that is committed (KIP-966)
	case syncsEveryAppend(settings):
		next = p.mu.sync.replicatedOffset(min(p.mu.end, flushedOffset)) // only synced records count (P2)
	default:
		next = p.mu.sync.replicatedOffset(p.mu.end)
	}
	// Store the high watermark before the last stable offset. bounds loads them without mu in the opposite order, and so
	// never sees the last stable offset above the high watermark (P1).
	if next > mark {
		mark, changed = next, true
		p.highWatermark.Store(int64(mark))
	}
	if stable := min(mark, max(p.mu.txns.LastStableOffset(mark), p.log.StartOffset())); stable > wasStable &&
		!p.mu.cutting {
		p.lastStable.Store(int64(stable))
		changed = true
		if held && r.leading {
			p.repeatUploadOfferLocked(wasStable, stable)
		}
	}
	p.mu.flush.complete(flushedOffset, nil)
	p.mu.replicated.complete(mark, nil)
	if starved && !p.mu.replicated.empty() {
		p.mu.replicated.failAll(p.wrap(ErrNotEnoughReplicasAfterAppend, nil))
	}
	if changed {
		wakeAll(p.mu.waiters)
	}
	p.cfg.OnChange()
}

// raiseWatermarks raises the high watermark and the last stable offset to an offset below which all records are
// committed and all transactions have ended.
func (p *Partition) raiseWatermarks(to cluster.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.highWatermark.Store(max(p.highWatermark.Load(), int64(to)))
	p.lastStable.Store(max(p.lastStable.Load(), int64(to)))
}

// raiseHighWatermark raises the high watermark to an offset below which all records are committed; writeMu is held.
// Open transactions still limit the last stable offset.
func (p *Partition) raiseHighWatermark(to cluster.Offset) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.highWatermark.Store(max(p.highWatermark.Load(), int64(to)))
	p.refreshLogEndLocked(p.role.Load())
}

// AddWaiter registers w; see Waiter.
func (p *Partition) AddWaiter(w *Waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.waiterSetFor(w)[w] = struct{}{}
}

// RemoveWaiter undoes AddWaiter.
func (p *Partition) RemoveWaiter(w *Waiter) {
	p.mu.Lock()
	defer p.mu.Unlock()
	delete(p.waiterSetFor(w), w)
}

func (p *Partition) waiterSetFor(w *Waiter) map[*Waiter]struct{} {
	if w.follower {
		return p.mu.followerWaiters
	}
	if !w.roles {
		return p.mu.waiters
	}
	if p.mu.roleWaiters == nil {
		p.mu.roleWaiters = map[*Waiter]struct{}{}
	}
	return p.mu.roleWaiters
}

func (p *Partition) wakeWaiters() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.wakeWaitersLocked()
}

func (p *Partition) wakeWaitersLocked() {
	wakeAll(p.mu.waiters)
	wakeAll(p.mu.followerWaiters)
	wakeAll(p.mu.roleWaiters)
	p.cfg.OnChange()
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
