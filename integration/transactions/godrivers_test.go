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

// franzDriver consumes one record of the input in each transaction, because franz-go
// commits only offsets that it has consumed.
type franzDriver struct {
	bed
	name    string
	session *kgo.GroupTransactSession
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

func (d *saramaDriver) end(commit bool) error {
	if !commit {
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
