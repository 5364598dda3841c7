package cluster

import (
	"fmt"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// TestSeveralFetchersThroughAnUpgradeAndARollback uses a file that was migrated from Apache Kafka, and has the key that
// release 0.13 ignores. That release would end each of a follower's connections when the next one opens.
func TestSeveralFetchersThroughAnUpgradeAndARollback(t *testing.T) {
	const fetchers, partitions = 4, 32
	const release013 = "04068c83"
	kit.OnlyLong(t)
	previous, _ := kit.EarlierBuild(t, release013)
	t.Parallel()
	c := kit.NewCluster(t, 3, map[string]string{
		"num.replica.fetchers":                    fmt.Sprint(fetchers),
		"leader.imbalance.check.interval.seconds": "1",
	})
	for _, s := range c.Nodes {
		s.Build = previous
	}
	c.Start()
	c.CreateTopic("t", 3*partitions, 3, "min.insync.replicas=2")

	var stopped atomic.Bool
	var written atomic.Int32
	producer := c.Client(kgo.DefaultProduceTopic("t"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	writer := kit.NewWorkers(t)
	writer.Go(func() {
		for pace := time.Tick(30 * time.Millisecond); !stopped.Load(); <-pace {
			records := make([]*kgo.Record, 3*partitions)
			for p := range records {
				records[p] = &kgo.Record{Partition: int32(p), Value: fmt.Append(nil, "v-", written.Load())}
			}
			require.NoError(t, producer.ProduceSync(t.Context(), records...).FirstErr())
			written.Add(1)
		}
	})

	for _, step := range []struct {
		node        int32
		build       string
		connections float64 // of node 1, to its two leaders
	}{
		{1, "", 1 + 1},
		{2, "", fetchers + 1},
		{3, "", fetchers + fetchers},
		{2, previous, 1 + fetchers},
	} {
		s := c.Node(step.node)
		s.Signal(syscall.SIGTERM)
		require.Zero(t, s.Wait(kit.ClusterTimeout))
		s.Build = step.build
		c.Start(step.node)
		c.AwaitInSync("t")
		kit.Eventually(t, kit.ClusterTimeout, fmt.Sprint("node 1 has connections: ", step.connections), func() bool {
			return c.Node(1).Metric("strandline_replication_connections") == step.connections
		})
		next := written.Load() + 10
		kit.Eventually(t, kit.ClusterTimeout, "all partitions take writes", func() bool { return written.Load() >= next })
	}

	stopped.Store(true)
	writer.Wait()
	count := int(written.Load())
	require.Equal(t, kit.Numbered("v", count), c.Read("t", 0, count))
	for _, s := range c.Nodes {
		require.NotContains(t, s.Log(), "lagging followers left the ISR")
	}
}
