package wire

import (
	"path/filepath"
	"strings"

	"strandline/internal/disk"
)

// ColdReadsPerDir is the maximum number of concurrent reads per directory that miss the page cache.
const ColdReadsPerDir = 8

// DiskReadLimiter bounds, per directory, the reads that may block on a disk: each of them
// holds a thread while it does. Further reads wait for a slot.
type DiskReadLimiter struct {
	dirs  []string
	slots []chan struct{} // a semaphore per directory, and one for files outside all of them
	full  func()
}

// NewDiskReadLimiter returns a limiter with one set of slots per directory. onWait, if not nil, is called whenever a
// read has to wait.
func NewDiskReadLimiter(dirs []string, onWait func()) *DiskReadLimiter {
	if onWait == nil {
		onWait = func() {}
	}
	g := &DiskReadLimiter{slots: make([]chan struct{}, len(dirs)+1), full: onWait}
	for _, d := range dirs {
		g.dirs = append(g.dirs, filepath.ToSlash(filepath.Clean(d))+"/")
	}
	for i := range g.slots {
		g.slots[i] = make(chan struct{}, ColdReadsPerDir)
	}
	return g
}

// acquire takes a slot and returns the function that releases it.
func (l *DiskReadLimiter) acquire(r disk.Region) (release func()) {
	slot := l.slots[l.dirIndex(r.Handle.File().Name())]
	select {
	case slot <- struct{}{}:
	default:
		l.full()
		slot <- struct{}{}
	}
	return func() { <-slot }
}

func (l *DiskReadLimiter) dirIndex(name string) int {
	name = filepath.ToSlash(filepath.Clean(name))
	for i, d := range l.dirs {
		if strings.HasPrefix(name, d) {
			return i
		}
	}
	return len(l.dirs)
}
