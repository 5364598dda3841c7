package clients

import (
	"context"
	"fmt"
	"path/filepath"
	"testing"
	"time"

	kafkago "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// firstSubscription subscribes to two new topics with kafkajs's defaults, as NestJS does. It then writes to one of
// them, and prints what it reads. A crash of the consumer ends it, even one from which kafkajs would restart.
const firstSubscription = `
const { Kafka, logLevel } = require(process.argv[1])
const [address, name] = process.argv.slice(2)
const kafka = new Kafka({ brokers: [address], logLevel: logLevel.NOTHING })
async function main() {
  const consumer = kafka.consumer({ groupId: name }), producer = kafka.producer()
  consumer.on(consumer.events.CRASH, e => { console.error(e.payload.error); process.exit(1) })
  await consumer.connect()
  await consumer.subscribe({ topics: [name + '-a', name + '-b'], fromBeginning: true })
  await consumer.run({ eachMessage: async ({ message }) => { console.log(String(message.value)); process.exit(0) } })
  await producer.connect()
  await producer.send({ topic: name + '-b', messages: [{ value: 'hello' }] })
}
main()`

// TestFirstUseOfNewTopics runs the two clients that retry the least against each node of a new cluster.
func TestFirstUseOfNewTopics(t *testing.T) {
	t.Parallel()
	for _, size := range []int{1, 3} {
		t.Run(fmt.Sprint(size, " nodes"), func(t *testing.T) {
			c := kit.StartCluster(t, size, map[string]string{"group.initial.rebalance.delay.ms": "0", "num.partitions": "3"})
			for i, addr := range c.Addrs() {
				kafkajs := filepath.Join(kit.NodeClients(t), "kafkajs")
				out, errOut, code := kit.Run(kit.Tool(t, "node"), "-e", firstSubscription, kafkajs, addr, fmt.Sprint("js", i))
				require.Zero(t, code, errOut)
				require.Equal(t, "hello\n", out)
				firstWriteByKafkaGo(t, addr, fmt.Sprint("go", i))
			}
		})
	}
}

// firstWriteByKafkaGo writes to a new topic with a writer, which retries no error of Metadata.
func firstWriteByKafkaGo(t *testing.T, addr, topic string) {
	transport := &kafkago.Transport{}
	defer transport.CloseIdleConnections()
	w := &kafkago.Writer{
		Addr:                   kafkago.TCP(addr),
		Transport:              transport,
		Topic:                  topic,
		AllowAutoTopicCreation: true,
		BatchSize:              1,
		RequiredAcks:           kafkago.RequireAll,
	}
	defer func() { require.NoError(t, w.Close()) }()
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	start := time.Now()
	err := w.WriteMessages(ctx, kafkago.Message{Value: []byte("hello")})
	if err != nil && time.Since(start) >= 3*time.Second { // on a stalled machine, the broker's wait can end first
		require.ErrorIs(t, err, kafkago.LeaderNotAvailable)
		return
	}
	require.NoError(t, err)
}

// TestKafkaGoSeesADeletion asks for a deleted topic with ReadPartitions, which always allows the topic's creation.
func TestKafkaGoSeesADeletion(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 1, nil)
	c.CreateTopic("gone", 1, 1)
	conn, err := kafkago.DialContext(t.Context(), "tcp", c.Addrs()[0])
	require.NoError(t, err)
	defer conn.Close()
	require.NoError(t, conn.DeleteTopics("gone"))
	partitions, err := conn.ReadPartitions("gone")
	require.ErrorIs(t, err, kafkago.UnknownTopicOrPartition)
	require.Empty(t, partitions)
}
