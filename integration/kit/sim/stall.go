package sim

import (
	"path"
	"runtime"
	"strings"
	"time"

	"strandline/integration/kit/chaos"
	"strandline/integration/kit/gomodule"
	"strandline/internal/disk/disktest"
)

// stall is a HangDisk or SlowDisk of the files under dir.
type stall struct {
	chaos.Fault
	dir  string
	over chan struct{}
}

// setStall ends the machine's stall and begins the next one, which may be nil.
func (m *machine) setStall(next *stall) {
	if old := m.stall.Swap(next); old != nil {
		close(old.over)
	}
}

// awaitDisk delays a call for as long as a stall asks. The call takes effect afterwards,
// so a machine that loses power meanwhile loses it.
func (p *process) awaitDisk(op disktest.Op) {
	s := p.machine.stall.Load()
	if s == nil || !s.covers(op) {
		return
	}
	var served <-chan time.Time
	if s.Kind == chaos.SlowDisk {
		served = time.After(s.Amount)
	}
	select {
	case <-served:
	case <-s.over:
	case <-p.dead:
	}
}

// covers spares most calls of Pebble, whose mutexes would stop the clock. Pebble holds
// none while it appends to a WAL, and the commits to the Raft log take turns outside it.
func (s *stall) covers(op disktest.Op) bool {
	syncs := op.Kind == disktest.OpSyncData || op.Kind == disktest.OpSyncDir
	if !strings.HasPrefix(op.Name, s.dir) || (s.SyncsOnly && !syncs) {
		return false
	}
	if s.Disk == chaos.TopicFiles {
		return strings.Contains(op.Name, "/"+s.Topic+"-")
	}
	if isRaftWAL, _ := path.Match(metadataDir+"/raft/*.log", op.Name); isRaftWAL {
		return syncs || op.Kind == disktest.OpWriteAt
	}
	return !calledFrom(gomodule.Prefix + "metadata/store.")
}

// calledFrom reports whether one of the nearest callers has a name with the prefix.
func calledFrom(prefix string) bool {
	var callers [16]uintptr
	frames := runtime.CallersFrames(callers[:runtime.Callers(2, callers[:])])
	for {
		frame, more := frames.Next()
		if found := strings.HasPrefix(frame.Function, prefix); found || !more {
			return found
		}
	}
}
