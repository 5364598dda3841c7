package transactions

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// retrier has an idempotent producer of one library for each of its topics. It sends the values to all of them at
// once, each also as the key and in a header, and waits for the outcomes. A topic's name is LIBRARY_CODEC_KIND.
type retrier func(values []string) error

func startRetrier(t *testing.T, library string, addrs, topics []string) retrier {
	args := append([]string{strings.Join(addrs, ",")}, topics...)
	switch library {
	case "java":
		return processRetrier(kit.JavaClient(t, "testdata/Retrier.java", args...))
	case "kafkajs":
		return processRetrier(kit.NodeProgram(t, "testdata/retrier.js", args...))
	case "franz-go":
		return eachTopic(topics, func(topic string) retrier { return franzRetrier(t, addrs, topic) })
	case "sarama":
		return eachTopic(topics, func(topic string) retrier { return saramaRetrier(t, addrs, topic) })
	}
	return processRetrier(kit.PythonProgram(t, "testdata/retrier.py", append([]string{library}, args...)...))
}

// processRetrier sends the values as a line. The answer is "ok", or an error.
func processRetrier(talk *kit.Talk) retrier {
	return func(values []string) error { return driverProcess{talk}.do("%s", strings.Join(values, " ")) }
}

func eachTopic(topics []string, start func(topic string) retrier) retrier {
	var all []retrier
	for _, topic := range topics {
		all = append(all, start(topic))
	}
	return func(values []string) (err error) {
		results := make(chan error)
		for _, send := range all {
			go func() { results <- send(values) }()
		}
		for range all {
			err = errors.Join(err, <-results)
		}
		return err
	}
}

func codecOf(topic string) string { return strings.Split(topic, "_")[1] }

func franzRetrier(t *testing.T, addrs []string, topic string) retrier {
	codec := map[string]kgo.CompressionCodec{
		"none":   kgo.NoCompression(),
		"gzip":   kgo.GzipCompression(),
		"snappy": kgo.SnappyCompression(),
		"lz4":    kgo.Lz4Compression(),
		"zstd":   kgo.ZstdCompression(),
	}[codecOf(topic)]
	client := bed{t, addrs}.client(kgo.ProducerBatchCompression(codec), kgo.WithContext(t.Context()))
	t.Cleanup(client.Close)
	return func(values []string) error {
		var records []*kgo.Record
		for _, value := range values {
			v := []byte(value)
			records = append(records, &kgo.Record{
				Topic:   topic,
				Key:     v,
				Value:   v,
				Headers: []kgo.RecordHeader{{Key: "h", Value: v}},
			})
		}
		return client.ProduceSync(t.Context(), records...).FirstErr()
	}
}

func saramaRetrier(t *testing.T, addrs []string, topic string) retrier {
	c := sarama.NewConfig()
	c.Version = sarama.MaxVersion
	c.Net.MaxOpenRequests = 1
	c.Metadata.Full = false
	c.Producer.Idempotent = true
	c.Producer.RequiredAcks = sarama.WaitForAll
	c.Producer.Return.Successes = true
	c.Producer.Retry.Max = 100 // outlasts a restart
	c.Producer.Retry.Backoff = 500 * time.Millisecond
	require.NoError(t, c.Producer.Compression.UnmarshalText([]byte(codecOf(topic))))
	producer, err := sarama.NewSyncProducer(addrs, c)
	require.NoError(t, err)
	t.Cleanup(func() { _ = producer.Close() })
	return func(values []string) error {
		var messages []*sarama.ProducerMessage
		for _, value := range values {
			messages = append(messages, &sarama.ProducerMessage{
				Topic:   topic,
				Key:     sarama.StringEncoder(value),
				Value:   sarama.StringEncoder(value),
				Headers: []sarama.RecordHeader{{Key: []byte("h"), Value: []byte(value)}},
			})
		}
		return producer.SendMessages(messages)
	}
}
