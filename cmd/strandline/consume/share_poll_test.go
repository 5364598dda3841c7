package consume

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestOnlyAnIdleWorkerPausesBetweenPolls(t *testing.T) {
	const ms = time.Millisecond
	for idle, want := range map[time.Duration]struct{ pause, poll time.Duration }{
		0:           {0, time.Second},
		600 * ms:    {0, 400 * ms},
		999 * ms:    {0, 30 * ms},
		time.Second: {100 * ms, 30 * ms},
		time.Hour:   {100 * ms, 30 * ms},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			pollPaced(t.Context(), idle, func(ctx context.Context) kgo.Fetches {
				require.Equal(t, want.pause, time.Since(began), "idle for %s", idle)
				<-ctx.Done()
				return nil
			})
			require.Equal(t, want.pause+want.poll, time.Since(began), "idle for %s", idle)
		})
	}
}

func TestASignalEndsAWorkersPause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		pollPaced(ctx, time.Hour, func(ctx context.Context) kgo.Fetches {
			<-ctx.Done()
			return nil
		})
		require.Equal(t, time.Millisecond, time.Since(began))
	})
}
