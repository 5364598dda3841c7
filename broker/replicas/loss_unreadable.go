package replicas

import (
	"fmt"
	"maps"
	"sync"
	"syscall"
	"time"
)

// A log directory fails once unreadableFilesMax of its segments have begun to give EIO within unreadableWindow. Its
// disk then has more than a bad sector, and healing would copy records onto it.
const (
	unreadableFilesMax = 8
	unreadableWindow   = time.Hour
)

// unreadableFiles holds the times at which segments of one log directory began to give EIO.
type unreadableFiles struct {
	mu    sync.Mutex
	since map[string]time.Time
}

// add returns the number of such files within unreadableWindow, this one included.
func (u *unreadableFiles) add(file string, now time.Time) int {
	u.mu.Lock()
	defer u.mu.Unlock()
	if u.since == nil {
		u.since = map[string]time.Time{}
	}
	u.since[file] = now
	maps.DeleteFunc(u.since, func(_ string, at time.Time) bool { return now.Sub(at) > unreadableWindow })
	return len(u.since)
}

// onUnreadable counts a segment that gives EIO. It does not block.
func (m *Manager) onUnreadable(f folder, file string) {
	if n := f.dir.unreadable.add(file, m.cfg.Now()); n >= unreadableFilesMax {
		err := fmt.Errorf("%d segments have unreadable blocks, the latest is %s: %w", n, file, syscall.EIO)
		m.inbox.addFailure(f.TopicPartition(), err)
	}
}
