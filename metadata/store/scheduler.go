package store

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"strandline/internal/background"
)

// compactionScheduler runs the engine's table merges on low-priority threads, within the
// engine's concurrency limit. It mirrors Pebble's default scheduler, which has no
// hook to lower a merge's priority.
type compactionScheduler struct {
	db       pebble.DBForCompaction
	mu       sync.Mutex
	running  int // compactions in progress
	granting bool
	idle     sync.Cond // signalled when granting becomes false
	closed   bool
}

var _ pebble.CompactionScheduler = (*compactionScheduler)(nil)

// Register implements pebble.CompactionScheduler.
func (s *compactionScheduler) Register(_ int, db pebble.DBForCompaction) {
	s.db = db
	s.idle.L = &s.mu
}

// Unregister implements pebble.CompactionScheduler.
func (s *compactionScheduler) Unregister() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for s.granting {
		s.idle.Wait()
	}
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *compactionScheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.running >= s.db.GetAllowedWithoutPermission() {
		return false, nil
	}
	s.running++
	return true, compactionGrant{s}
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. The
// engine tries again itself after each flush and each merge.
func (s *compactionScheduler) UpdateGetAllowedWithoutPermission() {}

// startWaitingCompactions starts waiting compactions after one has ended.
func (s *compactionScheduler) startWaitingCompactions() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.running--
	for s.granting {
		s.idle.Wait()
	}
	s.granting = true
	for !s.closed && s.running < s.db.GetAllowedWithoutPermission() {
		s.mu.Unlock() // the engine takes its own locks
		waiting, _ := s.db.GetWaitingCompaction()
		began := waiting && s.db.Schedule(compactionGrant{s})
		s.mu.Lock()
		if !began {
			break
		}
		// Count the compaction only after it has started. Counting it earlier could make TrySchedule refuse a request,
		// which is retried only when a compaction ends.
		s.running++
	}
	s.granting = false
	s.idle.Broadcast()
}

// compactionGrant is the handle that Pebble holds while one compaction runs.
type compactionGrant struct{ s *compactionScheduler }

func (compactionGrant) Started() {}

// MeasureCPU lowers the caller's priority. Each goroutine of a compaction calls it at its start, and often later.
func (compactionGrant) MeasureCPU(pebble.CompactionGoroutineKind) {
	background.Enter()
	background.Yield()
}

func (compactionGrant) CumulativeStats(pebble.CompactionGrantHandleStats) {}

func (g compactionGrant) Done() { g.s.startWaitingCompactions() }
