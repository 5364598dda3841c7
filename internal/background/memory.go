package background

import (
	"runtime/debug"
	"runtime/metrics"
	"time"
)

const (
	memoryTrimInterval = 10 * time.Second
	// surplusBytesMin is the least surplus memory that is worth a garbage collection.
	surplusBytesMin = 64 << 20
)

// heapStats is the state of Go's heap, in bytes.
type heapStats struct {
	allocated uint64 // bytes allocated since the process started
	live      uint64 // bytes in use after the last garbage collection
	held      uint64 // bytes not returned to the operating system: live, garbage and free
}

func readHeap() heapStats {
	s := []metrics.Sample{
		{Name: "/gc/heap/allocs:bytes"},
		{Name: "/gc/heap/live:bytes"},
		{Name: "/memory/classes/heap/objects:bytes"},
		{Name: "/memory/classes/heap/free:bytes"},
	}
	metrics.Read(s)
	return heapStats{s[0].Value.Uint64(), s[1].Value.Uint64(), s[2].Value.Uint64() + s[3].Value.Uint64()}
}

// shouldReleaseMemory reports whether the heap holds much unused memory that the process will not need again soon.
func shouldReleaseMemory(before, now heapStats) bool {
	surplus := now.held - min(now.held, now.live)
	return surplus > max(surplusBytesMin, now.live/8) && now.allocated-before.allocated < surplus/16
}

// TrimMemory returns surplus memory to the system whenever the process is quiet, until stop is
// closed. Go alone keeps twice the live heap, which is large with many idle partitions.
func TrimMemory(stop <-chan struct{}) {
	tick := time.NewTicker(memoryTrimInterval)
	defer tick.Stop()
	for before := readHeap(); ; {
		select {
		case <-stop:
			return
		case <-tick.C:
		}
		now := readHeap()
		if shouldReleaseMemory(before, now) {
			debug.FreeOSMemory()
		}
		before = now
	}
}
