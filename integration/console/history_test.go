package console_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/admin/units"
	"strandline/integration/kit"
)

// datedTopic is the part of `topic describe -o json` that tells where a topic's records are.
type datedTopic struct {
	OldestMs, OnDisksSinceMs, RemoteOnlyBytes int64
	Partitions                                []report.PartitionState
}

func datesOf(t *testing.T, c *kit.Cluster, topic string) (d datedTopic) {
	require.NoError(t, json.Unmarshal([]byte(cli(t, c, "topic", "describe", topic, "-o", "json")), &d))
	return d
}

func (d datedTopic) sum(field func(report.PartitionState) int64) (sum int64) {
	for _, p := range d.Partitions {
		sum += field(p)
	}
	return sum
}

func TestTheOldestRecordAfterARestartATrimAndALowerRetention(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 1, map[string]string{"remote.store.url": "file://" + t.TempDir()})
	c.CreateTopic("year", 1, 1, "remote.storage.enable=true", "retention.ms=34560000000")
	today := time.Now().UTC().Truncate(time.Second)
	ago := func(days int) time.Time { return today.AddDate(0, 0, -days) }
	writer := c.Client(kgo.DefaultProduceTopic("year"), kgo.ProducerBatchCompression(kgo.NoCompression()))
	write := func(ages ...int) {
		for _, days := range ages { // each record is larger than what the leader reads of a segment in any case
			record := &kgo.Record{Value: make([]byte, 100<<10), Timestamp: ago(days)}
			require.NoError(t, writer.ProduceSync(t.Context(), record).FirstErr())
		}
	}
	write(360, 300, 250, 200)
	cli(t, c, "tier", "flush", "year")
	cli(t, c, "topic", "alter", "year", "--config", "local.retention.ms=432000000")
	kit.Eventually(t, waitTimeout, "the disk has no record", func() bool {
		d := datesOf(t, c, "year")
		return d.OldestMs != 0 && d.OnDisksSinceMs == 0
	})
	write(3, 2, 1)
	c.Node(1).Restart(false)

	b := browse(t, c.Node(1))
	seeOldest := func(days int) {
		b.until("the oldest record has its exact date", func() bool {
			b.Open("/console/topic?name=year")
			return b.Text("#oldest") == ago(days).Format(time.DateTime)+" UTC"
		})
	}
	seeOldest(360)
	cli(t, c, "topic", "trim", "year", "--before", "1", "--execute")
	seeOldest(300)
	require.Zero(t, b.Count("#spared"))

	const review = "/console/topic/alter?name=year&value.retention.ms=180d"
	b.Open(review)
	b.Fill("[name=confirm]", "year")
	b.Follow("button", "Apply")
	b.See("#spared", "stays for up to a day")
	b.Shoot("topic-spared-result")
	b.Open(review)
	b.Reloading("form", "nothing to apply")
	require.Zero(t, b.Count("form[data-review] button"))
	b.Shoot("topic-applied-review")
	b.Open("/console/topic?name=year")
	b.Reloading("#spared", "1 partition", "up to a day")
	b.Click("details.partition summary")
	b.Shoot("topic-spared")
	require.Contains(t, cli(t, c, "topic", "describe", "year"), "removes nothing; records older than retention.ms stay")
}

func TestATopicShowsItsYearAndWhatALowerRetentionDeletes(t *testing.T) {
	t.Parallel()
	c, name := plain(t), unique(t, "year")
	c.CreateTopic(name, 3, 3, "retention.ms=34560000000")
	today := time.Now().UTC().Truncate(time.Second)
	ago := func(days int) time.Time { return today.AddDate(0, 0, -days) }
	writer := c.Client(kgo.DefaultProduceTopic(name), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	write := func(partition int32, ages ...int) {
		for _, days := range ages {
			record := &kgo.Record{Partition: partition, Value: []byte("order"), Timestamp: ago(days)}
			require.NoError(t, writer.ProduceSync(t.Context(), record).FirstErr())
		}
	}
	require.Zero(t, datesOf(t, c, name).OldestMs)
	write(0, 200, 190)
	write(1, 10, 360) // retention cannot take the older record without the newer one
	require.Equal(t, ago(360).UnixMilli(), datesOf(t, c, name).OldestMs)
	cli(t, c, "tier", "flush", name)
	write(0, 100, 90)
	cli(t, c, "tier", "flush", name)
	cli(t, c, "topic", "alter", name, "--config", "local.retention.ms=432000000")
	kit.Eventually(t, waitTimeout, "the disks have no record", func() bool {
		d := datesOf(t, c, name)
		return d.OldestMs != 0 && d.OnDisksSinceMs == 0
	})
	write(0, 3)
	write(2, 2)

	remoteBytes := func(p report.PartitionState) int64 { return p.RemoteBytes }
	before := datesOf(t, c, name)
	require.Equal(t, ago(360).UnixMilli(), before.OldestMs)
	require.Equal(t, ago(3).UnixMilli(), before.OnDisksSinceMs)
	require.Equal(t, before.sum(remoteBytes), before.RemoteOnlyBytes)
	remoteOnly := units.Bytes(before.RemoteOnlyBytes)
	require.Regexp(t,
		fmt.Sprintf("\n%s .* %s +%s +%s\n", name, ago(360).Format(time.DateOnly), ago(3).Format(time.RFC3339), remoteOnly),
		cli(t, c, "topic", "list", "-l"))

	b := browse(t, c.Node(2))
	b.Open("/console/topics?q=" + name)
	b.Reloading("#topics tbody", ago(360).Format(time.DateOnly), "since "+ago(3).Format(time.DateOnly), remoteOnly)
	b.Shoot("topics-year")
	b.Follow("td a", name)
	b.See("#oldest", ago(360).Format(time.DateTime))
	b.See("#on-disks", ago(3).Format(time.DateTime))
	b.See("#remote-only", remoteOnly)
	b.Shoot("topic-year")

	preview := func(change ...string) report.Deleted {
		var result struct{ Deletes report.Deleted }
		args := append([]string{"topic", "alter", name, "--dry-run", "-o", "json"}, change...)
		require.NoError(t, json.Unmarshal([]byte(cli(t, c, args...)), &result))
		return result.Deletes
	}
	require.Zero(t, preview("--config", "retention.ms=300d"))
	week := preview("--delete-config", "retention.ms")
	require.Equal(t, before.RemoteOnlyBytes, week.Bytes)
	require.Equal(t, week.Bytes, week.SparedBytes, "a long retention spares what has arrived today")
	require.EqualValues(t, 8, preview("--config", "retention.ms=1d", "--config", "local.retention.ms=1d").Offsets)
	bySize := preview("--config", "retention.bytes=1")
	require.EqualValues(t, 4, bySize.Offsets, "each partition keeps its last segment")
	sentence := fmt.Sprintf("Retention would delete %s, with records up to %s.",
		units.Bytes(bySize.Bytes), ago(90).Format(time.RFC3339))
	require.Contains(t, cli(t, c, "topic", "alter", name, "--dry-run", "--config", "retention.bytes=1"), sentence)

	b.Follow(".tabs a", "Configs")
	b.Fill(`[name="value.retention.bytes"]`, "1")
	b.Follow("button", "Review changes")
	b.See("form", sentence)
	b.Shoot("topic-year-alter")
	b.Fill("[name=confirm]", name)
	b.Follow("button", "Apply")
	kit.Eventually(t, waitTimeout, "retention has deleted what the preview said", func() bool {
		after := datesOf(t, c, name)
		return after.sum(func(p report.PartitionState) int64 { return int64(p.LogStartOffset) }) == bySize.Offsets &&
			after.sum(remoteBytes) == before.sum(remoteBytes)-bySize.Bytes
	})
}
