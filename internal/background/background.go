package background

import "sync/atomic"

var enabled atomic.Bool

// Enable lets background work run at a low thread priority in this process. The server command calls it. Tests do not,
// because other tests would starve the low-priority threads.
func Enable() { enabled.Store(true) }

// RunAtLowPriority runs f on a low-priority thread and waits for it.
func RunAtLowPriority(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		Enter()
		f()
	}()
	<-done
}
