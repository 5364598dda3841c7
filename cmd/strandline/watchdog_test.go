package main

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
		w := &watchdog{
			clientFlags: &clientFlags{bootstrap: "b:1", timeout: 30 * time.Second, stderr: &stderr}, what: "acks",
			waiting: func() bool { return time.Since(began) > time.Minute }, cause: func() string { return "it hangs" },
		}
		time.AfterFunc(80*time.Second, func() { w.moved.Store(true) })
		var err error
		w.run(t.Context(), func(expired error) { err = expired })
		require.ErrorIs(t, err, kerr.RequestTimedOut)
		require.InDelta(t, 110, time.Since(began).Seconds(), 0.2)
		const waiting = "strandline: waiting up to 30s for acks: it hangs\n"
		require.Equal(t, waiting+"strandline: b:1 answers again\n"+waiting, stderr.String())
	})
}
