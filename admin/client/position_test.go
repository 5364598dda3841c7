package client

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"
)

func TestAPositionMayBeAnAge(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for text, age := range map[string]time.Duration{"-1h": time.Hour, "-1d12h": 36 * time.Hour, "-PT5M": 5 * time.Minute} {
			got, err := new(Flags).ParsePosition("--offset", text)
			require.NoError(t, err)
			require.Equal(t, Position{AtTime, time.Now().Add(-age).UnixMilli()}, got)
		}
		for _, text := range []string{"-10", "1h", "--1h", "-1x"} {
			_, err := new(Flags).ParsePosition("--offset", text)
			require.Error(t, err, text)
		}
	})
}
