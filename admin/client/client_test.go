package client

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAdminAddressOfARemoteBroker(t *testing.T) {
	for listeners, want := range map[string]string{
		"http://0.0.0.0:7":                   "http://far:7",
		"http://[::]:7":                      "http://far:7",
		"http://:7":                          "http://far:7",
		"http://localhost:7,http://other:8/": "http://other:8",
	} {
		got, err := chooseAdminListener(listeners, "far", false)
		require.NoError(t, err)
		require.Equal(t, want, got)
	}
	for listeners, want := range map[string]string{
		"":                   "no admin listener",
		"http://localhost:7": "loopback only",
		"http://[::1]:7":     "loopback only",
		"http://far:0":       "does not report the port",
	} {
		_, err := chooseAdminListener(listeners, "far", false)
		require.ErrorContains(t, err, want)
	}
}

func TestATimeInSecondsGetsAWarning(t *testing.T) {
	var stderr strings.Builder
	c := &Flags{Stderr: &stderr}
	for _, value := range []string{"@1900000000000", "@0", "1900000000", "@1900000000"} {
		require.Empty(t, stderr.String())
		_, err := c.ParsePosition("--to", value)
		require.NoError(t, err)
	}
	require.Contains(t, stderr.String(), "give @1900000000000")
}

func TestPollsSlowDownWithThePartitionsUpToALimit(t *testing.T) {
	require.Equal(t, RetryPause, PollPause(100, RetryPause))
	require.Equal(t, time.Second, PollPause(10_000, RetryPause))
	require.Equal(t, 5*time.Second, PollPause(1_000_000, RetryPause))
}
