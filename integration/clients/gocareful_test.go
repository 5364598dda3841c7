package clients

import (
	"context"
	"strconv"
	"sync"
	"time"

	"github.com/IBM/sarama"
	"github.com/segmentio/kafka-go"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// carefulGo is a producer or a consumer that does what testdata/careful.py does, until ctx ends.
type carefulGo func(ctx context.Context, l *ledger) error

// eachValue calls send with numbers at a steady pace, until ctx ends.
func eachValue(ctx context.Context, send func(value string)) {
	for n := 0; ctx.Err() == nil; n++ {
		send(strconv.Itoa(n))
		kit.Pause(10 * time.Millisecond)
	}
}

func carefulFranzProducer(ctx context.Context, l *ledger) error {
	producer, err := kgo.NewClient(kgo.SeedBrokers(l.addrs...))
	if err != nil {
		return err
	}
	defer producer.Close()
	eachValue(ctx, func(value string) {
		r := &kgo.Record{Topic: l.topic, Key: []byte(value), Value: []byte(value)}
		producer.Produce(l.t.Context(), r, func(_ *kgo.Record, err error) { l.noteWrite(value, err) })
	})
	return producer.Flush(l.t.Context())
}

func carefulFranzConsumer(ctx context.Context, l *ledger) error {
	consumer, err := kgo.NewClient(kgo.SeedBrokers(l.addrs...), kgo.ConsumerGroup(l.topic), kgo.ConsumeTopics(l.topic))
	if err != nil {
		return err
	}
	defer consumer.Close()
	for ctx.Err() == nil {
		consumer.PollFetches(ctx).EachRecord(func(r *kgo.Record) { l.note("read", string(r.Value)) })
	}
	return nil
}

func carefulSaramaProducer(ctx context.Context, l *ledger) error {
	config := sarama.NewConfig()
	config.Producer.RequiredAcks = sarama.WaitForAll
	config.Producer.Retry.Max = 100
	config.Producer.Return.Successes = true
	producer, err := sarama.NewSyncProducer(l.addrs, config)
	if err != nil {
		return err
	}
	var sends sync.WaitGroup
	eachValue(ctx, func(value string) {
		m := &sarama.ProducerMessage{Topic: l.topic, Key: sarama.StringEncoder(value), Value: sarama.StringEncoder(value)}
		sends.Go(func() {
			_, _, err := producer.SendMessage(m)
			l.noteWrite(value, err)
		})
	})
	sends.Wait()
	return producer.Close()
}

type carefulSaramaHandler struct{ l *ledger }

func (carefulSaramaHandler) Setup(sarama.ConsumerGroupSession) error   { return nil }
func (carefulSaramaHandler) Cleanup(sarama.ConsumerGroupSession) error { return nil }

func (h carefulSaramaHandler) ConsumeClaim(s sarama.ConsumerGroupSession, claim sarama.ConsumerGroupClaim) error {
	for m := range claim.Messages() {
		h.l.note("read", string(m.Value))
		s.MarkMessage(m, "")
	}
	return nil
}

func carefulSaramaConsumer(ctx context.Context, l *ledger) error {
	config := sarama.NewConfig()
	config.Consumer.Offsets.Initial = sarama.OffsetOldest
	consumer, err := sarama.NewConsumerGroup(l.addrs, l.topic, config)
	if err != nil {
		return err
	}
	for ctx.Err() == nil {
		if err := consumer.Consume(ctx, []string{l.topic}, carefulSaramaHandler{l}); err != nil {
			l.note("repeated", err.Error())
			kit.Pause(100 * time.Millisecond)
		}
	}
	return consumer.Close()
}

func carefulKafkaGoProducer(ctx context.Context, l *ledger) error {
	transport := &kafka.Transport{} // the default one would outlive the test
	defer transport.CloseIdleConnections()
	producer := &kafka.Writer{
		Addr:         kafka.TCP(l.addrs...),
		Topic:        l.topic,
		Transport:    transport,
		RequiredAcks: kafka.RequireAll,
		MaxAttempts:  30,
	}
	var sends sync.WaitGroup
	eachValue(ctx, func(value string) {
		sends.Go(func() { l.noteWrite(value, producer.WriteMessages(l.t.Context(), kafka.Message{Value: []byte(value)})) })
	})
	sends.Wait()
	return producer.Close()
}

func carefulKafkaGoConsumer(ctx context.Context, l *ledger) error {
	consumer := kafka.NewReader(kafka.ReaderConfig{
		Brokers:        l.addrs,
		GroupID:        l.topic,
		Topic:          l.topic,
		CommitInterval: time.Second, // a busy machine cannot commit each record
	})
	for ctx.Err() == nil {
		m, err := consumer.FetchMessage(ctx)
		if err == nil {
			l.note("read", string(m.Value))
			err = consumer.CommitMessages(ctx, m)
		}
		if err != nil && ctx.Err() == nil {
			l.note("repeated", err.Error())
		}
	}
	return consumer.Close()
}
