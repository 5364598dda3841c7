package disk

import (
	"slices"
	"sync"
	"time"
)

const (
	// readAheadTime is how much of a reader's own reading is loaded ahead of it. So all readers together
	// keep no more in the page cache than they read in this time, however many files they read.
	readAheadTime = 500 * time.Millisecond
	// The kernel's own read-ahead serves a reader whose window is below readAheadBytesMin.
	readAheadBytesMin = 256 << 10
	readAheadBytesMax = 8 << 20
	// preloadStepBytes bounds one call to the disk, so that a slow disk does not look hung.
	preloadStepBytes = 1 << 20
	// sequentialGapBytesMax is how far past the end of a read the same reader's next read may start.
	sequentialGapBytesMax = 2 << 20
	readersPerFileMax     = 8
)

// ReadAhead loads one file into the page cache for its sequential readers. The zero value is ready to use.
//
// It serves readers that look at the end of a range before they send the range. The kernel would take that for
// random access, and use small reads and small pages.
type ReadAhead struct {
	mu      sync.Mutex
	readers []*sequentialReader // only those that have missed the page cache; least recent first
}

// sequentialReader is a series of reads, each of which starts near the end of the one before.
type sequentialReader struct {
	first    int64     // where the first read started
	from, to int64     // the last read
	movedAt  time.Time // when from last changed
	window   int64     // how far past to the file should be loaded
	loaded   int64     // the file has been loaded up to here
	loading  bool      // a load of the window is queued or running
}

// advance records a read, and fits the window to the reader's pace. The window never exceeds what the
// reader has read so far, so a reader that stops early wastes little.
func (r *sequentialReader) advance(from, to int64, now time.Time) {
	if from > r.from {
		elapsed := max(now.Sub(r.movedAt), time.Microsecond)
		paced := (from - r.from) * int64(readAheadTime) / int64(elapsed)
		r.window = min(paced, from-r.first, readAheadBytesMax)
		r.movedAt = now
	}
	r.from = from
	r.to = to
	r.loaded = max(r.loaded, from)
}

// windowRunsLow waits for half of the window to be used, so that one goroutine serves several reads.
func (r *sequentialReader) windowRunsLow() bool {
	return r.window >= readAheadBytesMin && r.loaded-r.to < r.window/2
}

// Load returns when the bytes [from, to) of h's file have been loaded. If they continue an earlier read, it
// also loads the following bytes in the background. It leaves a very large range to the kernel, so that
// the caller can send one part while the disk reads the next.
//
// cached is true if it has seen all those bytes in the page cache, so that the caller need not ask again. waited is
// true if it had to load some of them.
func (a *ReadAhead) Load(h *Handle, from, to int64) (cached, waited bool) {
	if to <= from || to-from > readAheadBytesMax {
		return false, false
	}
	r := a.continueReader(from, to)
	if r == nil {
		if InPageCache(h.file, from, to-from) {
			return true, false
		}
		r = a.addReader(from, to)
	}
	waited = a.loadUpTo(h.file, r, to)
	a.startFillingWindow(h, r)
	return false, waited
}

// continueReader advances the reader that is closest behind a read, or returns nil if none is near.
func (a *ReadAhead) continueReader(from, to int64) *sequentialReader {
	a.mu.Lock()
	defer a.mu.Unlock()
	closest := -1
	for i, r := range a.readers {
		near := r.from <= from && from <= r.to+sequentialGapBytesMax
		if near && (closest < 0 || r.from >= a.readers[closest].from) {
			closest = i
		}
	}
	if closest < 0 {
		return nil
	}
	r := a.readers[closest]
	a.readers = append(slices.Delete(a.readers, closest, closest+1), r)
	r.advance(from, to, time.Now())
	return r
}

func (a *ReadAhead) addReader(from, to int64) *sequentialReader {
	a.mu.Lock()
	defer a.mu.Unlock()
	if len(a.readers) == readersPerFileMax {
		a.readers = slices.Delete(a.readers, 0, 1)
	}
	r := &sequentialReader{first: from, from: from, to: to, loaded: from, movedAt: time.Now()}
	a.readers = append(a.readers, r)
	return r
}

// loadUpTo may run twice at once, if a reader catches up with its background load. Both then wait for the same pages.
func (a *ReadAhead) loadUpTo(f File, r *sequentialReader, end int64) (waited bool) {
	a.mu.Lock()
	defer a.mu.Unlock()
	waited = r.loaded < end
	for r.loaded < end {
		from := r.loaded
		n := min(end-from, preloadStepBytes)
		a.mu.Unlock()
		f.Preload(from, n)
		a.mu.Lock()
		r.loaded = max(r.loaded, from+n)
	}
	return waited
}

func (a *ReadAhead) startFillingWindow(h *Handle, r *sequentialReader) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if r.loading || !r.windowRunsLow() {
		return
	}
	end := r.to + r.window
	r.loading = LoadInBackground(func() {
		if h.Acquire() {
			a.loadUpTo(h.file, r, end)
			h.Release()
		}
		a.mu.Lock()
		defer a.mu.Unlock()
		r.loading = false
	})
}
