package simulation

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

// watchdog watches a bubble's clock from outside. That clock stands still while a
// goroutine spins or waits for a mutex, which synctest does not report.
type watchdog struct{ fakeTime atomic.Int64 }

func startWatchdog(ctx context.Context, bark func(reason string)) *watchdog {
	w := &watchdog{}
	go func() {
		for last, still := int64(0), 0; still < standstillMax; still++ {
			time.Sleep(time.Second)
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
		startWatchdog(t.Context(), bark)
		require.Contains(t, <-barks, "stands still")
		go startWatchdog(t.Context(), bark).feed(t.Context())
		require.Contains(t, <-barks, "does not end")
	})
}
