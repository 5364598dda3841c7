package background

import (
	"runtime"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

const (
	// niceIncrement is added to the nice value of background threads. Under contention they
	// get about a tenth of a processor. It is no higher because garbage collection
	// waits for them.
	niceIncrement = 10
	niceMax       = 19
	// timeSlice is the scheduler time slice of background threads, and the longest that Linux (6.12 and later) allows.
	// The kernel prefers threads with shorter slices, so a normal thread that wakes up preempts a background thread at
	// once.
	timeSlice = 100 * time.Millisecond
)

// startPriority is the process's thread priority at startup, as 20 minus the nice value.
var startPriority, startPriorityErr = unix.Getpriority(unix.PRIO_PROCESS, 0)

// Enter gives the goroutine a thread of its own with a lower priority, for the rest
// of its life: the priority cannot be raised again. A second call changes nothing, and
// costs a tenth of a microsecond.
func Enter() {
	if !enabled.Load() {
		return
	}
	prio, err := unix.Getpriority(unix.PRIO_PROCESS, 0) // the calling thread's priority
	if err != nil || startPriorityErr != nil || prio < startPriority {
		return // the priority is unknown, or this goroutine has already lowered it
	}
	runtime.LockOSThread()
	// If the system refuses, the work runs at normal priority.
	_ = unix.Setpriority(unix.PRIO_PROCESS, 0, min(20-prio+niceIncrement, niceMax))
	attr, err := unix.SchedGetAttr(0, 0)
	if err != nil || (attr.Policy != unix.SCHED_NORMAL && attr.Policy != unix.SCHED_BATCH) {
		return
	}
	attr.Runtime = uint64(timeSlice)
	_ = unix.SchedSetAttr(0, attr, 0)
}

// Yield gives the processor to waiting threads. Without it, the kernel may keep
// running this thread until the next tick, milliseconds later. It costs half a
// microsecond if no thread is waiting.
func Yield() {
	if enabled.Load() {
		yields.yield(monotonicNow, schedYield)
	}
}

const (
	// A yield that takes slowYieldThreshold or longer means that the CPUs are saturated, and further yields would starve
	// the background work. Yielding is then suspended for yieldPauseFactor times that yield's duration, at most
	// yieldPauseMax.
	slowYieldThreshold = 10 * time.Millisecond
	yieldPauseFactor   = 20
	yieldPauseMax      = 10 * time.Second
)

var yields yieldThrottle

// yieldThrottle bounds the share of time that is lost to slow yields.
type yieldThrottle struct{ pausedUntil atomic.Int64 }

func (y *yieldThrottle) yield(now func() time.Duration, giveWay func()) {
	began := now()
	if int64(began) < y.pausedUntil.Load() {
		return
	}
	giveWay()
	if lost := now() - began; lost >= slowYieldThreshold {
		y.pausedUntil.Store(int64(began + lost + min(yieldPauseFactor*lost, yieldPauseMax)))
	}
}

func schedYield() { _, _, _ = unix.RawSyscall(unix.SYS_SCHED_YIELD, 0, 0, 0) }

var processStart = time.Now()

// monotonicNow needs no system call, which matters because a pass yields every few tens of microseconds.
func monotonicNow() time.Duration { return time.Since(processStart) }
