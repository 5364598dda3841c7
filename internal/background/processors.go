package background

import (
	"os"
	"runtime"
	"sync"
)

// spareProcessors is added to GOMAXPROCS while logs are compacted: one for the compaction pass, and one for the key
// index.
//
// When all of Go's processors are busy, the runtime may not poll the network for ten milliseconds. Spare processors
// leave a thread free to poll, and the kernel runs that thread as soon as it wakes.
const spareProcessors = 2

// scheduler adjusts GOMAXPROCS for the whole process.
var scheduler maxProcsAdjuster

// SetCompacting is called with true when a component starts compacting, and with false when it stops.
func SetCompacting(compacting bool) { scheduler.setCompacting(compacting) }

// maxProcsAdjuster raises GOMAXPROCS while any server in this process compacts logs.
type maxProcsAdjuster struct {
	mu struct {
		sync.Mutex
		servers int
		raised  bool
	}
}

// setCompacting records that a server has started or stopped compacting.
func (p *maxProcsAdjuster) setCompacting(compacting bool) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if compacting {
		p.mu.servers++
	} else {
		p.mu.servers--
	}
	switch {
	case p.mu.servers > 0 && !p.mu.raised && p.mayRaise():
		p.mu.raised = true
		runtime.GOMAXPROCS(runtime.NumCPU() + spareProcessors)
	case p.mu.servers == 0 && p.mu.raised:
		p.mu.raised = false
		runtime.SetDefaultGOMAXPROCS() // a cgroup's limit may have changed meanwhile
	}
}

// mayRaise reports whether GOMAXPROCS may be raised, which requires that only the CPU count limits it. An operator's
// setting must be kept, and exceeding a cgroup's CPU limit would get the whole process throttled.
func (p *maxProcsAdjuster) mayRaise() bool {
	return os.Getenv("GOMAXPROCS") == "" && runtime.GOMAXPROCS(0) == runtime.NumCPU()
}
