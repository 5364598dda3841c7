package cluster

import (
	"bytes"
	"context"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// placed is a cluster whose topics have one partition on chosen brokers.
type placed struct {
	*kit.Cluster
	t *testing.T
}

func startPlaced(t *testing.T) placed {
	return placed{
		kit.StartCluster(t, 3, map[string]string{"log.cleaner.backoff.ms": "50", "auto.leader.rebalance.enable": "false"}),
		t,
	}
}

// create makes a topic that its first replica leads.
func (p placed) create(topic string, configs map[string]string, replicas ...int32) {
	rt := kmsg.CreateTopicsRequestTopic{Topic: topic, NumPartitions: -1, ReplicationFactor: -1}
	rt.ReplicaAssignment = []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}}
	for name, value := range configs {
		rt.Configs = append(rt.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: name, Value: &value})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, rt)
	resp, err := req.RequestWith(p.t.Context(), p.Client())
	require.NoError(p.t, err)
	require.NoError(p.t, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
	p.AwaitInSync(topic)
}

func (p placed) deleteBelow(topic string, offset int64) {
	var below kadm.Offsets
	below.AddOffset(topic, 0, offset, -1)
	deleted, err := kadm.NewClient(p.Client()).DeleteRecords(p.t.Context(), below)
	require.NoError(p.t, err)
	require.NoError(p.t, deleted.Error())
	require.Equal(p.t, offset, deleted[topic][0].LowWatermark)
}

// offsets returns the log start offset and the high watermark.
func (p placed) offsets(topic string) (both [2]int64) {
	admin := kadm.NewClient(p.Client())
	for i, list := range []func(context.Context, ...string) (kadm.ListedOffsets, error){
		admin.ListStartOffsets, admin.ListEndOffsets,
	} {
		kit.Eventually(p.t, kit.ClusterTimeout, "offsets are listed", func() bool {
			listed, err := list(p.t.Context(), topic)
			both[i] = listed[topic][0].Offset
			return err == nil && listed.Error() == nil
		})
	}
	return both
}

func (p placed) folder(node int32, topic string) string {
	return filepath.Join(p.Node(node).Dir, "logs", topic+"-0")
}

// stores reports whether a node's segments may contain the text.
func (p placed) stores(node int32, topic, text string) bool {
	names, err := filepath.Glob(filepath.Join(p.folder(node, topic), "*.log"))
	require.NoError(p.t, err)
	return slices.ContainsFunc(names, func(name string) bool {
		data, err := os.ReadFile(name)
		return err != nil || bytes.Contains(data, []byte(text))
	})
}

// Broker 2 is away while records and a key are deleted, and then takes over from broker 1.
func TestDeletionsHoldOnTheNextLeader(t *testing.T) {
	c := startPlaced(t)
	topics := []string{"emptied", "inside-a-batch", "just-before"}
	for _, topic := range topics {
		c.create(topic, nil, 1, 2, 3)
		c.Write(topic, 0, kit.Numbered("old", 10)...)
	}
	c.create("keys", map[string]string{
		"cleanup.policy":            "compact",
		"internal.segment.bytes":    "200",
		"min.cleanable.dirty.ratio": "0.01",
		"delete.retention.ms":       "1",
	}, 1, 2, 3)
	client := c.Client(kgo.ProducerBatchCompression(kgo.NoCompression()))
	put := func(key string, value []byte) {
		require.NoError(t,
			client.ProduceSync(t.Context(), &kgo.Record{Topic: "keys", Key: []byte(key), Value: value}).FirstErr())
	}
	put("deleted-key", []byte("deleted"))
	put("kept-key", []byte("kept"))
	require.Zero(t, c.Node(2).Stop())
	require.True(t, c.stores(2, "keys", "deleted-key"))

	for _, topic := range topics {
		c.Write(topic, 0, kit.Numbered("new", 10)...)
	}
	c.deleteBelow("emptied", 20) // RP-05
	c.deleteBelow("inside-a-batch", 15)
	put("deleted-key", nil)
	kit.Eventually(t, kit.ClusterTimeout, "the leader and its follower remove the tombstone", func() bool {
		put("filler", []byte("filler"))
		return !c.stores(1, "keys", "deleted-key") && !c.stores(3, "keys", "deleted-key")
	})

	c.Start(2)
	c.AwaitInSync(append(topics, "keys")...)
	require.False(t, c.stores(2, "keys", "deleted-key"))
	c.deleteBelow("just-before", 17)
	c.Node(1).Kill()
	c.Leader("keys", 0)
	c.Start(1)
	c.AwaitInSync(append(topics, "keys")...)
	for topic, start := range map[string]int64{"emptied": 20, "inside-a-batch": 15, "just-before": 17} {
		c.moveLeader(topic, 2, 3)
		require.Equal(t, [2]int64{start, 20}, c.offsets(topic), topic)
		c.Write(topic, 0, "last")
		want := append(kit.Numbered("new", 10)[start-10:], "last")
		require.Equal(t, want, c.Read(topic, 0, len(want)))
	}
	c.moveLeader("keys", 2, 3)
	require.Equal(t, "kept", c.Read("keys", 0, 1)[0])
}

// moveLeader reassigns a topic and has the first replica lead.
func (p placed) moveLeader(topic string, replicas ...int32) {
	admin := kadm.NewClient(p.Client())
	_, err := admin.AlterPartitionAssignments(p.t.Context(), kadm.AlterPartitionAssignmentsReq{topic: {0: replicas}})
	require.NoError(p.t, err)
	kit.Eventually(p.t, kit.ClusterTimeout, "the first replica leads", func() bool {
		_, err := admin.ElectLeaders(p.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
		return err == nil && p.Leader(topic, 0) == replicas[0]
	})
}

// RP-07, and then an eligible replica that comes back from an orderly stop without its folder.
func TestBelowMinISRAndAVanishedFolder(t *testing.T) {
	c := startPlaced(t)
	two := map[string]string{"min.insync.replicas": "2"}
	c.create("single", two, 1)
	c.Write("single", 0, "the minimum is at most the replication factor")
	c.create("pair", two, 1, 2)
	c.Write("pair", 0, "committed")
	require.Zero(t, c.Node(2).Stop())
	kit.Eventually(t, kit.ClusterTimeout, "the ISR shrinks", func() bool {
		return c.Node(1).Metric("strandline_under_min_isr_partitions") == 1
	})

	produce := func(acks kgo.Acks) error {
		client := c.Client(kgo.RequiredAcks(acks), kgo.DisableIdempotentWrite(), kgo.RecordRetries(3))
		return client.ProduceSync(t.Context(), &kgo.Record{Topic: "pair", Value: []byte("alone")}).FirstErr()
	}
	require.ErrorIs(t, produce(kgo.AllISRAcks()), kerr.NotEnoughReplicas)
	require.NoError(t, produce(kgo.LeaderAck()))
	require.Equal(t, [2]int64{0, 1}, c.offsets("pair"))

	require.Zero(t, c.Node(1).Stop())
	require.NoError(t, os.RemoveAll(c.folder(2, "pair")))
	c.Start(2)
	require.EqualValues(t, -1, kit.PartitionsOf(c.Metadata(2), "pair")[0].Leader)
	c.Start(1)
	c.AwaitInSync("pair")
	c.moveLeader("pair", 2, 1)
	require.Equal(t, []string{"committed", "alone"}, c.Read("pair", 0, 2))
}

// A replica that lost an old segment copies it again. If it alone has the newest records,
// a stale replica must not take over and make it truncate them.
func TestLostSegment(t *testing.T) {
	c := startPlaced(t)
	for topic, peer := range map[string]int32{"mended": 3, "only-copy": 2} {
		c.create(topic, map[string]string{"min.insync.replicas": "1", "internal.segment.bytes": "100"}, 1, peer)
		c.Write(topic, 0, "oldest")
		c.Write(topic, 0, "older")
	}
	require.Zero(t, c.Node(2).Stop())
	c.Write("only-copy", 0, "newest")
	require.Zero(t, c.Node(1).Stop())
	for _, topic := range []string{"mended", "only-copy"} {
		require.NoError(t, os.Remove(filepath.Join(c.folder(1, topic), "00000000000000000000.log")))
	}
	c.Start(1, 2)
	c.AwaitInSync("mended")
	require.True(t, c.stores(1, "mended", "oldest"))
	require.EqualValues(t, -1, kit.PartitionsOf(c.Metadata(2), "only-copy")[0].Leader)
	require.True(t, c.stores(1, "only-copy", "newest"))
}
