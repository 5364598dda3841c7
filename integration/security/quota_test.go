package security

import (
	"encoding/json"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

func quotaCLI(t *testing.T, s *kit.Server, args ...string) string {
	t.Helper()
	out, stderr, code := s.CLI("", append([]string{"quota"}, args...)...)
	require.Zero(t, code, stderr)
	return out
}

// quotaWrite produces uncompressed records of 10 kB, each in a batch of its own.
func quotaWrite(t *testing.T, addr, clientID, topic string, partition int32, count int) {
	t.Helper()
	c, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ClientID(clientID), kgo.AllowAutoTopicCreation(),
		kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	require.NoError(t, err)
	defer c.Close()
	for range count {
		require.NoError(t, c.ProduceSync(t.Context(),
			&kgo.Record{Topic: topic, Partition: partition, Value: make([]byte, 10_000)}).FirstErr())
	}
}

func TestQuotasSlowAClientAndLoseNothing(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"quota.window.num": "2"})
	quotaCLI(t, s, "set", "--client-id", "slow", "producer_byte_rate=100kB", "consumer_byte_rate=100000")
	require.Regexp(t, `--client-id slow +producer_byte_rate +100000 `, quotaCLI(t, s, "list"))

	began := time.Now()
	quotaWrite(t, s.Addr, "slow", "t", 0, 40)
	require.Greater(t, time.Since(began), 1500*time.Millisecond)

	c, err := kgo.NewClient(kgo.SeedBrokers(s.Addr), kgo.ClientID("slow"), kgo.ConsumeTopics("t"))
	require.NoError(t, err)
	defer c.Close()
	began = time.Now()
	for next := int64(0); next < 40; {
		fetches := c.PollFetches(t.Context())
		require.NoError(t, fetches.Err())
		for _, r := range fetches.Records() {
			require.Equal(t, next, r.Offset)
			next++
		}
	}
	require.Greater(t, time.Since(began), 1500*time.Millisecond)
	require.Regexp(t, `CONNECTIONS\nANONYMOUS +slow `, quotaCLI(t, s, "top"))

	quotaCLI(t, s, "remove", "--client-id", "slow", "producer_byte_rate")
	require.NotContains(t, quotaCLI(t, s, "list", "--client-id", "slow"), "producer")
	quotaCLI(t, s, "remove", "--client-id", "slow")
	require.Empty(t, quotaCLI(t, s, "list"))
	for _, args := range []string{
		"set producer_byte_rate=1", "set --user a speed=1", "set --user a request_percentage=0", "top --by size",
	} {
		_, stderr, code := s.CLI("", strings.Fields("quota "+args)...)
		require.Equal(t, 2, code, stderr)
	}
	_, stderr, code := s.CLI("", "quota", "set", "--user", "a", "connection_creation_rate=1")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "connection_creation_rate")
}

func TestQuotaDelaysOnTheWire(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"quota.window.size.seconds": "100"})
	quotaWrite(t, s.Addr, "free", "t", 0, 3)
	quotaCLI(t, s, "set", "--client-id", "raw", "consumer_byte_rate=11", "controller_mutation_rate=0.01")

	c := kit.Dial(t, s.Addr)
	first := c.Call(kit.Fetch(12, "t", 0, 0, 1<<20)).(*kmsg.FetchResponse)
	require.InDelta(t, 10_500, len(first.Topics[0].Partitions[0].RecordBatches), 500, "the size is capped")
	const longestDelay = 5 * time.Second // of a fetch
	began := time.Now()
	second := c.Call(kit.Fetch(12, "t", 0, 1, 1<<20)).(*kmsg.FetchResponse)
	// A response reports what is left of the delay.
	left := time.Duration(second.ThrottleMillis) * time.Millisecond
	require.LessOrEqual(t, left, longestDelay)
	require.GreaterOrEqual(t, left, longestDelay-time.Since(began))
	require.Empty(t, second.Topics)
	third := kit.Fetch(12, "t", 0, 1, 1<<20)
	c.Send(third)
	// The quota must go within the delay. On a busy machine, a command can take longer to start.
	removed := kit.Dial(t, s.Addr).Call(&kmsg.AlterClientQuotasRequest{Entries: []kmsg.AlterClientQuotasRequestEntry{{
		Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "client-id", Name: new("raw")}},
		Ops:    []kmsg.AlterClientQuotasRequestEntryOp{{Key: "consumer_byte_rate", Remove: true}},
	}}})
	require.Zero(t, removed.(*kmsg.AlterClientQuotasResponse).Entries[0].ErrorCode)
	removedInTime := time.Since(began) < longestDelay
	resp, err := c.Receive(third)
	require.NoError(t, err)
	if !removedInTime { // after a stall, that fetch may still have met the quota
		resp = c.Call(third)
	}
	require.Greater(t, len(resp.(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches), 20_000)

	create := func(replicas int16, names ...string) *kmsg.CreateTopicsResponse {
		req := &kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 10_000}
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.CreateTopicsRequestTopic{
				Topic:             name,
				NumPartitions:     3,
				ReplicationFactor: replicas,
			})
		}
		return kit.Dial(t, s.Addr).Call(req).(*kmsg.CreateTopicsResponse)
	}
	require.Equal(t, kerr.InvalidReplicationFactor.Code, create(5, "refunded").Topics[0].ErrorCode)
	created := create(1, "a", "b")
	require.Zero(t, created.Topics[0].ErrorCode)
	require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, created.Topics[1].ErrorCode)
	require.Greater(t, created.ThrottleMillis, int32(200_000))
	deleted := kit.Dial(t, s.Addr).
		Call(&kmsg.DeleteTopicsRequest{Version: 5, TopicNames: []string{"a"}}).(*kmsg.DeleteTopicsResponse)
	require.Equal(t, kerr.ThrottlingQuotaExceeded.Code, deleted.Topics[0].ErrorCode)
	require.EqualValues(t, 2, s.Metric("strandline_quota_throttled_total", `quota="controller_mutation_rate"`))
	automatic := &kmsg.MetadataRequest{
		Version:                9,
		AllowAutoTopicCreation: true,
		Topics:                 []kmsg.MetadataRequestTopic{{Topic: new("c")}},
	}
	require.Greater(t, kit.Dial(t, s.Addr).Call(automatic).(*kmsg.MetadataResponse).ThrottleMillis, int32(100_000))

	quotaCLI(t, s, "set", "--client-id", "raw", "request_percentage=0.00000001")
	require.Positive(t,
		kit.Dial(t, s.Addr).Call(&kmsg.MetadataRequest{Version: 9}).(*kmsg.MetadataResponse).ThrottleMillis)
}

func TestCostlyRequestsAreChargedTheirWork(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, nil)
	quotaWrite(t, s.Addr, "free", "t", 0, 1)
	quotaCLI(t, s, "set", "--client-id", "raw", "request_percentage=1")
	zeros := kit.Produce(9, "t", 0, oneRecord(recordbatch.Options{Codec: recordbatch.Gzip}, make([]byte, 16<<20)))
	zeros.Topics[0].Partitions = slices.Repeat(zeros.Topics[0].Partitions, 100)
	r := kit.Dial(t, s.Addr)
	wait := kit.Fetch(12, "t", 0, 1, 1<<20)
	wait.MaxWaitMillis = 500
	r.Call(wait)
	require.Zero(t, r.Call(&kmsg.ApiVersionsRequest{Version: 2}).(*kmsg.ApiVersionsResponse).ThrottleMillis,
		"waiting is no work")
	resp := r.Call(zeros).(*kmsg.ProduceResponse)
	require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode)
	require.Greater(t, resp.ThrottleMillis, int32(1000))
}

func TestQuotaTopSumsTheBrokersAndNodesAreNotThrottled(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("t", 3, 3)
	c.AwaitInSync("t")
	s := c.Node(1)
	quotaCLI(t, s, "set", "--default-user", "consumer_byte_rate=1") // would stop followers
	for p := range int32(3) {
		quotaWrite(t, s.Addr, "big", "t", p, 2)
	}
	quotaWrite(t, s.Addr, "small", "t", 0, 3)
	var top []report.Client
	for line := range strings.Lines(quotaCLI(t, s, "top", "--limit", "2", "-o", "json")) {
		top = append(top, report.Client{})
		require.NoError(t, json.Unmarshal([]byte(line), &top[len(top)-1]))
	}
	require.Equal(t, []string{"big", "small"}, []string{top[0].ClientID, top[1].ClientID})
	require.GreaterOrEqual(t, top[0].ProducedBytes, int64(60_000))
	for _, n := range c.Nodes {
		require.Zero(t, n.Metric("strandline_quota_throttled_total", `quota="consumer_byte_rate"`))
	}
}

func TestQuotasWithKafkaConfigsAndTheJavaProducer(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, map[string]string{"quota.window.num": "3"})
	tool := func(class, args string) string {
		out, stderr, code := kit.KafkaTool(t, "", "org.apache.kafka.tools."+class,
			append(strings.Fields(args), "--bootstrap-server", s.Addr)...)
		require.Zero(t, code, stderr)
		return out
	}
	tool("ConfigCommand", "--alter --entity-type clients --entity-name java --add-config producer_byte_rate=200000")
	require.Contains(t, quotaCLI(t, s, "list"), "--client-id java")
	out := tool("ProducerPerformance",
		"--topic t --num-records 3000 --record-size 1000 --throughput -1 --print-metrics --command-property client.id=java")
	require.Regexp(t, `3000 records sent, (1|2)\d\d\.\d+ records/sec`, out)
	require.Regexp(t, `produce-throttle-time-max:\S+ *: [1-9]`, out)
}
