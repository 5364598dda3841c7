package recovery

import (
	"encoding/binary"
	"encoding/hex"
	"fmt"
	"math/rand/v2"
	"net/url"
	"strings"
	"testing"

	"strandline/integration/kit/distant"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// writeOrders writes one record of about 1 KB for each number. Its key comes from keyOf.
func (s *site) writeOrders(topic string, from, end int, keyOf func(int) []byte) {
	client := s.client(kgo.DefaultProduceTopic(topic), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProducerBatchMaxBytes(100_000))
	defer client.Close()
	var records []*kgo.Record
	noise, value := rand.NewChaCha8([32]byte{}), make([]byte, 500)
	for n := from; n < end; n++ {
		_, _ = noise.Read(value)
		records = append(records, &kgo.Record{Key: keyOf(n), Value: hex.AppendEncode(nil, value)})
	}
	require.NoError(s.t, client.ProduceSync(s.t.Context(), records...).FirstErr())
}

func orderKey(n int) []byte { return fmt.Appendf(nil, "order-%d", n) }

// remoteBytesOf returns the bytes of batches that the broker serves from the tier during a call.
func (s *site) remoteBytesOf(call func()) int {
	const metric = "strandline_remote_read_bytes_total"
	before := s.Node(1).Metric(metric)
	call()
	return int(s.Node(1).Metric(metric) - before)
}

func (s *site) offsetsOfKey(topic, key string, flags ...string) string {
	s.t.Helper()
	return s.run(append([]string{"consume", topic, "--search", key, "--in", "exact", "--format", "%o "}, flags...)...)
}

// requireIndexed requires that a search finds an order of the topic "orders", and that one for no order reads nothing.
func (s *site) requireIndexed(order int) {
	s.t.Helper()
	require.Equal(s.t, fmt.Sprint(order, " "), s.offsetsOfKey("orders", string(orderKey(order)), "--exit-at-end"))
	require.Zero(s.t, s.remoteBytesOf(func() { require.Empty(s.t, s.offsetsOfKey("orders", "none", "--exit-at-end")) }))
}

func (s *site) dropLocalCopies(topic string, end int64) {
	s.run("topic", "alter", topic, "--config", "local.retention.ms=1")
	kit.Eventually(s.t, kit.ClusterTimeout, "the records leave the disk", func() bool {
		starts, err := s.admin().ListLocalLogStartOffsets(s.t.Context(), topic)
		return err == nil && starts[topic][0].Offset >= end
	})
}

func TestTheKeyIndexThroughATopicsLife(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["console.enable"], store["log.segment.delete.delay.ms"] = "true", "0"
	s := startSite(t, 1, store)
	require.Equal(t, 10, s.Node(1).Feature("strandline.version"))
	s.CreateTopic("orders", 1, 1, "remote.storage.enable=true", "remote.key.index.enable=true")
	require.Equal(t, 11, s.Node(1).Feature("strandline.version"))
	s.writeOrders("orders", 0, 12_000, orderKey)
	s.flush("orders")
	s.run("topic", "alter", "orders", "--config", zstdOn)
	s.writeOrders("orders", 12_000, 14_000, orderKey)
	s.flush("orders")

	t.Log("a damaged index is only a warning, and the repair of damaged records has an index")
	damaged := filesIn(t, dir, ".seg")[0]
	rewriteFile(t, damaged, func(data []byte) []byte {
		footer := data[len(data)-int(binary.BigEndian.Uint32(data[len(data)-16:])):]
		data[binary.BigEndian.Uint64(footer[108:])+30] ^= 1 // the index begins at SegmentBytes
		return data
	})
	require.Contains(t, s.run("tier", "verify", "orders"), "its key index is damaged")
	s.flush("orders")
	rewriteFile(t, damaged, func(data []byte) []byte {
		data[100] ^= 1
		return data
	})
	_, _, code := s.try("tier", "verify", "orders")
	require.Equal(t, 1, code)
	kit.Eventually(t, kit.ClusterTimeout, "the object is repaired", func() bool {
		_, _, code := s.try("tier", "verify", "orders")
		return code == 0
	})
	s.dropLocalCopies("orders", 14_000)

	t.Log("every search reads only a part")
	require.Less(t, s.remoteBytesOf(func() { s.requireIndexed(1500) }), 4<<20)
	require.Less(t, s.Node(1).Metric("strandline_remote_read_ahead_chunks_total"), 3.0)
	require.Less(t, s.remoteBytesOf(func() {
		require.Equal(
			t,
			"13000 ",
			s.offsetsOfKey("orders", "order-13000", "--offset", "2020-01-01", "--until", "2200-01-01"),
		)
	}), 4<<20)
	require.Less(t, s.remoteBytesOf(func() {
		require.Equal(
			t,
			"9000 ",
			s.offsetsOfKey("orders", "order-9000", "--offset", "earliest", "--follow", "--count", "1"),
		)
	}), 4<<20)
	require.Less(t, s.remoteBytesOf(func() {
		query := url.Values{"topic": {"orders"}, "q": {"order-5000"}, "in": {"exact"}}
		_, lines := s.Node(1).Get("/console/records/export?" + query.Encode())
		require.Equal(t, 1, strings.Count(lines, `"offset":5000`), lines)
	}), 4<<20)

	t.Log("an erased key leaves the index")
	require.Less(t, s.remoteBytesOf(func() { s.run("topic", "erase", "orders", "--key", "order-7000") }), 4<<20)
	s.run("topic", "erase", "orders", "--key", "order-7000", "--execute")
	require.Zero(t, s.remoteBytesOf(func() { require.Empty(t, s.offsetsOfKey("orders", "order-7000", "--exit-at-end")) }))
	s.requireIndexed(7001)
	require.Empty(t, s.verified().Bad)

	t.Log("an attached cluster, a move and a recovery keep the index")
	s.flush("orders")
	view := startSite(t, 1, attachedTo(store))
	view.attach("--topic", "orders", "--execute")
	view.requireIndexed(13_000)
	require.Equal(t, 11, view.Node(1).Feature("strandline.version"))
	require.Zero(t, s.Node(1).Stop())
	_, moved := folderStore(t)
	runWithoutBroker(t, append([]string{"tier", "move", moved["remote.store.url"]}, settingFlags("--set", store)...)...)
	s = startSite(t, 1, moved)
	s.recover("--execute")
	s.run("tier", "resume")
	s.requireIndexed(300)

	t.Log("compaction takes such objects")
	s.run(
		"topic",
		"alter",
		"orders",
		"--config",
		"cleanup.policy=compact",
		"--config",
		"max.compaction.lag.ms=1000",
		"--yes",
	)
	s.writeOrders("orders", 12_000, 13_000, orderKey)
	s.flush("orders")
	kit.Eventually(t, kit.ClusterTimeout, "only the newer record is left", func() bool {
		return s.offsetsOfKey("orders", "order-12000", "--exit-at-end") == "14000 "
	})
	require.Equal(t, "300 ", s.offsetsOfKey("orders", "order-300", "--exit-at-end"))
	require.Empty(t, s.verified().Bad)
}

func TestTheKeyIndexServesBinaryKeysAndTheJournalsRecords(t *testing.T) {
	t.Parallel()
	store := distant.Start(t).Properties()
	store["log.remote.key.index.enable"], store["remote.journal.interval.ms"] = "true", "3600000"
	old := startSite(t, 1, store)
	old.CreateTopic("longs", 1, 1)
	longKey := func(n int) []byte { return binary.BigEndian.AppendUint64(nil, uint64(n)<<24) }
	old.writeOrders("longs", 0, 100, longKey)
	old.flush("longs")
	old.writeOrders("longs", 100, 200, longKey)
	kit.Eventually(t, kit.ClusterTimeout, "the journal has started", func() bool {
		return !old.tier("longs").Journal.Behind
	})
	require.Zero(t, old.Node(1).Stop()) // which writes the later records to the journal

	s := startSite(t, 1, store)
	s.recover("--execute")
	for _, n := range []int{7, 150} {
		require.Equal(t, fmt.Sprint(n, " "), s.offsetsOfKey("longs", fmt.Sprintf("% x", longKey(n)), "--exit-at-end"))
	}
	require.Zero(t, s.remoteBytesOf(func() {
		require.Empty(t, s.offsetsOfKey("longs", fmt.Sprintf("% x", longKey(999)), "--exit-at-end"))
	}))
	s.refused(
		"no schema decodes the binary key",
		"consume",
		"longs",
		"--search",
		"4707",
		"--in",
		"exact",
		"--exit-at-end",
	)
}
