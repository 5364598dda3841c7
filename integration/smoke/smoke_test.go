package smoke

import (
	"context"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestMain(m *testing.M) { kit.Main(m) }

const topic = "orders"

func TestOneBrokerKeepsItsDataThroughAKill(t *testing.T) {
	t.Parallel()
	broker := kit.Start(t, map[string]string{
		"remote.store.url":                    "file://" + t.TempDir(),
		"log.initial.task.delay.ms":           "100",
		"log.retention.check.interval.ms":     "100",
		"remote.log.manager.task.interval.ms": "100",
		"group.initial.rebalance.delay.ms":    "0",
	})
	admin := kadm.NewClient(connect(t, broker))
	_, err := admin.CreateTopic(t.Context(), 1, 1, map[string]*string{
		"internal.segment.bytes": new("1024"),
		"local.retention.bytes":  new("1"),
	}, topic)
	require.NoError(t, err)

	// Each record is a batch of its own, so these fill several segments.
	plain := kit.Numbered("plain", 40)
	producer := connect(t, broker)
	for _, value := range plain {
		require.NoError(t, producer.ProduceSync(t.Context(), kgo.StringRecord(value)).FirstErr())
	}
	transactional := connect(t, broker, kgo.TransactionalID("writer"), kgo.TransactionTimeout(10*time.Minute))
	kit.Transact(t, transactional, kgo.TryAbort, "aborted")
	kit.Transact(t, transactional, kgo.TryCommit, "committed")
	kit.Eventually(t, kit.ClusterTimeout, "the oldest records are only in the tier", func() bool {
		offsets, err := admin.ListLocalLogStartOffsets(t.Context(), topic)
		local, _ := offsets.Lookup(topic, 0)
		return err == nil && local.Offset > 0
	})
	require.Equal(t, plain[:30], readAsGroup(t, broker, "billing", 30))

	broker.Restart(true)

	_, stderr, code := broker.CLI("after the kill\n", "produce", topic)
	require.Zero(t, code, stderr)
	want := slices.Concat(plain, []string{"committed", "after the kill"})
	require.Equal(t, want[30:], readAsGroup(t, broker, "billing", len(want)-30), "a group goes on from its commit")
	require.Equal(t, want, readAsGroup(t, broker, "audit", len(want)), "a new group reads both tiers")
	require.Positive(t, broker.Metric("strandline_remote_reads_total"))

	stdout, stderr, code := broker.CLI("", "consume", topic, "--exit-at-end")
	require.Zero(t, code, stderr)
	require.Contains(t, stdout, "plain-0\nplain-1\n")
	require.Zero(t, broker.Stop())
}

func TestAClusterReplacesAKilledLeader(t *testing.T) {
	t.Parallel()
	cluster := kit.StartCluster(t, 3, nil)
	cluster.CreateTopic(topic, 1, 3, "min.insync.replicas=2")
	before := kit.Numbered("before", 10)
	cluster.Write(topic, 0, before...)

	killed := cluster.Leader(topic, 0)
	cluster.Node(killed).Kill()
	require.NotEqual(t, killed, cluster.Leader(topic, 0))
	after := kit.Numbered("after", 10)
	cluster.Write(topic, 0, after...)

	cluster.Start(killed)
	cluster.AwaitInSync(topic)
	want := slices.Concat(before, after)
	require.Equal(t, want, cluster.Read(topic, 0, len(want)))
}

func connect(t *testing.T, broker *kit.Server, opts ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(opts,
		kgo.SeedBrokers(broker.Addr), kgo.DefaultProduceTopic(topic), kgo.MetadataMinAge(20*time.Millisecond),
		kgo.RequestTimeoutOverhead(kit.ClusterTimeout), kgo.RetryTimeout(kit.ClusterTimeout),
	)...)
	require.NoError(t, err)
	t.Cleanup(client.Close)
	return client
}

// readAsGroup joins a group, reads count committed records, commits their offsets and leaves.
func readAsGroup(t *testing.T, broker *kit.Server, group string, count int) (values []string) {
	t.Helper()
	consumer := connect(t, broker, kgo.ConsumerGroup(group), kgo.ConsumeTopics(topic),
		kgo.DisableAutoCommit(), kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	for len(values) < count {
		fetches := consumer.PollRecords(ctx, count-len(values))
		require.NoError(t, fetches.Err(), "after %d of %d records", len(values), count)
		fetches.EachRecord(func(r *kgo.Record) { values = append(values, string(r.Value)) })
	}
	require.NoError(t, consumer.CommitUncommittedOffsets(ctx))
	return values
}
