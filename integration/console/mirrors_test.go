package console_test

import (
	"net/http"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// TestWatchingAMirror follows a mirror in the console, the commands and the metrics, until its source is lost.
func TestWatchingAMirror(t *testing.T) {
	t.Parallel()
	small := map[string]string{"offsets.topic.num.partitions": "1"}
	source, c := kit.StartCluster(t, 1, small), kit.StartCluster(t, 1, small)
	for _, topic := range []string{"orders", "recreated", "taken"} {
		source.CreateTopic(topic, 2, 1)
		source.Write(topic, 0, "a", "b")
	}
	commitOffsets(t, source, "billing"+markup, "orders", 1, 0)
	c.CreateTopic("taken", 1, 1)
	metric := func(name string, labels ...string) float64 {
		return c.Node(1).Metric("strandline_mirror_"+name, append(labels, `mirror="old"`)...)
	}
	b := browse(t, c.Node(1))
	b.Open("/console/mirrors")
	b.See("#mirror", "no mirrors", "mirror create")

	cli(t, c, "mirror", "create", "old", "--source", source.Node(1).Addr)
	c.Read("recreated", 0, 2)
	cli(t, source, "topic", "delete", "recreated")
	source.CreateTopic("recreated", 2, 1)
	b.Reloading("#topics", "orders", "caught-up", "recreated", "stopped")
	b.Reloading("#groups", "billing"+markup, "ready to move")
	b.See("#mirror", source.Node(1).Addr, "taken")
	b.Shoot("mirrors")
	require.Equal(t, 1.0, metric("topics", `state="stopped"`))
	require.Positive(t, metric("problems"))
	require.Positive(t, metric("copied_bytes_total"))
	require.Contains(t, cli(t, c, "cluster", "status"), "old: 2 read-only topics, 1 stopped")
	require.Contains(t, cli(t, c, "topic", "describe", "orders"), "mirror status old --topic orders")
	b.Follow("#topics a", "orders")
	b.See("#summary", "Read-only", "old")
	b.Shoot("mirror-topic")
	const writes = `a[href^="/console/produce"], a[href^="/console/topic/trim"], main form[method=post], #target, [name=partitions], [name="value.retention.ms"]`
	for _, path := range []string{
		"topic?name", "topic/configs?name", "topic/trim?name", "records?topic", "produce?topic",
	} {
		require.Equal(t, http.StatusOK, b.Open("/console/"+path+"=orders"))
		require.Zero(t, b.Count(writes), path)
	}
	b.Open("/console/topics")
	b.Reloading("#topics", "orders mirror\t≤ 2\t")
	b.Open("/")
	b.See("#health", "Mirror old has stopped copying 1 topic")

	source.KillAll()
	b.Open("/console/mirrors")
	b.Reloading("#topics", "waiting")
	b.Reloading("#groups", "unknown")
	b.Reloading("#mirror", "topics: no broker answers at "+source.Node(1).Addr)
	b.until("no text has the dialler's words", func() bool {
		b.Open(b.Location())
		return !strings.Contains(b.Text("main"), "dial")
	})
	b.Shoot("mirrors-waiting")
	b.Open("/")
	b.Reloading("#health", "cannot list the source's topics")
	b.Shoot("cluster-mirror-waits")
	b.Open("/console/mirrors")
	kit.Eventually(t, kit.ClusterTimeout, "the metrics show the lag", func() bool { return metric("lag_seconds") > 0 })
	cli(t, c, "mirror", "delete", "old")
	b.Reloading("#topics", "detached")
	require.Contains(t, cli(t, c, "mirror", "failover", "old", "--execute"), "Made 2 topics writable")
	b.Reloading("#mirror", "no mirrors")
	b.Open("/console/topic?name=orders")
	b.Reloading(".actions", "Write a record", "Trim")
}
