package store

import (
	"sync"

	"github.com/cockroachdb/pebble/v2"

	"strandline/internal/background"
)

// scheduler runs the engine's table merges on low-priority threads, within the
// engine's concurrency limit. It mirrors Pebble's default scheduler, which has no
// hook to lower a merge's priority.
type scheduler struct {
	db       pebble.DBForCompaction
	mu       sync.Mutex
	running  int // compactions in progress
	granting bool
	idle     sync.Cond // signalled when granting becomes false
	closed   bool
}

var _ pebble.CompactionScheduler = (*scheduler)(nil)

// Register implements pebble.CompactionScheduler.
func (s *scheduler) Register(_ int, db pebble.DBForCompaction) {
	s.db = db
	s.idle.L = &s.mu
}

// Unregister implements pebble.CompactionScheduler.
func (s *scheduler) Unregister() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closed = true
	for s.granting {
		s.idle.Wait()
	}
}

// TrySchedule implements pebble.CompactionScheduler.
func (s *scheduler) TrySchedule() (bool, pebble.CompactionGrantHandle) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.closed || s.running >= s.db.GetAllowedWithoutPermission() {
		return false, nil
	}
	s.running++
	return true, grant{s}
}

// UpdateGetAllowedWithoutPermission implements pebble.CompactionScheduler. The
// engine tries again itself after each flush and each merge.
func (s *scheduler) UpdateGetAllowedWithoutPermission() {}

// grantMore starts waiting compactions after one has ended.
func (s *scheduler) grantMore() {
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
		began := waiting && s.db.Schedule(grant{s})
		s.mu.Lock()
		if !began {
			break
		}
		// Count a merge only once it has started. A request that TrySchedule
		// refuses is retried only when a merge ends.
		s.running++
	}
	s.granting = false
	s.idle.Broadcast()
}

// grant is the handle that Pebble holds while one compaction runs.
type grant struct{ s *scheduler }

func (grant) Started() {}

// MeasureCPU lowers the caller's priority. Each goroutine of a compaction calls it at its start, and often later.
func (grant) MeasureCPU(pebble.CompactionGoroutineKind) {
	background.Enter()
	background.Yield()
}

func (grant) CumulativeStats(pebble.CompactionGrantHandleStats) {}

func (g grant) Done() { g.s.grantMore() }
