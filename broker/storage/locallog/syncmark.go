package locallog

import (
	"errors"
	"os"
	"path"

	"strandline/internal/disk"
)

// SyncMarkName is an empty file that exists while a sync of the log's records may
// have failed (L10).
//
// Linux reports a failed write-back to one sync and then treats the pages as clean.
// A later process would read them from the page cache and sync with success,
// although the disk does not hold them. The log creates the mark before the sync:
// afterwards the disk may refuse it, or the process may have been killed while the
// sync hung. The mark needs no sync, because a reboot also empties the page cache.
const SyncMarkName = "sync-unconfirmed"

// createSyncMark creates the file SyncMarkName. The caller holds the sync lock or is opening
// the log, and must not sync records after an error.
func (l *Log) createSyncMark() error {
	if l.syncMarked {
		return nil
	}
	name := path.Join(l.config.Dir, SyncMarkName)
	f, err := l.config.FS.Create(name)
	if err == nil {
		err = f.Close()
	} else if disk.IsOutOfDescriptors(err) {
		// Create the mark as a directory, which needs no file descriptor; only its name matters. Stat first, so that
		// MkdirAll does not recreate a deleted log folder.
		if _, err = l.config.FS.Stat(l.config.Dir); err == nil {
			err = l.config.FS.MkdirAll(name)
		}
	}
	if err != nil && !errors.Is(err, os.ErrExist) {
		return err
	}
	l.syncMarked = true
	return nil
}

// removeSyncMark removes the file SyncMarkName once a sync has covered every unconfirmed
// record. A failure to remove it costs only a needless rewrite at the next open.
func (l *Log) removeSyncMark() {
	if l.syncMarked {
		l.syncMarked = false
		_ = l.config.FS.Remove(path.Join(l.config.Dir, SyncMarkName))
	}
}

// hasFlushPolicy reports whether the settings ask for syncs between rolls. Such a log keeps
// the file SyncMarkName until it closes, so that a sync costs no further system call.
func (s *Settings) hasFlushPolicy() bool { return s.FlushMessages > 0 || s.FlushInterval > 0 }
