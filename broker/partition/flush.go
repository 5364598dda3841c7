package partition

import (
	"context"
	"errors"
	"time"
)

// FlushSoon starts a background sync of the log if it has unsynced data.
func (p *Partition) FlushSoon() {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.requestFlushLocked()
}

// requestFlushLocked starts the flusher. A running flusher syncs once more, because its
// current sync may have begun before this append.
func (p *Partition) requestFlushLocked() { p.markFlushDueLocked(true) }

// markFlushDueLocked records that the log needs a sync, and starts the flusher goroutine if start is true. Otherwise a
// running flusher or FlushAppended performs the sync.
func (p *Partition) markFlushDueLocked(start bool) {
	if p.mu.closed || p.checkOnline() != nil {
		return
	}
	p.mu.flushAgain = true
	if start && p.becomeFlusherLocked() {
		go p.runFlusher()
	}
}

// earlySyncBytes is the number of appended bytes after which the log is synced even though no flush setting requires
// it. Otherwise the kernel and disk cache accumulate hundreds of megabytes, and appends block on file system locks
// while that data is written. Small syncs keep each wait short (docs/decisions/0008-syncs.md).
const earlySyncBytes = 4 << 20

// syncEarlyLocked counts appended bytes and starts a background sync once they reach earlySyncBytes. No ack waits for
// that sync. If the flusher or the disk is busy, the next append tries again.
func (p *Partition) syncEarlyLocked(appendedBytes int) {
	p.mu.unsyncedBytes += int64(appendedBytes)
	if p.mu.unsyncedBytes < earlySyncBytes || p.mu.flushing || p.mu.closed || p.cfg.EarlySyncSlots == nil {
		return
	}
	slots := p.cfg.EarlySyncSlots()
	select {
	case slots <- struct{}{}:
		p.becomeFlusherLocked()
		go func() {
			p.runFlusher()
			<-slots
		}()
	default:
	}
}

// UnsyncedSince returns when the oldest unsynced record was appended, or the zero time if there is none or the replica
// is offline. The owner starts the early sync of a slow log by that age, since it can share a disk among all logs.
func (p *Partition) UnsyncedSince() time.Time {
	if p.checkOnline() != nil {
		return time.Time{}
	}
	return p.log.raw().UnflushedSince()
}

// becomeFlusherLocked makes the caller the flusher. It returns false if one is already running.
func (p *Partition) becomeFlusherLocked() bool {
	if p.mu.flushing {
		return false
	}
	p.mu.flushing = true
	p.flushers.Add(1)
	return true
}

// FlushAppended performs the sync that was deferred by AppendRequest.FlushLater, on the caller's goroutine, and
// advances the watermarks. It returns at once if no sync is due or a flusher is running.
func (p *Partition) FlushAppended() {
	p.mu.Lock()
	mine := p.mu.flushAgain && !p.mu.closed && p.becomeFlusherLocked()
	p.mu.Unlock()
	if mine {
		p.runFlusher()
	}
}

// Flush syncs p's log on the caller's goroutine. It returns at once if a flusher is running.
func (p *Partition) Flush() {
	p.mu.Lock()
	p.markFlushDueLocked(false)
	p.mu.Unlock()
	p.FlushAppended()
}

// Synced reports whether p's records and its sealed segments are durable.
func (p *Partition) Synced() bool { return !p.log.raw().FlushNeeded() }

// runFlusher syncs until no append waits. A partition has at most one flusher.
func (p *Partition) runFlusher() {
	defer p.flushers.Done()
	for {
		// Clear the request before the sync, not after it. The sync may miss an append that arrives while it runs, so that
		// append's request must survive for the next round.
		p.mu.Lock()
		p.mu.flushAgain, p.mu.unsyncedBytes = false, 0
		p.mu.Unlock()
		err := p.flushOnce(p.ctx)
		p.advanceWatermarks()
		if err == nil {
			p.offerSealedForUpload()
		}
		p.mu.Lock()
		if err != nil {
			p.mu.flush.failAll(err) // the next sweep tries the sync again
		}
		// Look for more work and clear flushing under one hold of mu. An append in between would find a running flusher and
		// start none, and no sync would complete its ack.
		more := p.mu.flushAgain || !p.mu.flush.empty() ||
			(syncsEveryAppend(p.settings.Load()) && p.log.FlushedOffset() < p.log.EndOffset())
		if err != nil || p.mu.closed || !more {
			p.mu.flushing = false
			p.mu.flusherDone.complete(0, err)
			p.mu.Unlock()
			return
		}
		p.mu.Unlock()
	}
}

// flushBeforeDeletion syncs the log on the caller's goroutine. It ignores a sync that fails on a full disk, because
// the deletion frees space.
func (p *Partition) flushBeforeDeletion(ctx context.Context) error {
	if err := p.flushOnce(ctx); err != nil && !errors.Is(err, ErrDiskFull) {
		return err
	}
	p.advanceWatermarks()
	return nil
}

func (p *Partition) flushOnce(ctx context.Context) error {
	if p.cfg.FlushSlots != nil {
		slots := p.cfg.FlushSlots()
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	return p.handleLogError(p.log.Flush(ctx))
}
