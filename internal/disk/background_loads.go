package disk

import "sync"

const (
	// backgroundLoadsMax bounds the process's loads ahead of readers, since each holds a thread.
	backgroundLoadsMax = 8
	// queuedLoadsMax bounds the loads that wait for one of those threads.
	queuedLoadsMax = 1024
)

var backgroundLoads struct {
	sync.Mutex
	running int
	queued  []func()
}

// LoadInBackground runs a function that fills the page cache, after those that came before it. It never waits. It
// returns false and drops the load if too many are queued. A disk that hangs can delay all loads, so nobody may wait
// for one, and a load must hold no file before it runs.
func LoadInBackground(load func()) bool {
	b := &backgroundLoads
	b.Lock()
	defer b.Unlock()
	switch {
	case b.running < backgroundLoadsMax:
		b.running++
		go runLoads(load)
	case len(b.queued) < queuedLoadsMax:
		b.queued = append(b.queued, load)
	default:
		return false
	}
	return true
}

func runLoads(first func()) {
	for load := first; load != nil; load = nextLoadOrStop() {
		load()
	}
}

func nextLoadOrStop() func() {
	b := &backgroundLoads
	b.Lock()
	defer b.Unlock()
	if len(b.queued) == 0 {
		b.running--
		return nil
	}
	load := b.queued[0]
	b.queued[0] = nil
	b.queued = b.queued[1:]
	return load
}
