package client

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
)

func TestWatchdogCountsOnlyTimeWithoutProgress(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var stderr strings.Builder
		began := time.Now()
		w := &Watchdog{
			Flags: &Flags{Bootstrap: "b:1", Timeout: 30 * time.Second, Stderr: &stderr}, What: "acks",
			Waiting: func() bool { return time.Since(began) > time.Minute }, Cause: func() string { return "it hangs" },
		}
		time.AfterFunc(80*time.Second, func() { w.Progressed.Store(true) })
		var err error
		w.Run(t.Context(), func(expired error) { err = expired })
		require.ErrorIs(t, err, kerr.RequestTimedOut)
		require.InDelta(t, 110, time.Since(began).Seconds(), 0.2)
		const waiting = "strandline: waiting up to 30s for acks: it hangs\n"
		require.Equal(t, waiting+"strandline: b:1 answers again\n"+waiting, stderr.String())
	})
}
