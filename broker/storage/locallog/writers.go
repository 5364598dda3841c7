package locallog

import (
	"container/list"
	"context"
	"sync"
	"time"

	"strandline/internal/disk"
)

const (
	// concurrentFileClosesMax bounds the logs that are synced at once to make room. A file system
	// batches concurrent syncs.
	concurrentFileClosesMax = 32
	// concurrentIdleFileClosesMax bounds the idle logs that are synced and closed concurrently. No
	// append waits for them, and more would delay the busy logs.
	concurrentIdleFileClosesMax = 4
)

// Writers bounds the logs that have their active segment open for writing. It syncs and closes
// the file of an idle log, and near its limit the files that were opened first. The next append
// opens the file again (L12). Once no append waits, Writers flushes the logs that it has closed,
// so that a stop finds little to sync.
//
// An append waits for a slot only until syncs end, and a sync waits for no slot. Give each
// disk its own Writers, so that one that hangs delays no other.
type Writers struct {
	limit func() int

	mu sync.Mutex
	// The lists hold *Log, oldest first. A log in busy or idle holds an open-file slot. So
	// does a log whose file is being closed; closing counts those logs.
	busy, idle, unflushed list.List
	postponed             list.List // logs that join unflushed at the next idle check
	closing, closers      int
	refusals              int         // syncs that a full disk or a lack of descriptors has prevented
	refused               bool        // a sync was refused: closing pauses until the next append or idle check
	room                  sync.Cond   // signalled when a file closes or refusals rises
	check                 *time.Timer // nil while no check for idle logs is planned
}

// writerEntry is a log's entry in Writers. Writers.mu guards it.
type writerEntry struct {
	in *list.List // nil: the log has no entry, or a closer has taken it
	at *list.Element
}

// NewWriters returns Writers for at most limit() logs, which must be at least 1.
func NewWriters(limit func() int) *Writers {
	w := &Writers{limit: limit}
	w.room.L = &w.mu
	return w
}

// acquireSlot waits for an open-file slot and gives it to l. If syncs are refused meanwhile,
// l gets a slot beyond the limit: the waiting append may be needed to free the disk.
func (w *Writers) acquireSlot(l *Log) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = false
	for refusals := w.refusals; w.queuedLocked()+w.closing >= w.limit() && refusals == w.refusals; {
		w.startCloserLocked()
		w.room.Wait()
	}
	w.queueLocked(&w.busy, l)
	w.startCloserLocked()
	w.room.Signal() // the limit may have risen
}

// releaseSlot frees the open-file slot of a closed log.
func (w *Writers) releaseSlot(l *Log) {
	w.mu.Lock()
	defer w.mu.Unlock()
	l.writerEntry.remove()
	w.room.Signal()
}

// flushLater queues a log to be flushed after the next idle check, unless it is open for appends.
func (w *Writers) flushLater(l *Log) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if l.writerEntry.in == nil && l.checkUsable() == nil {
		w.queueLocked(&w.postponed, l)
	}
}

func (p *writerEntry) remove() {
	if p.in != nil {
		p.in.Remove(p.at)
		*p = writerEntry{}
	}
}

func (w *Writers) queuedLocked() int { return w.busy.Len() + w.idle.Len() }

func (w *Writers) queueLocked(in *list.List, l *Log) {
	l.writerEntry.remove()
	l.writerEntry = writerEntry{in, in.PushBack(l)}
	if w.check == nil {
		w.check = time.AfterFunc(disk.IdleAfter, w.queueIdleLogs)
	}
}

// queueIdleLogs queues for closing the logs that had no append since its last call.
func (w *Writers) queueIdleLogs() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = false
	for e := w.busy.Front(); e != nil; {
		l := e.Value.(*Log)
		if e = e.Next(); !l.written.Swap(false) {
			w.queueLocked(&w.idle, l)
		}
	}
	for w.postponed.Len() > 0 {
		w.queueLocked(&w.unflushed, w.postponed.Front().Value.(*Log))
	}
	if w.queuedLocked()+w.unflushed.Len() == 0 {
		w.check = nil
		return
	}
	w.check.Reset(disk.IdleAfter)
	w.startCloserLocked()
}

// closersWantedLocked returns how many goroutines should close files. It keeps 1/16 of the slots free.
func (w *Writers) closersWantedLocked() int {
	if w.refused {
		return 0
	}
	if limit, queued := w.limit(), w.queuedLocked(); queued > 0 && queued >= limit-limit/16 {
		return concurrentFileClosesMax
	}
	if w.idle.Len()+w.unflushed.Len() > 0 {
		return concurrentIdleFileClosesMax
	}
	return 0
}

func (w *Writers) startCloserLocked() {
	if w.closers < w.closersWantedLocked() {
		w.closers++
		go w.runCloser()
	}
}

func (w *Writers) runCloser() {
	w.mu.Lock()
	defer w.mu.Unlock()
	defer func() { w.closers-- }()
	for w.closers <= w.closersWantedLocked() {
		from := &w.unflushed
		if w.idle.Len() > 0 {
			from = &w.idle
		} else if w.closersWantedLocked() == concurrentFileClosesMax {
			from = &w.busy
		}
		first := from.Front()
		if first == nil { // the limit has just risen
			continue
		}
		l := first.Value.(*Log)
		l.writerEntry.remove()
		w.startCloserLocked()
		if from == &w.unflushed {
			w.mu.Unlock()
			if l.Flush(context.Background()) != nil {
				w.flushLater(l)
			}
			l.config.OnSync()
			w.mu.Lock()
		} else if !w.closeLocked(l) {
			return // the next append or check tries again
		}
	}
}

// closeLocked closes a log's file and frees its slot, or returns false. It unlocks w.mu meanwhile.
func (w *Writers) closeLocked(l *Log) bool {
	w.closing++
	w.mu.Unlock()
	closed := l.syncAndCloseActiveFile()
	w.mu.Lock()
	w.closing--
	switch {
	case l.closed.Load():
	case !closed:
		w.queueLocked(&w.busy, l)
		w.refusals, w.refused = w.refusals+1, true
		w.room.Broadcast()
		return false
	case l.writerEntry.in == nil: // no append has queued the log again
		w.queueLocked(&w.unflushed, l)
	}
	w.room.Signal()
	return true
}

// ensureOpenFileSlot acquires an open-file slot from Writers, if the log has none. The caller
// holds l.writing.
func (l *Log) ensureOpenFileSlot() {
	if !l.written.Load() {
		l.written.Store(true)
	}
	if !l.hasWriterSlot && l.config.Writers != nil {
		l.config.Writers.acquireSlot(l)
		l.hasWriterSlot = true
	}
}

// syncAndCloseActiveFile syncs the log and closes the active segment's file. It returns false if the
// sync was refused and can be repeated. A sync that fails takes the log offline, as any does.
func (l *Log) syncAndCloseActiveFile() bool {
	// Appends go on during the first sync. The second has work only if there were any.
	err := l.syncFiles()
	l.writing.Lock()
	defer l.writing.Unlock()
	if err == nil {
		err = l.syncFiles()
	}
	if err != nil && l.checkUsable() == nil {
		return false
	}
	l.active().CloseFile()
	l.hasWriterSlot = false
	if err != nil {
		l.config.OnSync()
	}
	return true
}
