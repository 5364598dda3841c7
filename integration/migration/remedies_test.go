package migration

import (
	"bytes"
	"fmt"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// The large batch has 1,100 records of 100 KiB, which is over the mirror's limit of 100 MiB.
const largeBatchRecords = 1100

// batchedRecords is a hook of franz-go that counts the records which have joined a batch.
type batchedRecords struct{ atomic.Int64 }

func (b *batchedRecords) OnProduceRecordPartitioned(*kgo.Record, int32) { b.Add(1) }

// writeUncopyable creates a topic that begins with records which a mirror cannot copy, and returns their number.
// The record "after" follows them.
func (s *side) writeUncopyable(topic string, large bool) (count int) {
	s.t.Helper()
	format, value, count := "1.0", bytes.Repeat([]byte("x"), 100<<10), largeBatchRecords
	if !large {
		format, value, count = "0.10.2", []byte("old"), 3
	}
	s.command("", "topic", "create", topic, "--config", "message.format.version="+format,
		"--config", "message.downconversion.enable=true", "--config", "retention.ms=-1")
	var batched batchedRecords
	client := s.client(kgo.DisableIdempotentWrite(), kgo.ManualFlushing(), kgo.ProducerBatchMaxBytes(200<<20),
		kgo.BrokerMaxWriteBytes(200<<20), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProduceRequestTimeout(waitTimeout), kgo.WithHooks(&batched))
	defer client.Close()
	promise := kgo.AbortingFirstErrPromise(client)
	for range count {
		client.Produce(s.t.Context(), &kgo.Record{Topic: topic, Value: value}, promise.Promise())
	}
	// The client batches records in the background, once it knows the topic. An earlier Flush would split the batch.
	kit.Eventually(s.t, waitTimeout, "all records are batched", func() bool { return batched.Load() == int64(count) })
	require.NoError(s.t, client.Flush(s.t.Context()))
	require.NoError(s.t, promise.Err())
	s.command("", "topic", "alter", topic, "--config", "message.format.version=1.0")
	kit.Eventually(s.t, waitTimeout, "the topic has the new format", func() bool {
		return strings.HasPrefix(s.config(topic, "message.format.version"), "1.0")
	})
	s.command("after\n", "produce", topic)
	return count
}

// awaitEnd waits until a topic ends at an offset, and returns its values.
func (s *side) awaitEnd(topic string, end int) []string {
	s.t.Helper()
	kit.Eventually(s.t, waitTimeout, fmt.Sprint(topic, " ends at ", end), func() bool {
		ends, _ := s.admin.ListEndOffsets(s.t.Context(), topic)
		return ends[topic][0].Offset == int64(end)
	})
	return strings.Fields(s.command("", "consume", topic, "--offset", "earliest", "--exit-at-end"))
}

func TestRemediesForRecordsThatAMirrorCannotCopy(t *testing.T) {
	t.Parallel()
	kit.MirrorMaker(t) // skips before anything starts
	old := kit.NewOldKafka(t, kit.FreeAddr(t), map[string]string{
		"message.max.bytes":        "200000000",
		"socket.request.max.bytes": "200000000",
	})
	old.SetHeap("1G")
	old.Start()
	node := kit.Start(t, map[string]string{"group.initial.rebalance.delay.ms": "0", "auto.create.topics.enable": "false"})
	kafka, strandline := newSide(t, old.Addr), newSide(t, node.Addr)
	uncopyable := map[string]int{}
	for _, topic := range []string{"large-trimmed", "large-copied", "old-trimmed", "old-copied"} {
		uncopyable[topic] = kafka.writeUncopyable(topic, strings.HasPrefix(topic, "large"))
	}
	strandline.command("", "mirror", "create", "old", "--source", old.Addr)

	const remedy = "; leave the topic out with `strandline mirror alter --exclude`, delete it here, and copy it with " +
		"MirrorMaker; or, if they may be lost, delete the records up to there at the source"
	var status string
	t.Cleanup(func() {
		if t.Failed() {
			t.Log("the last status:", status)
		}
	})
	kit.Eventually(t, waitTimeout, "the status names both causes", func() bool {
		status, _, _ = node.CLI("", "mirror", "status", "old")
		return strings.Contains(
			status,
			"large-copied, large-trimmed: the source's next batch is larger than 100 MiB"+remedy,
		) &&
			strings.Contains(status, "old-copied, old-trimmed: the source's next records are not in message format 2"+remedy)
	})

	for _, topic := range []string{"large-trimmed", "old-trimmed"} {
		kafka.command("", "topic", "trim", topic, "--before", fmt.Sprint(uncopyable[topic]), "--execute")
	}
	for _, topic := range []string{"large-trimmed", "old-trimmed"} {
		require.Equal(t, []string{"after"}, strandline.awaitEnd(topic, uncopyable[topic]+1))
	}

	strandline.command("", "mirror", "alter", "old", "--exclude", ".*-copied")
	strandline.command("", "topic", "delete", "large-copied")
	strandline.command("", "topic", "delete", "old-copied")
	startMirror(t, "to-strandline.properties", kafka, strandline, "topics=.*-copied", "replication.factor=1",
		"strandline.offset.storage.replication.factor=1", "strandline.config.storage.replication.factor=1",
		"strandline.status.storage.replication.factor=1", "offset-syncs.topic.replication.factor=1",
		"checkpoints.topic.replication.factor=1", "heartbeats.topic.replication.factor=1")
	for _, topic := range []string{"large-copied", "old-copied"} {
		kit.Eventually(t, waitTimeout, "MirrorMaker creates "+topic+" with its retention", func() bool {
			return strandline.config(topic, "retention.ms") == "-1"
		})
		values := strandline.awaitEnd(topic, uncopyable[topic]+1)
		require.Len(t, values, uncopyable[topic]+1)
		require.Equal(t, "after", values[len(values)-1])
	}
}
