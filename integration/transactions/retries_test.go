package transactions

import (
	"context"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	shopify "github.com/Shopify/sarama"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// withheldAnswers holds back the successful answers to Produce while it is active, and then loses them.
type withheldAnswers struct {
	mu     sync.Mutex
	until  context.Context // nil before the first begin
	topics map[string]bool
}

func (w *withheldAnswers) begin(ctx context.Context) (lose func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.topics = map[string]bool{}
	w.until, lose = context.WithCancel(ctx)
	return lose
}

func (w *withheldAnswers) rule(topic string) (deliver bool) {
	w.mu.Lock()
	until := w.until
	active := until != nil && until.Err() == nil
	if active {
		w.topics[topic] = true
	}
	w.mu.Unlock()
	if active {
		<-until.Done()
	}
	return !active
}

func (w *withheldAnswers) topicCount() int {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.topics)
}

// retryTopics returns a topic for each codec and each way in which brokers change or carry a batch.
func retryTopics(library string) (topics []kmsg.CreateTopicsRequestTopic) {
	codecs := []string{"gzip"}
	if kit.AllCases() {
		codecs = []string{"none", "gzip", "snappy", "lz4", "zstd"}
	}
	for _, codec := range codecs {
		otherCodec := "zstd"
		if codec == otherCodec {
			otherCodec = "lz4"
		}
		for kind, config := range map[string][2]string{
			"stamped":      {"message.timestamp.type", "LogAppendTime"},
			"recompressed": {"compression.type", otherCodec},
			"compacted":    {"cleanup.policy", "compact"},
			"bucket":       {"write.path", "bucket"},
		} {
			topics = append(topics, kmsg.CreateTopicsRequestTopic{
				Topic:             library + "_" + codec + "_" + kind,
				NumPartitions:     -1,
				ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{1, 2, 3}}},
				Configs:           []kmsg.CreateTopicsRequestTopicConfig{{Name: config[0], Value: &config[1]}},
			})
		}
	}
	return topics
}

// TestTrueRetriesAreStoredOnce loses an answer of each producer after its batch was stored. The retry goes to the same
// leader, to another one, or to one that has restarted. No send may fail, and no record may be doubled.
func TestTrueRetriesAreStoredOnce(t *testing.T) {
	t.Parallel()
	for _, l := range libraries("kafkajs") {
		t.Run(l.name, func(t *testing.T) { retryLostAnswers(t, l.name) })
	}
}

func retryLostAnswers(t *testing.T, library string) {
	c := kit.NewCluster(t, 3, map[string]string{
		"remote.store.url":             "file://" + t.TempDir(),
		"bucket.write.min.bytes":       "0",
		"bucket.write.timeout.ms":      "20000",
		"bucket.write.adaptive.enable": "false",
		"client.zone.networks":         kit.Zone(3) + "=127.0.0.0/8",
	}).InZones()
	var withheld withheldAnswers
	addrs := behindLossyProxy(t, c, withheld.rule)
	c.Start()
	create := &kmsg.CreateTopicsRequest{
		Version:       5,
		TimeoutMillis: int32(kit.ClusterTimeout.Milliseconds()),
		Topics:        retryTopics(library),
	}
	var topics []string
	for _, created := range kit.Dial(t, c.Addrs()[0]).Call(create).(*kmsg.CreateTopicsResponse).Topics {
		require.Zero(t, created.ErrorCode, created.Topic)
		topics = append(topics, created.Topic)
	}
	c.AwaitInSync(topics...)
	send := startRetrier(t, library, addrs, topics)

	var want []string
	loseAnswers := func(name string, meanwhile func()) {
		// Some clients compress only what gets smaller.
		values := kit.Numbered(name+strings.Repeat(".", 200), 3)
		want = append(want, values...)
		lose, sender := withheld.begin(t.Context()), kit.NewWorkers(t)
		defer lose()
		sender.Go(func() { assert.NoError(t, send(values), name) })
		kit.Eventually(t, kit.ClusterTimeout, "each topic has stored a batch", func() bool {
			return withheld.topicCount() == len(topics)
		})
		meanwhile()
		lose()
		sender.Wait()
	}
	loseAnswers("same-leader", func() { c.RequireBundledBy(3) })
	loseAnswers("restart", func() {
		c.KillAll()
		c.Start()
		c.AwaitInSync(topics...)
	})
	loseAnswers("other-leader", func() {
		// A restart may have spread the leaders. Each is stopped in turn, so all partitions get another one.
		for _, leader := range leadersOf(c, topics) {
			c.Node(leader).Restart(false)
			c.AwaitInSync(topics...)
		}
	})
	for topic, values := range readWhole(t, c, topics...) {
		assert.Equal(t, want, values, topic)
	}
}

func leadersOf(c *kit.Cluster, topics []string) (leaders []int32) {
	for _, topic := range topics {
		leaders = append(leaders, c.Leader(topic, 0))
	}
	slices.Sort(leaders)
	return slices.Compact(leaders)
}

// readWhole returns the values in partition 0 of each topic, which must have no markers.
func readWhole(t *testing.T, c *kit.Cluster, topics ...string) map[string][]string {
	var ends kadm.ListedOffsets
	bed{t, c.Addrs()}.await("the ends are listed", func(ctx context.Context, client *kgo.Client) bool {
		var err error
		ends, err = kadm.NewClient(client).ListEndOffsets(ctx, topics...)
		return err == nil && ends.Error() == nil && len(ends) == len(topics)
	})
	values := map[string][]string{}
	for _, topic := range topics {
		values[topic] = c.Read(topic, 0, int(ends[topic][0].Offset))
	}
	return values
}

// TestOldSaramaLosesNothingAcknowledged: after a lost answer, sarama before 1.48 can send other records under the
// sequence numbers of a stored batch.
func TestOldSaramaLosesNothingAcknowledged(t *testing.T) {
	kit.OnlyLong(t)
	t.Parallel()
	c := kit.NewCluster(t, 1, nil)
	var answers atomic.Int64
	addrs := behindLossyProxy(t, c, func(string) bool { return answers.Add(1)%6 != 0 })
	c.Start()
	c.CreateTopic("events", 1, 1)
	config := shopify.NewConfig()
	config.Version = shopify.MaxVersion
	config.Net.MaxOpenRequests = 1
	config.Producer.Idempotent = true
	config.Producer.RequiredAcks = shopify.WaitForAll
	config.Producer.Return.Successes = true
	config.Producer.Flush.MaxMessages = 1
	producer, err := shopify.NewAsyncProducer(addrs, config)
	require.NoError(t, err)
	defer producer.Close()

	values, sender := kit.Numbered("event", 300), kit.NewWorkers(t)
	sender.Go(func() {
		for _, value := range values {
			producer.Input() <- &shopify.ProducerMessage{Topic: "events", Value: shopify.StringEncoder(value)}
			kit.Pause(20 * time.Millisecond) // some records must arrive during the wait for a retry
		}
	})
	var acknowledged []string
	for range values {
		select {
		case m := <-producer.Successes():
			acknowledged = append(acknowledged, string(m.Value.(shopify.StringEncoder)))
		case <-producer.Errors():
		}
	}
	sender.Wait()
	stored := readWhole(t, c, "events")["events"]
	t.Logf("%d records were acknowledged, and %d stored", len(acknowledged), len(stored))
	require.Greater(t, len(acknowledged), 30)
	require.Empty(t, slices.DeleteFunc(acknowledged, func(v string) bool { return slices.Contains(stored, v) }))
}
