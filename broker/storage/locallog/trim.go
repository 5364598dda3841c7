package locallog

import (
	"errors"
	"os"
	"slices"
	"time"

	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
)

// delayedDeletion is a file that is scheduled for deletion.
type delayedDeletion struct {
	name string
	due  time.Time
}

// LimitToSegments lowers o until at most n segments lie entirely below it.
func (l *Log) LimitToSegments(o cluster.Offset, n int) cluster.Offset {
	segs := l.segments.Load().list
	return min(o, segs[min(n, len(segs)-1)].Base())
}

// DeleteSealedBelow removes the sealed segments that lie entirely below o. Readers stop seeing them at once, and their
// files are deleted after FileDeleteDelay. It syncs the folder for each segment. Appends and rolls may go on meanwhile.
func (l *Log) DeleteSealedBelow(o cluster.Offset) (removed int, bytes int64, err error) {
	if err := l.checkUsable(); err != nil {
		return 0, 0, err
	}
	segs := l.segments.Load()
	removed = segs.indexOf(o)
	if removed == 0 {
		return 0, 0, nil
	}
	gone, first := segs.list[:removed], segs.list[removed].Base()
	for _, s := range gone {
		bytes += s.Bytes()
	}
	if !l.config.RemoteBelow {
		l.SetStartOffset(first)
	}
	l.mu.Lock()
	l.publishSegments(slices.Clone(l.segments.Load().list[removed:])) // a roll may have added a segment
	l.mu.Unlock()
	if err := l.removeSegmentsOldestFirst(gone); err != nil {
		return removed, bytes, l.fail("trim", err)
	}
	l.mu.Lock()
	l.forgetUnsyncedLocked((*segment.Segment).Removed)
	l.mu.Unlock()
	// These deletions need no sync, because Open repeats them.
	if err := l.dropSnapshots(func(at cluster.Offset) bool { return at < first }); err != nil {
		return removed, bytes, l.fail("trim: remove producer snapshots", err)
	}
	return removed, bytes, nil
}

// removeSegmentsOldestFirst durably removes the files of the log's former first segments.
func (l *Log) removeSegmentsOldestFirst(segs []*segment.Segment) error {
	defer func() { // after an error, Close would not find the remaining ones
		for _, s := range segs {
			s.Close()
		}
	}()
	// A power loss must not leave the log without any segment (L13).
	if err := l.syncFolder(); err != nil {
		return err
	}
	first := l.segments.Load().first().Base()
	if err := l.unlist(func(f segmentFile, _ cluster.Offset) bool { return f.base < first }); err != nil {
		return err
	}
	due := l.now().Add(l.settings.Load().FileDeleteDelay)
	for _, s := range segs {
		if err := l.removeFiles(s, due); err != nil {
			return err
		}
		// Make each removal durable before the next. Otherwise a power loss could restore only the older segment,
		// and recovery would mistake the gap for a torn write and truncate the log there.
		if err := l.config.FS.SyncDir(l.config.Dir); err != nil {
			return err
		}
	}
	return nil
}

// removeFiles renames a segment's files to .deleted and schedules their deletion.
func (l *Log) removeFiles(s *segment.Segment, due time.Time) error {
	names, err := s.Remove(func() { l.runTestHook(StepLocalTrim) })
	l.mu.Lock()
	for _, name := range names {
		l.mu.deferred = append(l.mu.deferred, delayedDeletion{name, due})
	}
	l.mu.Unlock()
	if err != nil {
		return l.fail("remove segment", err)
	}
	return nil
}

// DeleteExpiredFiles removes the files whose delay has passed, and tells when the next
// is due (zero: none). A file that cannot be removed is left to the next Open.
func (l *Log) DeleteExpiredFiles(now time.Time) (next time.Time, err error) {
	l.mu.Lock()
	var due []delayedDeletion
	l.mu.deferred = slices.DeleteFunc(l.mu.deferred, func(r delayedDeletion) bool {
		if r.due.After(now) {
			if next.IsZero() || r.due.Before(next) {
				next = r.due
			}
			return false
		}
		due = append(due, r)
		return true
	})
	l.mu.Unlock()
	var errs []error
	for _, r := range due {
		if err := l.config.FS.Remove(r.name); err != nil && !errors.Is(err, os.ErrNotExist) {
			errs = append(errs, err)
		}
	}
	return next, errors.Join(errs...)
}
