package dynamicconfig

import (
	"context"
	"errors"
	"log/slog"
	"net"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/internal/ratelimit"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

type watch struct {
	notify func(*image.Image, *image.Delta)
}

func (*watch) Image() *image.Image { return image.Empty() }

func (w *watch) Subscribe(fn func(*image.Image, *image.Delta)) func() {
	w.notify = fn
	return func() {}
}

func TestLimitsFollowTheConfigurationAndWarnOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var (
			w        watch
			applied  []config.Connections
			warnings []config.Warning
		)
		cfg := Config{
			Broker: &config.Broker{Static: map[string]string{
				"max.connections.per.ip.overrides":             "known:1,192.0.2.2:2,unknown:3",
				"remote.log.manager.copy.max.bytes.per.second": "1000",
			}},
			LookupIP: func(_ context.Context, _, host string) ([]net.IP, error) {
				if host != "known" {
					return nil, errors.New("no such host")
				}
				return []net.IP{net.IPv4(192, 0, 2, 1), net.IPv4(192, 0, 2, 2)}, nil
			},
			SetConnections: func(c config.Connections) { applied = append(applied, c) },
			Warn:           func(w config.Warning) { warnings = append(warnings, w) },
			Watch:          &w,
			Fetch:          new(ratelimit.Limiter),
			Copy:           new(ratelimit.Limiter),
			Logger:         slog.New(slog.DiscardHandler),
		}
		defer WatchOverrides(t.Context(), cfg)()
		require.Equal(t, map[string]int{"192.0.2.1": 1, "192.0.2.2": 2}, applied[0].Overrides,
			"an address wins over a name")
		rate, _ := cfg.Copy.State()
		require.InDelta(t, 1000, rate, 0)

		var d image.Delta
		w.notify(nil, &d)
		synctest.Wait()
		require.Len(t, applied, 1, "no key has changed")
		d.Configs = append(d.Configs, 0)
		w.notify(nil, &d)
		synctest.Wait()
		require.Len(t, applied, 2)
		require.Len(t, warnings, 1)
		require.Contains(t, warnings[0].Text, "the limit for unknown")
	})
}
