package serve

import (
	"context"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/prometheus/client_golang/prometheus/testutil/promlint"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/metadata/config"
	"strandline/server/status/metrics"
)

// startNode runs a whole node in this process, with a store in memory.
func startNode(t *testing.T) *Node {
	t.Helper()
	return startNodeWithStore(t, "remote.store.url", "mem:")
}

func startNodeWithStore(t *testing.T, key, url string) *Node {
	t.Helper()
	dir := t.TempDir()
	b, _, err := config.ParseBroker(map[string]string{
		"log.dirs": filepath.Join(dir, "logs"), "metadata.log.dir": filepath.Join(dir, "metadata"),
		"remote.cache.dir": filepath.Join(dir, "cache"), key: url,
		"listeners": "PLAINTEXT://127.0.0.1:0", "admin.listeners": "http://127.0.0.1:0",
	})
	require.NoError(t, err)
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	n, err := Start(ctx, Config{Broker: b, Version: "test", Commit: "none"})
	require.NoError(t, err)
	t.Cleanup(func() {
		stop, stopped := context.WithTimeout(context.Background(), time.Minute)
		defer stopped()
		require.NoError(t, n.Close(stop))
	})
	return n
}

func TestMetricsFollowTheConventions(t *testing.T) {
	n := startNode(t)
	_, address, _ := strings.Cut(n.Listeners()[0], "://")
	client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.AllowAutoTopicCreation())
	require.NoError(t, err)
	defer client.Close()
	require.NoError(t, client.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: []byte("v")}).FirstErr())

	families, err := n.registry.Gather()
	require.NoError(t, err)
	reference, err := metrics.ReferenceMarkdown()
	require.NoError(t, err)
	ours := families[:0]
	for _, f := range families {
		if !strings.HasPrefix(f.GetName(), "strandline_") {
			continue
		}
		require.Contains(t, reference, "| `"+f.GetName()+"` |", "not in docs/metrics.md")
		ours = append(ours, f)
	}
	require.Greater(t, len(ours), strings.Count(reference, "| `strandline_")/2)
	problems, err := promlint.NewWithMetricFamilies(ours).Lint()
	require.NoError(t, err)
	for _, p := range problems {
		t.Errorf("%s: %s", p.Metric, p.Text)
	}
}
