package serve

import (
	"log/slog"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
)

func TestASmallCgroupShowsInTheSettingsAndTheLog(t *testing.T) {
	const requestMemoryKey = "queued.max.request.bytes"
	for _, c := range []struct {
		key, value    string
		limit, budget int64
		shown         string
		warns         bool
	}{
		{"remote.store.url", "s3://bucket/prefix", 512 << 20, 128 << 20, "134217728", false},
		{"remote.cache.memory.bytes", "268435456", 512 << 20, 128 << 20, "134217728", true},
		{"remote.store.url", "s3://bucket/prefix", 1 << 30, 256 << 20, "", false},
		{requestMemoryKey, "-1", 512 << 20, 0, "-1", false},
	} {
		b, _, err := config.ParseBroker(map[string]string{"remote.store.url": "s3://bucket/prefix", c.key: c.value})
		require.NoError(t, err)
		var log strings.Builder
		b = b.FittedTo(c.limit, 0)
		logMemoryLimits(&b, c.limit, b.HeapLimit(c.limit), slog.New(slog.NewTextHandler(&log, nil)))
		require.Equal(t, c.budget, b.QueuedRequestBytes)
		require.Equal(t, c.shown, b.Static[requestMemoryKey])
		require.Equal(t, c.warns, strings.Contains(log.String(), "level=WARN"))
	}
}
