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
	"strandline/tiering/restoreddisks"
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

	b.startRestored()
	plan := b.recover()
	require.Equal(t, "-1", b.configOf("raised", "retention.ms"))
	b.check("raised", 0, 0, 20, 1000)
	b.check("widened", 1, 0, uploaded, 1000)

	hint := regexp.MustCompile(`has the topic since, .* use (--topic \S+)`).FindStringSubmatch(plan)
	require.NotNil(t, hint, plan)
	b.recover(strings.Fields(hint[1])...)
	b.check("since", 0, 0, 10, 1000)
}

// The partition has no later upload, so nothing else keeps its leader from replacing that manifest.
func TestALongerRetentionReturnsFromAManifestAlone(t *testing.T) {
	t.Parallel()
	b := start(t, fast())
	b.create("t", 1, small(tenRecords, "retention.ms", "86400000"))
	b.offload("t", 0, 20)
	b.flushStore()
	require.Zero(t, b.Stop())
	logs, metadata := b.backUp("logs"), b.backUp("metadata")
	snapshots, err := filepath.Glob(filepath.Join(b.Dir, "tier", "*", "backup"))
	require.NoError(t, err)
	require.Len(t, snapshots, 1)
	earlierSnapshots := b.backUp(strings.TrimPrefix(snapshots[0], b.Dir))
	b.resume()
	require.NoError(t, b.alter("t", "retention.ms", "-1"))
	b.flushStore()
	b.restoreBoth(logs, metadata)
	earlierSnapshots()

	b.startRestored()
	b.awaitLogged(restoreddisks.ErrStoreAhead.Error())
	_, stderr, code := b.CLI("", "tier", "resume")
	require.NotZero(t, code)
	require.Contains(t, stderr, "tier recover --execute")
	b.recover()
	require.Equal(t, "-1", b.configOf("t", "retention.ms"))
	b.fill("t", 20, 21)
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

	b.startRestored()
	b.requireWarning(checkpoint + " is damaged")
	b.requireWarning("may have the backup's configs", "before `strandline tier resume`")
	b.again(false)
	require.Equal(t, "1", b.configOf("own", "retention.ms"))
	require.EqualValues(t, 1, b.Metric("strandline_remote_restore_pending"))
	b.create("since", 1, small(tenRecords, "retention.ms", "1"))
	b.fill("since", 0, 20)
	kit.Eventually(t, settled, "retention has run", func() bool { return b.offset("since", 0, -2) > 0 })
	b.check("own", 0, 0, 20, 1000)
}
