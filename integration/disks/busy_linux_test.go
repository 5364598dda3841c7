package disks

import (
	"context"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// TestABusyVolumeIsNotAHungOne lets one producer outrun the volumes of three brokers, until syncs take longer than
// disk.hang.timeout.ms. No broker may step aside, and another topic takes writes. Then one volume really hangs.
func TestABusyVolumeIsNotAHungOne(t *testing.T) {
	var volumes []*volume
	for range 3 { // before the cluster, so that its nodes end before the volumes are unmounted
		volumes = append(volumes, newVolume(t))
	}
	c := kit.NewCluster(t, 3, nil).WithDefaultTimeouts()
	for i, v := range volumes {
		c.Nodes[i].Set("log.dirs", filepath.Join(v.Path, "logs"))
		c.Nodes[i].Set("metadata.log.dir", filepath.Join(v.Path, "metadata"))
	}
	c.Start()
	c.CreateTopic("bulk", 6, 3)
	c.CreateTopic("small", 3, 3)
	for _, v := range volumes {
		t.Cleanup(v.fail) // a node cannot end while it waits for its volume
	}
	stopFlood := flood(t, c, "bulk")
	defer stopFlood()

	partition := int32(0)
	kit.Eventually(t, 5*time.Minute, "each broker has had two syncs of over 10 s", func() bool {
		c.Write("small", partition, "a record")
		partition = (partition + 1) % 3
		kit.Pause(500 * time.Millisecond)
		return min(longSyncs(c.Node(1)), longSyncs(c.Node(2)), longSyncs(c.Node(3))) >= 2
	})
	for _, s := range c.Nodes {
		require.NotContains(t, s.Log(), "the disk hangs")
	}

	volumes[0].hang()
	kit.Eventually(t, time.Minute, "broker 1 notices the hang, long before one sync alone would count", func() bool {
		return c.Node(1).Metric("strandline_disk_hung") > 0
	})
}

// longSyncs counts the syncs that took longer than the default of disk.hang.timeout.ms.
func longSyncs(s *kit.Server) float64 {
	const buckets = "strandline_disk_sync_duration_seconds_bucket"
	all := s.Metric(buckets, `le="+Inf"`)
	return all - s.Metric(buckets, `le="10"`) // read second, so that a short sync in between cannot count
}

// flood writes to a topic as fast as the brokers take it.
func flood(t *testing.T, c *kit.Cluster, topic string) (stop func()) {
	ctx, stop := context.WithCancel(t.Context())
	client := c.Client(kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MaxBufferedRecords(12),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	context.AfterFunc(ctx, client.Close)
	value := make([]byte, mib/2)
	kit.NewWorkers(t).Go(func() {
		for ctx.Err() == nil {
			client.Produce(ctx, &kgo.Record{Topic: topic, Value: value}, nil)
		}
	})
	return stop
}
