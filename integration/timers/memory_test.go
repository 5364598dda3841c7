package timers

import (
	"fmt"
	"maps"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"
	"weak"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/broker/partition"
)

// Each replica has had a transaction, a group and its topic's periodic tasks. The topic "stays" keeps the connections
// between the brokers open.
func TestRemovedReplicasAreCollected(t *testing.T) {
	kinds := map[string]string{
		"plain":            "",
		"tiered":           tiered + " segment.ms=1000 local.retention.ms=1000",
		"compacted":        compact + " segment.ms=1000",
		"tiered-compacted": tiered + " " + compact + " segment.ms=1000",
	}
	topics := slices.Sorted(maps.Keys(kinds))
	for name, c := range map[string]struct {
		remove func(*cluster)
		from   []int32
	}{
		"deleted": {func(c *cluster) {
			deleted, err := c.admin.DeleteTopics(c.t.Context(), topics...)
			require.NoError(c.t, err)
			require.NoError(c.t, deleted.Error())
		}, []int32{1, 2, 3}},
		"moved": {func(c *cluster) { c.move(topics, 3) }, []int32{1, 2}},
	} {
		remove, from := c.remove, c.from
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := start(t)
				c.createOn("stays", "", 1, 2, 3)
				for _, topic := range topics {
					c.createOn(topic, kinds[topic], 1, 2, 3)
				}
				c.useOnce(topics)
				removed := map[string]weak.Pointer[partition.Partition]{}
				for _, node := range from {
					for _, topic := range topics {
						replica, err := c.Replica(node, topic)
						require.NoError(t, err)
						removed[fmt.Sprint(topic, " on node ", node)] = weak.Make(replica)
					}
				}

				remove(c)
				time.Sleep(rest)
				c.write("stays")
				time.Sleep(allKept)
				runtime.GC()
				runtime.GC() // the second empties the pools
				maps.DeleteFunc(removed, func(_ string, p weak.Pointer[partition.Partition]) bool { return p.Value() == nil })
				require.Empty(t, slices.Sorted(maps.Keys(removed)))
			})
		})
	}
}

// useOnce writes a transaction to the topics, lets it be uploaded and compacted, and reads it in a group.
func (c *cluster) useOnce(topics []string) {
	ctx := c.t.Context()
	producer := c.connect(kgo.TransactionalID("once"))
	require.NoError(c.t, producer.BeginTransaction())
	for _, topic := range topics {
		require.NoError(c.t, producer.ProduceSync(ctx, &kgo.Record{Topic: topic, Key: []byte("k")}).FirstErr())
	}
	require.NoError(c.t, producer.EndTransaction(ctx, kgo.TryCommit))
	for range 2 {
		c.write(topics...)
		time.Sleep(rest)
	}
	consumer := c.connect(kgo.ConsumerGroup("once"), kgo.ConsumeTopics(topics...))
	for read := map[string]bool{}; len(read) < len(topics); {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { read[r.Topic] = true })
	}
	require.NoError(c.t, consumer.CommitUncommittedOffsets(ctx))
	consumer.Close()
}
