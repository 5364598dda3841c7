package process

import (
	"encoding/json"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/release"
	"strandline/admin/report"
	"strandline/integration/kit"
)

func TestAProducerIsNamedAndTimed(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, nil)
	sh := shell{s, t}
	sh.does("", "topic", "create", "t", "--config", "max.message.bytes=1000", "--config", "flush.messages=1")
	const id = "<b>shop\n\x1b[2J"
	producer, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.ClientID(id), kgo.DisableIdempotentWrite(),
		kgo.SoftwareNameAndVersion("oldlib", "1.4.2"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	require.NoError(t, err)
	defer producer.Close()
	produce := func(bytes int) error {
		return producer.ProduceSync(t.Context(), &kgo.Record{Topic: "t", Value: make([]byte, bytes)}).FirstErr()
	}
	require.NoError(t, produce(10))
	for _, part := range []string{`part="local"`, `part="replicas"`} {
		require.Positive(t, s.Metric("strandline_produce_duration_seconds_count", part))
	}
	require.Positive(t, s.Metric("strandline_disk_sync_duration_seconds_sum"))
	require.ErrorIs(t, produce(900_000), kerr.MessageTooLarge)
	require.ErrorIs(t, produce(900_000), kerr.MessageTooLarge)

	var busiest report.ConnectedClient
	require.NoError(t, json.Unmarshal([]byte(sh.does("", "cluster", "clients", "--limit", "1", "-o", "json")), &busiest))
	require.Equal(t, id, busiest.ClientID)
	require.Positive(t, busiest.BytesOutPerSecond)
	require.Greater(t, busiest.BytesInPerSecond, busiest.BytesOutPerSecond)
	require.Regexp(t, busiest.Address+` +ANONYMOUS +"<b>shop\\n\\x1b\[2J" +oldlib +1\.4\.2 `,
		sh.does("", "cluster", "clients", "--by", "connections"))
	sh.does("", "consume", "t", "--exit-at-end")
	sh.does("", "cluster", "feature", "list")
	require.ElementsMatch(t, []string{"1.4.2", release.Number},
		kit.JSONFields(sh.does("", "cluster", "clients", "-o", "json"), "version"), "our commands have one row")
	_, page := s.Get("/console/clients?q=oldlib")
	require.Regexp(t, `(?s)&lt;b&gt;shop\\n.*oldlib 1\.4\.2`, page)
	_, metrics := s.Get("/metrics")
	require.NotRegexp(t, "oldlib|shop", metrics)
	for _, flag := range []string{"--by=size", "--limit=-1"} {
		_, stderr, code := s.CLI("", "cluster", "clients", flag)
		require.Equal(t, 2, code, stderr)
	}

	settings := filepath.Join(t.TempDir(), "client.properties")
	require.NoError(t, os.WriteFile(settings, []byte("client.id=sensor\n"), 0o600))
	sh.fails(1, `{"value":"1","timestamp":9000000000000}`,
		[]string{"produce", "t", "--input", "json", "--command-config", settings}, "INVALID_TIMESTAMP")

	require.Zero(t, s.Stop())
	require.Regexp(t, `code=INVALID_TIMESTAMP topic=t .* client_id=sensor `, s.Log())
	require.Equal(t, 1, strings.Count(s.Log(), "refused records that are too large"))
	require.Regexp(t, `topic=t client=\S+ user=ANONYMOUS client_id="<b>shop\\n\S+ library=oldlib .*bytes is 1000`,
		s.Log())
}
