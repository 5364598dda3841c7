package main

import (
	"context"
	"crypto/sha256"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	valueBytes = 256 << 10
	// distinctKeys is the number of records after which the keys repeat.
	distinctKeys = 4
)

// A digest stands for a record in comparisons.
type digest struct {
	offset int64
	key    string
	sum    string
}

func digestOf(r *kgo.Record) digest {
	return digest{r.Offset, string(r.Key), fmt.Sprintf("%.8x", sha256.Sum256(r.Value))}
}

func (b *broker) connect(t *testing.T, opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(b.addr))...)
	require.NoError(t, err)
	return client
}

// write appends records with values from random to a topic of one partition.
func (b *broker) write(t *testing.T, topic string, count int, random *rand.ChaCha8) (written []digest) {
	client := b.connect(t, kgo.ProducerBatchCompression(kgo.NoCompression()))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	for i := range count {
		record := &kgo.Record{Topic: topic, Key: fmt.Append(nil, i%distinctKeys), Value: make([]byte, valueBytes)}
		_, _ = random.Read(record.Value) // it never fails
		require.NoError(t, client.ProduceSync(ctx, record).FirstErr())
		written = append(written, digestOf(record))
	}
	return written
}

// read returns a topic's records from its start through the offset last.
func (b *broker) read(t *testing.T, topic string, last int64) (records []digest) {
	client := b.connect(t, kgo.ConsumeTopics(topic))
	defer client.Close()
	ctx, cancel := context.WithTimeout(t.Context(), waitLimit)
	defer cancel()
	for len(records) == 0 || records[len(records)-1].offset < last {
		fetches := client.PollFetches(ctx)
		require.NoError(t, fetches.Err(), "after %d records of %s", len(records), topic)
		for record := range fetches.RecordsAll() {
			records = append(records, digestOf(record))
		}
	}
	return records
}

// starts returns the first offset of a topic, and the first that is on the broker's disk.
func (b *broker) starts(t *testing.T, topic string) (start, localStart int64) {
	admin := kadm.NewClient(b.connect(t))
	defer admin.Close()
	first := func(offsets kadm.ListedOffsets, err error) int64 {
		require.NoError(t, err)
		require.NoError(t, offsets.Error())
		return offsets[topic][0].Offset
	}
	start = first(admin.ListStartOffsets(t.Context(), topic))
	localStart = first(admin.ListLocalLogStartOffsets(t.Context(), topic))
	return start, localStart
}
