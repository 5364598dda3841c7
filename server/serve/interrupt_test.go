package serve

import (
	"context"
	"io"
	"runtime"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/chans"
)

func TestOnlyAnInterruptedStepIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithCancel(t.Context())
		takes := func(d time.Duration) func() error {
			return func() error {
				select {
				case <-time.After(d):
				case <-t.Context().Done():
				}
				return io.EOF
			}
		}
		require.ErrorIs(t, runInterruptibly(ctx, takes(time.Hour)), io.EOF)
		cancel()
		require.ErrorIs(t, runInterruptibly(ctx, takes(abandonAfter-1)), io.EOF)
		require.ErrorIs(t, runInterruptibly(ctx, takes(time.Hour)), errAbandoned)
		storeFails := func() error {
			runtime.Goexit()
			return nil
		}
		require.ErrorIs(t, runInterruptibly(ctx, storeFails), errAbandoned)
	})
}

func TestASlowStopEndsInOrderAndAHungOneIsAbandoned(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		takes := func(d time.Duration) func() error {
			return func() error {
				chans.Sleep(t.Context(), d)
				return io.EOF
			}
		}
		require.ErrorIs(t, runStop(takes(stopMax-1)), io.EOF)
		began := time.Now()
		require.ErrorIs(t, runStop(takes(time.Hour)), errAbandoned)
		require.Equal(t, stopMax, time.Since(began))
	})
}
