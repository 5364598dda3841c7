package config

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestMemoryFollowsTheContainer(t *testing.T) {
	const mib = 1 << 20
	b, _, err := ParseBroker(map[string]string{})
	require.NoError(t, err)
	for _, c := range []struct{ container, machine, requests, slowSenders, cache int64 }{
		{0, 0, 256, 0, 256},
		{0, 512, 256, 0, 256},
		{0, 2000, 500, 244, 256},
		{0, 64000, 960, 704, 256},
		{8, 64000, 2, 0, 4},
		{400, 64000, 100, 0, 100},
		{1024, 64000, 256, 0, 256},
		{2000, 0, 500, 244, 256},
		{64000, 2000, 500, 244, 256},
	} {
		fitted := b.FittedTo(c.container*mib, c.machine*mib)
		require.Equal(t, c.requests*mib, fitted.QueuedRequestBytes, c)
		require.Equal(t, c.slowSenders*mib, fitted.SlowSenderBytes, c)
		require.Equal(t, c.cache*mib, fitted.Cache.MemoryBytes, c)
	}
	require.EqualValues(t, (900-256)*mib, b.HeapLimit(1000*mib))
	require.EqualValues(t, 200*mib, b.HeapLimit(400*mib))
	for value, want := range map[string]int64{"-1": 0, "0": 0, "268435456": 256 * mib} {
		b, _, err := ParseBroker(map[string]string{requestMemoryKey: value, cacheMemoryKey: "268435456"})
		require.NoError(t, err)
		for _, container := range []int64{0, 400 * mib} {
			fitted := b.FittedTo(container, 64000*mib)
			require.Equal(t, want, fitted.QueuedRequestBytes)
			require.Zero(t, fitted.SlowSenderBytes)
			require.EqualValues(t, 256*mib, fitted.Cache.MemoryBytes)
		}
	}
}
