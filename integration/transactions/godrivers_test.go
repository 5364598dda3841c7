package transactions

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/IBM/sarama"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// outcomes has a channel for each of a transaction's sends, which yields its error once.
type outcomes []chan error

func (o *outcomes) add() chan<- error {
	outcome := make(chan error, 1)
	*o = append(*o, outcome)
	return outcome
}

// await waits for all outcomes, and forgets them.
func (o *outcomes) await(ctx context.Context) (err error) {
	ctx, cancel := context.WithTimeout(ctx, 2*kit.ClusterTimeout)
	defer cancel()
	for _, outcome := range *o {
		select {
		case failure := <-outcome:
			err = errors.Join(err, failure)
		case <-ctx.Done():
			return ctx.Err()
		}
	}
	*o = nil
	return err
}

// franzDriver consumes one record of the input in each transaction, because franz-go
// commits only offsets that it has consumed.
type franzDriver struct {
	bed
	name    string
	session *kgo.GroupTransactSession
	sent    outcomes
}

func newFranzDriver(b bed, name string) driver { return &franzDriver{bed: b, name: name} }

func (d *franzDriver) init() (err error) {
	if d.session != nil {
		d.session.Close()
	}
	d.session, err = kgo.NewGroupTransactSession(kgo.SeedBrokers(d.addrs...), kgo.TransactionalID(d.name),
		kgo.ConsumerGroup(d.name),
		kgo.InstanceID(d.name), kgo.ConsumeTopics("input"), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.MetadataMinAge(100*time.Millisecond), kgo.FetchMaxPartitionBytes(1), kgo.WithContext(d.t.Context()))
	require.NoError(d.t, err)
	d.t.Cleanup(d.session.Close)
	_, _, err = d.session.Client().ProducerID(d.t.Context())
	return err
}

func (d *franzDriver) write(value int, offset int64) error {
	fetched := d.session.PollRecords(d.t.Context(), 1)
	if err := errors.Join(fetched.Err(), d.session.Begin()); err != nil {
		return err
	}
	require.Equal(d.t, offset-1, fetched.Records()[0].Offset, "the group's position")
	var records []*kgo.Record
	for partition := range int32(driverPartitions) {
		records = append(records, &kgo.Record{Topic: d.name, Partition: partition, Value: fmt.Append(nil, value)})
	}
	return d.session.ProduceSync(d.t.Context(), records...).FirstErr()
}

func (d *franzDriver) begin() error {
	d.sent = nil
	return d.session.Begin()
}

func (d *franzDriver) send(partition int32, values []string) error {
	for _, value := range values {
		outcome := d.sent.add()
		record := &kgo.Record{Topic: d.name, Partition: partition, Value: []byte(value)}
		d.session.Produce(d.t.Context(), record, func(_ *kgo.Record, err error) { outcome <- err })
	}
	return nil
}

func (d *franzDriver) flush() error { return d.sent.await(d.t.Context()) }

func (d *franzDriver) end(commit bool) error {
	committed, err := d.session.End(d.t.Context(), kgo.TransactionEndTry(commit))
	if err == nil && committed != commit {
		return errors.New("the session aborted instead")
	}
	return err
}

func (d *franzDriver) read(partition int32, _ int64) ([]string, error) {
	return d.values(d.name, partition, kgo.ReadCommitted()), nil
}

type saramaDriver struct {
	bed
	name     string
	config   *sarama.Config
	producer sarama.SyncProducer
	sent     outcomes
	// lastSend is closed when the latest send has returned.
	lastSend chan struct{}
	// written and committed are the last such values. Sarama's consumer hides its position.
	written, committed string
}

func newSaramaDriver(b bed, name string) driver {
	c := sarama.NewConfig()
	c.Version, c.Net.MaxOpenRequests, c.Consumer.IsolationLevel = sarama.MaxVersion, 1, sarama.ReadCommitted
	c.Producer.Idempotent, c.Producer.RequiredAcks, c.Producer.Return.Successes = true, sarama.WaitForAll, true
	c.Producer.Transaction.ID, c.Producer.Partitioner = name, sarama.NewManualPartitioner
	d := &saramaDriver{bed: b, name: name, config: c}
	b.t.Cleanup(d.close)
	return d
}

func (d *saramaDriver) close() {
	if d.lastSend != nil {
		<-d.lastSend // a send would panic on a closed producer
	}
	if d.producer != nil {
		_ = d.producer.Close()
	}
}

func (d *saramaDriver) init() (err error) {
	d.close()
	d.producer, err = sarama.NewSyncProducer(d.addrs, d.config)
	return err
}

func (d *saramaDriver) write(value int, offset int64) error {
	if err := d.producer.BeginTxn(); err != nil {
		return err
	}
	d.written = strconv.Itoa(value)
	for partition := range int32(driverPartitions) {
		if _, _, err := d.producer.SendMessage(&sarama.ProducerMessage{
			Topic:     d.name,
			Partition: partition,
			Value:     sarama.StringEncoder(d.written),
		}); err != nil {
			return err
		}
	}
	return d.producer.AddOffsetsToTxn(map[string][]*sarama.PartitionOffsetMetadata{
		"input": {{Offset: offset, LeaderEpoch: -1}},
	}, d.name)
}

func (d *saramaDriver) begin() error { return d.producer.BeginTxn() }

// send waits in the background for the send before it, which keeps their order.
func (d *saramaDriver) send(partition int32, values []string) error {
	var messages []*sarama.ProducerMessage
	for _, value := range values {
		messages = append(
			messages,
			&sarama.ProducerMessage{Topic: d.name, Partition: partition, Value: sarama.StringEncoder(value)},
		)
	}
	outcome := d.sent.add()
	previous, done := d.lastSend, make(chan struct{})
	d.lastSend = done
	go func() {
		defer close(done)
		if previous != nil {
			<-previous
		}
		outcome <- d.producer.SendMessages(messages)
	}()
	return nil
}

func (d *saramaDriver) flush() error { return d.sent.await(d.t.Context()) }

func (d *saramaDriver) end(commit bool) error {
	if !commit {
		_ = d.flush() // a send must not run beside the abort
		return d.producer.AbortTxn()
	}
	d.committed = d.written
	return d.producer.CommitTxn()
}

func (d *saramaDriver) read(partition int32, _ int64) (values []string, err error) {
	consumer, err := sarama.NewConsumer(d.addrs, d.config)
	if err != nil {
		return nil, err
	}
	defer consumer.Close()
	reader, err := consumer.ConsumePartition(d.name, partition, 0)
	if err != nil {
		return nil, err
	}
	defer reader.Close()
	ctx, cancel := context.WithTimeout(d.t.Context(), kit.ClusterTimeout)
	defer cancel()
	for {
		select {
		case m := <-reader.Messages():
			values = append(values, string(m.Value))
			if string(m.Value) == d.committed {
				return values, nil
			}
		case <-ctx.Done():
			return values, ctx.Err()
		}
	}
}
