package background

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/sys/unix"
)

// TestOnlyItsOwnThreadIsNicer: background work lowers the priority of no other
// thread.
func TestOnlyItsOwnThreadIsNicer(t *testing.T) {
	Enable()
	type thread struct {
		nice  int32
		slice time.Duration // 0: the system does not tell
	}
	now := func() thread {
		attr, err := unix.SchedGetAttr(0, 0)
		require.NoError(t, err)
		return thread{attr.Nice, time.Duration(attr.Runtime)}
	}
	before := now()
	nicer := thread{min(before.nice+niceIncrement, niceMax), timeSlice}
	if before.slice == 0 {
		nicer.slice = 0
	}
	for range 3 {
		within := make(chan thread)
		go func() {
			Enter()
			within <- now()
		}()
		require.Equal(t, nicer, <-within)
	}
	done := make(chan thread)
	for range 50 { // on whatever threads there are
		go func() { done <- now() }()
	}
	for range 50 {
		require.Equal(t, before, <-done)
	}
}

// TestYieldsDoNotStarveTheWork does a second of work in steps of 100 microseconds.
func TestYieldsDoNotStarveTheWork(t *testing.T) {
	const steps = 10_000
	run := func(cost time.Duration) (clock time.Duration, given int) {
		var y yieldThrottle
		for range steps {
			clock += time.Second / steps
			y.yield(func() time.Duration { return clock }, func() { clock, given = clock+cost, given+1 })
		}
		return clock, given
	}
	_, given := run(time.Millisecond)
	require.Equal(t, steps, given, "short requests always go first")
	took, given := run(slowYieldThreshold)
	require.Less(t, took, 1100*time.Millisecond)
	require.Greater(t, given, 1, "yields resume after a pause")
}
