package simulation

import (
	"context"
	"runtime/metrics"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// watchdog watches a bubble's clock from outside. That clock stands still while a
// goroutine spins or waits for a mutex, which synctest does not report.
type watchdog struct{ fakeTime atomic.Int64 }

// startWatchdog calls bark if the clock stands still for standstillMax. Each second, used says how much of that second
// counts.
func startWatchdog(ctx context.Context, used func() time.Duration, bark func(reason string)) *watchdog {
	w := &watchdog{}
	go func() {
		var last int64
		for still := time.Duration(0); still < standstillMax; {
			time.Sleep(time.Second)
			still += used()
			switch now := w.fakeTime.Load(); {
			case ctx.Err() != nil:
				return
			case time.Duration(now) > fakeTimeMax:
				bark("the simulation does not end")
				return
			case now != last:
				last, still = now, 0
			}
		}
		bark("the fake clock stands still: a goroutine spins, or holds a sync.Mutex while it waits (see disk.Mutex)")
	}()
	return w
}

// unstarvedTime returns a function for startWatchdog. The simulation may get very little of a busy machine, so while
// it has work to do, only its CPU time counts. A deadlock uses none, so a second without work counts whole.
func unstarvedTime() func() time.Duration {
	var before time.Duration
	return func() time.Duration {
		var usage syscall.Rusage
		_ = syscall.Getrusage(syscall.RUSAGE_SELF, &usage) // it fails only for a bad argument
		cpu := time.Duration(usage.Utime.Nano() + usage.Stime.Nano())
		used := cpu - before
		before = cpu
		busy := []metrics.Sample{
			{Name: "/sched/goroutines/running:goroutines"},
			{Name: "/sched/goroutines/runnable:goroutines"},
		}
		metrics.Read(busy)
		if busy[0].Value.Uint64()+busy[1].Value.Uint64() <= 1 { // the watchdog itself
			return time.Second
		}
		return used
	}
}

// feed runs inside the bubble.
func (w *watchdog) feed(ctx context.Context) {
	const step = 100 * time.Millisecond
	for {
		select {
		case <-ctx.Done():
			return
		case <-time.After(step):
			w.fakeTime.Add(int64(step))
		}
	}
}

func TestWatchdogReportsAHungSimulation(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		barks := make(chan string)
		bark := func(reason string) { barks <- reason }
		starved := func() time.Duration { return time.Second / 100 }
		began := time.Now()
		startWatchdog(t.Context(), starved, bark)
		require.Contains(t, <-barks, "stands still")
		require.Equal(t, 100*standstillMax, time.Since(began))
		go startWatchdog(t.Context(), starved, bark).feed(t.Context())
		require.Contains(t, <-barks, "does not end")
	})
}
