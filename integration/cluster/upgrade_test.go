package cluster

import (
	"cmp"
	"fmt"
	"os"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// previousRelease is the commit that a cluster must be able to upgrade from. Each
// release moves it forward. TEST_UPGRADE_FROM names another.
const previousRelease = "92e67f0"

// TestRollingUpgrade replaces the build on one node after the other, and back, under
// writes and commits. Every mix of the two builds also creates a topic.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	previous, _ := kit.EarlierBuild(t, cmp.Or(os.Getenv("TEST_UPGRADE_FROM"), previousRelease))
	c := kit.NewCluster(t, 3, map[string]string{
		"offsets.topic.num.partitions": "3", "remote.store.url": "file://" + t.TempDir(),
		"log.retention.check.interval.ms": "100", "log.initial.task.delay.ms": "100", "remote.log.manager.task.interval.ms": "100",
	})
	for _, s := range c.Nodes {
		s.Build = previous
	}
	c.Start()
	c.CreateTopic("t", 1, -1, "internal.segment.bytes=4000", "local.retention.bytes=4000")

	var written atomic.Int64
	var done atomic.Bool
	workers := kit.NewWorkers(t)
	client := c.Client(kgo.DefaultProduceTopic("t"))
	admin := kadm.NewClient(client)
	workers.Go(func() {
		for !done.Load() {
			require.NoError(t, client.ProduceSync(t.Context(), kgo.StringRecord(fmt.Sprint("v-", written.Load()))).FirstErr())
			var offsets kadm.Offsets
			offsets.AddOffset("t", 0, written.Add(1), -1)
			commitPatiently(t, admin, "g", offsets)
		}
	})
	for round, build := range []string{kit.Binary(t), previous} {
		for i, s := range c.Nodes {
			goal := written.Load() + 30
			kit.Eventually(t, kit.ClusterPatience, "writes go on", func() bool { return written.Load() >= goal })
			s.Build = build
			s.Restart(false)
			c.AwaitInSync("t", "__consumer_offsets")
			_, stderr, code := s.CLI("", "topic", "create", fmt.Sprintf("t-%d-%d", round, i))
			require.Zero(t, code, stderr)
		}
	}
	done.Store(true)
	workers.Wait()
	count := int(written.Load())
	require.Equal(t, kit.Numbered("v", count), c.Read("t", 0, count))
	committed, err := admin.FetchOffsets(t.Context(), "g")
	require.NoError(t, err)
	require.EqualValues(t, count, committed["t"][0].At)
}
