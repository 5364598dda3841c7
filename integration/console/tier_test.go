package console_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/admin/report"
	"strandline/integration/kit"
)

func TestTierPageShowsBacklogLossAndBill(t *testing.T) {
	t.Parallel()
	store := kit.StartMinIO(t, "console")
	set := store.Properties("tier")
	set["remote.price.storage.per.gib.month"] = "1024" // a dollar for each MiB
	c := newCluster(t, set)
	c.Start()
	for topic, count := range map[string]int{"large": 40, "small": 10} {
		c.CreateTopic(topic, 1, 3, "segment.bytes=1048576")
		c.Write(topic, 0, slices.Repeat([]string{strings.Repeat("x", 100<<10)}, count)...)
	}
	c.CreateTopic("local", 1, 3, "remote.storage.enable=false")
	cli(t, c, "tier", "flush", "--timeout", "1m")

	b := browse(t, c.Node(1))
	b.Open("/console/tier")
	b.Reloading("#tier-topics tbody tr:first-child", "large", "3.9 MiB", "$3.9")
	b.Reloading("#loss", "would lose no record", "does not cover 1 topic")
	b.See("#bill", "storage", "$1024 per GiB")
	b.See("#uncovered tbody", "local")

	b.Follow("th a", "In the store")
	b.See("#tier-topics tbody tr:first-child", "small")
	b.Press("/")
	b.Fill("[type=search]:focus", "LAR")
	b.See("#tier-topics .pager", "1 topic, filtered from 2")
	require.Contains(t, b.Location(), "q=LAR")
	b.Fill("[type=search]", markup)
	b.See("#tier-topics .empty", markup)

	cli(t, c, "cluster", "config", "set", "remote.recovery.window.ms=1h", "remote.journal.interval.ms=10000")
	cli(t, c, "topic", "delete", "large")
	b.Open("/console/tier")
	b.Reloading("#journal", "covers no topic", "under two hours")
	b.See("#unjournaled tbody", "small")
	b.Reloading("#undoable tbody", "large", "UTC", "strandline tier recover --topic large")
	b.See("#tier .stats", "1 more can return")

	store.Kill()
	for range 3 {
		c.Write("small", 0, strings.Repeat("x", 600<<10))
	}
	b.Open("/console/tier")
	b.Reloading("#tier", "would lose 3 records", "segments, up to")
	b.Reloading("#tier-topics .trouble", "1 partition with a problem")
	b.Shoot("tier")

	b.Open("/")
	b.Reloading("#health", "cannot use the object store")
}

func TestTierPageNamesABrokerThatIsDown(t *testing.T) {
	t.Parallel()
	b := browse(t, degraded(t).Node(1))
	b.Open("/console/tier")
	b.Reloading("#tier", "Broker 3 did not answer", "an unknown number in 1 partition", "the store is not a bucket")
	b.See("#tier-topics", "replicated", "stranded")
	b.See("#tier", "≥")
	b.See("#tier-topics tr:has(.trouble) .num", "unknown")
	b.Click("#tier-topics summary")
	b.See("#tier-topics .trouble", "it has no leader")
	b.Shoot("tier-degraded")
}

func TestPagesShowWhatVerifyFound(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	c := newCluster(t, map[string]string{"remote.store.url": "file://" + dir})
	c.Start()
	c.CreateTopic("orders", 1, 1, "local.retention.ms=1")
	c.Write("orders", 0, "a")
	cli(t, c, "tier", "flush", "--timeout", "1m")
	kit.Eventually(t, kit.ClusterTimeout, "no local copy is left for a repair", func() bool {
		var status report.Tier
		require.NoError(t, json.Unmarshal([]byte(cli(t, c, "tier", "status", "orders", "-o", "json")), &status))
		return status.Partitions[0].LocalStartOffset == 1
	})
	objects, _ := filepath.Glob(filepath.Join(dir, "*", "*", "*", "0", "*.seg"))
	require.Len(t, objects, 1)
	require.NoError(t, os.Remove(objects[0]))
	_, stderr, code := c.Node(2).CLI("", "tier", "verify")
	require.Equal(t, 1, code, stderr)

	b := browse(t, c.Node(1))
	b.Open("/console/tier")
	b.See("#damage", "1 object in the store cannot be read")
	b.Click("#tier-topics summary")
	b.See("#tier-topics .trouble", filepath.Base(objects[0]))
	b.Open("/")
	b.Reloading("#health", "at least 1 bad object")
}

func TestTierPageShowsTrafficBetweenZones(t *testing.T) {
	t.Parallel()
	c := newCluster(t, nil)
	c.Start()
	c.CreateTopic("orders", 1, 3)
	far := "zone-" + string('a'+c.Leader("orders", 0)%3)
	for id, size := range map[string]int{"shop,zone=" + far: 300 << 10, markup: 200 << 10} {
		client := c.Client(kgo.ClientID(id), kgo.ProducerBatchCompression(kgo.NoCompression()))
		require.NoError(t,
			client.ProduceSync(t.Context(), &kgo.Record{Topic: "orders", Value: make([]byte, size)}).FirstErr())
	}
	consumer := c.Client(kgo.ConsumeTopics("orders"), kgo.Rack(far))
	for read := 0; read < 2; {
		read += consumer.PollFetches(t.Context()).NumRecords()
	}

	b := browse(t, c.Node(1))
	b.Open("/console/tier")
	b.Reloading("#zone-topics", "orders", "would save")
	for row, size := range []string{"300", "500", "1000", "0 B", "200"} {
		b.See(fmt.Sprintf("#zone-causes tbody tr:nth-child(%d) td:nth-child(3)", row+1), size)
	}
	b.Reloading("#zone-topics tbody", "1000 KiB so far")
	b.See("#zone-causes thead", "Projected month", "Projected cost")
	b.See("#zone-clients tbody", markup, "User:", "200")
	require.Equal(t, 1, b.Count("#zone-clients tbody tr"))
	b.Shoot("tier-zones")
	require.Regexp(t, `\nreplication +1000`, cli(t, c, "tier", "status", "orders"))
}
