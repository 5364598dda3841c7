package tier

import (
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
	"strandline/tiering/manifest"
)

// configOf returns the effective value of a topic's config.
func (b *broker) configOf(topic, key string) string {
	b.t.Helper()
	described, err := b.admin.DescribeTopicConfigs(b.t.Context(), topic)
	require.NoError(b.t, err)
	at := slices.IndexFunc(described[0].Configs, func(c kadm.Config) bool { return c.Key == key })
	require.GreaterOrEqual(b.t, at, 0, key)
	return described[0].Configs[at].MaybeValue()
}

// requireWarning checks that one WARN has all the words.
func (b *broker) requireWarning(words ...string) {
	b.t.Helper()
	for line := range strings.Lines(b.Log()) {
		if strings.Contains(line, "level=WARN") &&
			!slices.ContainsFunc(words, func(w string) bool { return !strings.Contains(line, w) }) {
			return
		}
	}
	require.Failf(b.t, "no such warning", "%q in\n%s", words, b.Log())
}

// awaitManifestThat waits until the store has a manifest of the topic that passes the check.
func (b *broker) awaitManifestThat(topic, what string, check func(*manifest.Manifest) bool) {
	b.t.Helper()
	store, id := os.DirFS(filepath.Join(b.Dir, "tier")), b.id(topic)
	kit.Eventually(b.t, settled, "a manifest "+what, func() bool {
		keys, _ := fs.Glob(store, "*/*/"+id+"/*/manifest*")
		return slices.ContainsFunc(keys, func(key string) bool {
			data, _ := fs.ReadFile(store, key)
			m, err := manifest.Decode(key, data)
			return err == nil && check(m)
		})
	})
}

func TestRestoredDisksLearnOfLaterTopicChanges(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	for _, topic := range []string{"raised", "widened"} {
		b.create(topic, 1, small(tenRecords, "retention.ms", "86400000"))
		b.offload(topic, 0, 20)
	}
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	b.resume()
	require.NoError(t, b.alter("raised", "retention.ms", "-1"))
	_, err := b.admin.UpdatePartitions(t.Context(), 2, "widened")
	require.NoError(t, err)
	b.write("widened", 1, 0, 20, 1000, time.Time{})
	b.create("since", 1, small(tenRecords))
	b.offload("since", 0, 20)
	b.tiered("widened", 1, 1)
	uploaded := b.partition("widened", 1).RemoteEndOffset
	b.awaitManifestThat("raised", "has the new retention", func(m *manifest.Manifest) bool {
		return m.Configs["retention.ms"] == "-1"
	})
	b.awaitManifestThat("widened", "has the new partition", func(m *manifest.Manifest) bool {
		return m.Partition.Partition == 0 && m.PartitionCount == 2
	})
	require.Zero(t, b.Stop())
	logs()
	metadata()
	b.removeFiles("metadata/remote-claim.json")

	b.resume()
	require.Equal(t, "-1", b.configOf("raised", "retention.ms"))
	b.check("raised", 0, 0, 20, 1000)
	b.check("widened", 1, 0, uploaded, 1000)
	b.requireWarning("does not know", "topic=since", "strandline tier recover --topic ")
	require.Equal(t, 1, strings.Count(b.Log(), "does not know"))

	hint := regexp.MustCompile(`to serve them, run strandline (.*?);`).FindStringSubmatch(b.Log())[1]
	_, stderr, code := b.CLI("", append(strings.Fields(hint), "--execute")...)
	require.Zero(t, code, stderr)
	b.check("since", 0, 0, 10, 1000)
}

func TestOlderMetadataWithADamagedCheckpointDeletesNothing(t *testing.T) {
	t.Parallel()
	b := start(t, fast(map[string]string{"log.remote.storage.enable": "false"}))
	setDefault := func(ms string) {
		_, err := b.admin.AlterBrokerConfigs(t.Context(), []kadm.AlterConfig{{Name: "log.retention.ms", Value: &ms}})
		require.NoError(t, err)
	}
	setDefault("1")
	b.create("own", 1, small(tenRecords, "retention.ms", "1", "retention.bytes", "1"))
	b.create("inherits", 1, nil)
	b.create("compacted", 1, map[string]string{"cleanup.policy": "compact", "max.compaction.lag.ms": "60000"})
	require.Zero(t, b.Stop())
	restore := b.backUp("metadata")
	b.resume()
	setDefault("-1")
	require.NoError(t, b.alter("own", "retention.ms", "-1", "retention.bytes", "-1"))
	b.fill("own", 0, 20)
	require.Zero(t, b.Stop())
	checkpoint := filepath.Join(b.Dir, "logs", "metadata-checkpoint")
	require.NoError(t, os.Truncate(checkpoint, 0))
	restore()

	b.resume()
	b.requireWarning(checkpoint + " is damaged")
	b.requireWarning("topic=own", checkpoint, "retention.ms=-1 (was 1)", "retention.bytes=-1 (was 1)",
		"strandline topic alter")
	b.again(false)
	require.Equal(t, "-1", b.configOf("inherits", "retention.ms"))
	require.Equal(t, "9223372036854775807", b.configOf("compacted", "min.compaction.lag.ms"))
	require.NoError(t, b.alter("compacted", "segment.ms", "60000"), "the configs are still valid")
	b.check("own", 0, 0, 20, 1000)
}
