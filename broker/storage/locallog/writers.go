package locallog

import (
	"container/list"
	"context"
	"sync"
	"time"

	"strandline/internal/disk"
)

const (
	// concurrentFileClosesMax is how many logs are synced and closed concurrently when the open-file limit is near.
	// Concurrency helps because file systems batch simultaneous syncs.
	concurrentFileClosesMax = 32
	// concurrentIdleFileClosesMax bounds the idle logs that are synced and closed concurrently. No
	// append waits for them, and more would delay the busy logs.
	concurrentIdleFileClosesMax = 4
)

// Writers limits how many logs have their active segment open for writing. It syncs and closes the files of idle logs
// and, near the limit, the files that have been open longest. The next append reopens the file (L12). While no append
// is waiting, Writers also flushes the logs whose files it closed, so that shutdown has little left to sync.
//
// Waiting for an open-file slot cannot deadlock: appends wait only for syncs, and syncs need no slot. Give each disk
// its own Writers, so that a hung disk does not delay the other disks.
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

// acquireSlot waits until l may open its file for writing. If a lack of space or descriptors prevents other logs from
// being synced and closed, l may exceed the limit, because its append may be needed to free disk space.
func (w *Writers) acquireSlot(l *Log) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = false
	for refusals := w.refusals; w.openLogCountLocked()+w.closing >= w.limit() && refusals == w.refusals; {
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

func (w *writerEntry) remove() {
	if w.in != nil {
		w.in.Remove(w.at)
		*w = writerEntry{}
	}
}

func (w *Writers) openLogCountLocked() int { return w.busy.Len() + w.idle.Len() }

func (w *Writers) queueLocked(in *list.List, l *Log) {
	l.writerEntry.remove()
	l.writerEntry = writerEntry{in, in.PushBack(l)}
	if w.check == nil {
		w.check = time.AfterFunc(disk.IdleFileCheckInterval, w.queueIdleLogs)
	}
}

// queueIdleLogs queues for closing the logs that had no append since its last call.
func (w *Writers) queueIdleLogs() {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.refused = false
	for e := w.busy.Front(); e != nil; {
		l := e.Value.(*Log)
		e = e.Next()
		if !l.written.Swap(false) {
			w.queueLocked(&w.idle, l)
		}
	}
	for w.postponed.Len() > 0 {
		w.queueLocked(&w.unflushed, w.postponed.Front().Value.(*Log))
	}
	if w.openLogCountLocked()+w.unflushed.Len() == 0 {
		w.check = nil
		return
	}
	w.check.Reset(disk.IdleFileCheckInterval)
	w.startCloserLocked()
}

// closersWantedLocked returns how many goroutines should close files. It keeps 1/16 of the slots free.
func (w *Writers) closersWantedLocked() int {
	if w.refused {
		return 0
	}
	if limit, queued := w.limit(), w.openLogCountLocked(); queued > 0 && queued >= limit-limit/16 {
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
		} else if !w.closeLocked(l, from == &w.idle) {
			return // the next append or check tries again
		}
	}
}

// closeLocked closes a log's file and frees its slot. It returns false if the sync was refused. It unlocks w.mu
// meanwhile.
func (w *Writers) closeLocked(l *Log, onlyIfIdle bool) bool {
	w.closing++
	w.mu.Unlock()
	outcome := l.syncAndCloseActiveFile(onlyIfIdle)
	w.mu.Lock()
	w.closing--
	switch {
	case l.closed.Load():
	case outcome == fileInUse:
		w.queueLocked(&w.busy, l)
	case outcome == syncRefused:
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

// closeOutcome is the result of an attempt to close a log's active file.
type closeOutcome int

const (
	fileClosed  closeOutcome = iota
	fileInUse                // the log is no longer idle
	syncRefused              // for lack of space or descriptors; it can be retried
)

// syncAndCloseActiveFile syncs the log and closes the active segment's file. With onlyIfIdle, no append waits for a
// sync: the file stays open instead. A sync error that cannot be retried takes the log offline.
func (l *Log) syncAndCloseActiveFile(onlyIfIdle bool) closeOutcome {
	// An append that has outlasted an idle check must end before the sync, because written no longer shows it.
	l.writing.Lock()
	inUse := onlyIfIdle && l.written.Load()
	l.writing.Unlock()
	if inUse {
		return fileInUse
	}
	err := l.syncFiles()
	l.writing.Lock()
	defer l.writing.Unlock()
	switch {
	case err != nil:
	case !onlyIfIdle:
		err = l.syncFiles() // covers the appends that came during the first sync
	case l.written.Load():
		return fileInUse
	}
	if err != nil && l.checkUsable() == nil {
		return syncRefused
	}
	l.active().CloseFile()
	l.hasWriterSlot = false
	if err != nil {
		l.config.OnSync()
	}
	return fileClosed
}
