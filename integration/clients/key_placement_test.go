package clients

import (
	"os/exec"
	"strings"
	"testing"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// TestTombstonesFollowEachClientsKeys has more partitions than a sample reads, on three leaders.
func TestTombstonesFollowEachClientsKeys(t *testing.T) {
	t.Parallel()
	c, keys := kit.StartCluster(t, 3, nil), kit.Numbered("user", 100)
	for name, write := range map[string]func(t *testing.T, topic string){
		"sarama": func(t *testing.T, topic string) {
			config := sarama.NewConfig()
			config.Producer.Return.Successes, config.Producer.RequiredAcks = true, sarama.WaitForAll
			config.Producer.Compression = sarama.CompressionGZIP
			p, err := sarama.NewSyncProducer(c.Addrs(), config)
			require.NoError(t, err)
			defer p.Close()
			var messages []*sarama.ProducerMessage
			for _, key := range keys {
				messages = append(messages,
					&sarama.ProducerMessage{Topic: topic, Key: sarama.StringEncoder(key), Value: sarama.StringEncoder("v")})
			}
			require.NoError(t, p.SendMessages(messages))
		},
		"kafka-go": func(t *testing.T, topic string) {
			transport := &kafkago.Transport{}
			defer transport.CloseIdleConnections()
			w := &kafkago.Writer{
				Addr:         kafkago.TCP(c.Addrs()...),
				Transport:    transport,
				Topic:        topic,
				Balancer:     &kafkago.Hash{},
				RequiredAcks: kafkago.RequireAll,
			}
			defer w.Close()
			var messages []kafkago.Message
			for _, key := range keys {
				messages = append(messages, kafkago.Message{Key: []byte(key), Value: []byte("v")})
			}
			require.NoError(t, w.WriteMessages(t.Context(), messages...))
		},
		"kcat": func(t *testing.T, topic string) {
			cmd := exec.CommandContext(t.Context(), kit.Tool(t, "kcat"), "-P", "-b", c.Node(1).Addr, "-t", topic, "-K=")
			cmd.Stdin = strings.NewReader(strings.Join(keys, "=v\n") + "=v\n")
			out, err := cmd.CombinedOutput()
			require.NoError(t, err, "%s", out)
		},
	} {
		t.Run(name, func(t *testing.T) {
			c.CreateTopic(name, 11, 3, "cleanup.policy=compact")
			c.AwaitInSync(name)
			write(t, name)
			_, stderr, code := c.Node(2).CLI(strings.Join(keys, "=NULL\n")+"=NULL\n",
				"produce", name, "--key-separator", "=", "--null-marker", "NULL")
			require.Zero(t, code, stderr)
			out, stderr, code := c.Node(3).CLI("", "consume", name, "--exit-at-end", "-f", `%p:%k\n`)
			require.Zero(t, code, stderr)
			records := map[string]int{}
			for place := range strings.FieldsSeq(out) {
				records[place]++
			}
			require.Len(t, records, len(keys))
			require.Len(t, strings.Fields(out), 2*len(keys))
		})
	}
}
