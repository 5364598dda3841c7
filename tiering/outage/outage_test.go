package outage

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/tiering/location"
	"strandline/tiering/objstore"
)

func TestOnlyRepeatsOfAnOutageAreLeftOut(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out strings.Builder
		l := Logger(slog.New(slog.NewTextHandler(&out, nil)))
		lines := func(log func(string, ...any), key string, class error) int {
			out.Reset()
			for n := range 3 {
				log("failed", key, n, "error", fmt.Errorf("upload: %w", &objstore.Error{Class: class}))
			}
			return strings.Count(out.String(), "\n")
		}
		require.Equal(t, 1, lines(l.Warn, "partition", objstore.ErrUnavailable))
		require.Equal(t, 0, lines(l.With("part", "other").Warn, "series", objstore.ErrStalled))
		require.Equal(t, 1, lines(l.Warn, "partition", objstore.ErrAccess))
		require.Equal(t, 3, lines(l.Warn, "partition", objstore.ErrNotFound))
		require.Equal(t, 3, lines(l.Warn, "broker", objstore.ErrUnavailable))
		require.Equal(t, 3, lines(l.Error, "partition", objstore.ErrUnavailable))
		time.Sleep(suppressionWindow)
		require.Equal(t, 1, lines(l.Warn, "partition", objstore.ErrUnavailable))
	})
}

func TestAWaitForTheClaimIsNoWarningAndHidesNone(t *testing.T) {
	var out strings.Builder
	l := Logger(slog.New(slog.NewTextHandler(&out, nil)))
	l.Warn("waits", "partition", 0, "error", location.ErrClaimUncertain)
	l.Warn("fails", "partition", 0, "error", &objstore.Error{Class: objstore.ErrUnavailable})
	require.Contains(t, out.String(), "INFO msg=waits")
	require.Contains(t, out.String(), "WARN msg=fails")
}
