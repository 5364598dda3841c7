package background

import "sync/atomic"

var enabled atomic.Bool

// Enable turns the low priority on for this process. The server's command calls it. A
// test that embeds these packages does not, since other tests would starve its threads.
func Enable() { enabled.Store(true) }

// Do runs f on a low-priority thread and waits for it.
func Do(f func()) {
	done := make(chan struct{})
	go func() {
		defer close(done)
		Enter()
		f()
	}()
	<-done
}
