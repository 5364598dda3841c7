package ready

import (
	"context"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestWhenABrokerServesAndIsReady(t *testing.T) {
	const never = time.Minute
	for name, c := range map[string]struct {
		clustered                        bool
		unopened                         []string
		servable, loads, serves, readyAt time.Duration
	}{
		"alone": {
			servable: 3 * time.Second, loads: time.Second, serves: 3 * time.Second, readyAt: 4 * time.Second,
		},
		"a log does not open":    {unopened: []string{"t-0"}, readyAt: never},
		"its peers keep it back": {clustered: true, servable: never, readyAt: peersTimeout},
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				ctx, cancel := context.WithTimeout(t.Context(), never)
				defer cancel()
				began := time.Now()
				var (
					served []time.Duration
					shown  []string
					log    strings.Builder
				)
				err := Await(ctx, Broker{
					Clustered:    func() bool { return c.clustered },
					Coordinates:  new(atomic.Bool),
					Logger:       slog.New(slog.NewTextHandler(&log, nil)),
					Obstacle:     func() string { return "the store is down" },
					ShowObstacle: func(text string) { shown = append(shown, text) },
					Servable:     func() (bool, []string, int) { return time.Since(began) >= c.servable, c.unopened, 1 },
					Serve:        func() error { served = append(served, time.Since(began)); return nil },
					Settled:      func(waited time.Duration) bool { return waited >= c.loads },
				})
				require.Equal(t, c.readyAt == never, err != nil)
				require.Len(t, served, 1)
				if c.serves > quietWait {
					require.Equal(t, []string{"the store is down", ""}, slices.Compact(shown))
					require.Equal(t, 1, strings.Count(log.String(), "the store is down"))
				} else {
					require.NotContains(t, log.String(), "the store is down")
				}
				require.InDelta(t, c.serves.Seconds(), served[0].Seconds(), 0.2)
				require.InDelta(t, c.readyAt.Seconds(), time.Since(began).Seconds(), 0.2)
			})
		})
	}
}
