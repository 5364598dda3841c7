package clients

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/IBM/sarama"
	kafkago "github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"
)

// writerVariable has the client id of a member that also writes, as member.py describes.
const writerVariable = "STRANDLINE_TEST_WRITER"

// goWriters write until the process ends. They return only if they cannot begin.
var goWriters = map[string]func(v *voice) error{
	"franz-go": franzWriter,
	"sarama":   saramaWriter,
	"kafka-go": kafkaGoWriter,
}

// records yields the numbers and values of a writer, at a steady pace and without end.
func (v *voice) records() iter.Seq2[int, []byte] {
	return func(yield func(int, []byte) bool) {
		tick := time.Tick(50 * time.Millisecond)
		for n := 0; yield(n, fmt.Append(nil, v.writer, " ", n)); n++ {
			<-tick
		}
	}
}

func franzWriter(v *voice) error {
	cl, err := kgo.NewClient(kgo.SeedBrokers(strings.Split(v.addr, ",")...), kgo.ClientID(v.writer),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(500*time.Millisecond))
	if err != nil {
		return err
	}
	for n, value := range v.records() {
		cl.Produce(context.Background(), &kgo.Record{Topic: v.topic, Partition: int32(n % groupPartitions), Value: value},
			func(r *kgo.Record, err error) {
				if err != nil {
					v.say("failed", err)
					return
				}
				v.say("wrote", n, r.Offset)
			})
	}
	return nil
}

func saramaWriter(v *voice) error {
	c := sarama.NewConfig()
	c.Version, c.ClientID, c.Net.MaxOpenRequests = sarama.V4_0_0_0, v.writer, 1
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Producer.Return.Successes = true, sarama.WaitForAll, true
	c.Producer.Partitioner, c.Producer.Retry.Max = sarama.NewManualPartitioner, 500
	p, err := sarama.NewAsyncProducer(strings.Split(v.addr, ","), c)
	if err != nil {
		return err
	}
	go func() {
		for {
			select {
			case m := <-p.Successes():
				v.say("wrote", m.Metadata, m.Offset)
			case err := <-p.Errors():
				v.say("failed", err)
			}
		}
	}()
	for n, value := range v.records() {
		p.Input() <- &sarama.ProducerMessage{
			Topic:     v.topic,
			Partition: int32(n % groupPartitions),
			Value:     sarama.ByteEncoder(value),
			Metadata:  n,
		}
	}
	return nil
}

// kafkaGoWriter has no idempotence, and one request in flight for each partition.
func kafkaGoWriter(v *voice) error {
	w := &kafkago.Writer{
		Addr:         kafkago.TCP(strings.Split(v.addr, ",")...),
		Topic:        v.topic,
		Transport:    &kafkago.Transport{ClientID: v.writer},
		RequiredAcks: kafkago.RequireAll,
		Async:        true,
		BatchTimeout: 500 * time.Millisecond,
		MaxAttempts:  500,
		Balancer: kafkago.BalancerFunc(func(m kafkago.Message, _ ...int) int {
			return m.WriterData.(int) % groupPartitions
		}),
		Completion: func(messages []kafkago.Message, err error) {
			if err != nil {
				v.say("failed", err)
				return
			}
			for _, m := range messages {
				v.say("wrote", m.WriterData, m.Offset)
			}
		},
	}
	for n, value := range v.records() {
		if err := w.WriteMessages(context.Background(), kafkago.Message{Value: value, WriterData: n}); err != nil {
			v.say("failed", err)
		}
	}
	return nil
}
