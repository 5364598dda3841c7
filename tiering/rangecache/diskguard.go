package rangecache

import (
	"errors"
	"log/slog"
	"sync/atomic"
	"time"

	"strandline/internal/ratelimit"
)

const (
	// diskTimeout is how long the cache waits for its disk. After that, the store is the faster source.
	diskTimeout = 3 * time.Second
	// lateDiskWarnInterval limits the warnings about a disk that is late again and again.
	lateDiskWarnInterval = time.Minute
)

var (
	// errDiskLate means that work on the disk has begun, and is still running.
	errDiskLate = errors.New("the disk has not answered in time")
	// errDiskHangs means that work on the disk has not begun.
	errDiskHangs = errors.New("the disk is still busy with earlier calls")
)

// diskGuard keeps a hanging disk from blocking the cache (C13).
type diskGuard struct {
	logger   *slog.Logger // nil: late work is not logged
	warnings ratelimit.Log
	late     atomic.Int32 // work that has outlasted diskTimeout and still runs
}

func (g *diskGuard) hangs() bool { return g.late.Load() > 0 }

// run returns the result of work, or errDiskLate, or errDiskHangs while earlier work is late. If late work
// succeeds in the end, undo is called, unless it is nil. work must use no memory that the caller frees.
func (g *diskGuard) run(work func() error, undo func()) error {
	if g.hangs() {
		return errDiskHangs
	}
	result := make(chan error)
	gaveUp := make(chan struct{})
	go func() {
		err := work()
		select {
		case result <- err:
		case <-gaveUp:
			g.late.Add(-1)
			if err == nil && undo != nil {
				undo()
			}
		}
	}()
	select {
	case err := <-result:
		return err
	case <-time.After(diskTimeout):
	}
	g.late.Add(1)
	close(gaveUp)
	if g.logger != nil && g.warnings.Allow("late", lateDiskWarnInterval) {
		g.logger.Warn("the disk of remote.cache.dir does not answer; remote reads use only memory until it does",
			"timeout", diskTimeout, "remedy", "check the volume and the kernel's log")
	}
	return errDiskLate
}
