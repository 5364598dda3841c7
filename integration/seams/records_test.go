package seams

import (
	"encoding/binary"
	"fmt"
	"hash/crc32"
	"strconv"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// producer is an idempotent or a transactional one, so a repeated request adds no record.
type producer struct {
	transaction *string
	*kmsg.InitProducerIDResponse
}

func (c *cluster) newProducer(transaction *string) producer {
	req := kmsg.NewPtrInitProducerIDRequest()
	req.TransactionalID, req.TransactionTimeoutMillis = transaction, 60000
	return producer{
		transaction, get(c, func() (*kmsg.InitProducerIDResponse, error) { return req.RequestWith(ctx, c.client) }),
	}
}

// produce sends a producer's first batch to a partition. It is raw, because a client
// library would cut the batches of the two clusters at different records.
func (c *cluster) produce(p producer, topic string, partition int32, now time.Time, records []kmsg.Record) {
	req := produceRequest(p, topic, partition, now, records)
	get(c, func() (kmsg.Response, error) { return c.leader(topic, partition).Request(ctx, req) })
}

func produceRequest(
	p producer, topic string, partition int32, now time.Time, records []kmsg.Record,
) *kmsg.ProduceRequest {
	const lengthEnd, crcStart, crcEnd, transactional = 12, 17, 21, 0x10
	batch := kmsg.RecordBatch{
		Magic:                2,
		PartitionLeaderEpoch: -1,
		FirstTimestamp:       now.UnixMilli(),
		MaxTimestamp:         now.UnixMilli(),
		NumRecords:           int32(len(records)),
		LastOffsetDelta:      int32(len(records) - 1),
		ProducerID:           p.ProducerID,
		ProducerEpoch:        p.ProducerEpoch,
	}
	if p.transaction != nil {
		batch.Attributes = transactional
	}
	for i, r := range records {
		r.OffsetDelta = int32(i)
		r.Length = int32(len(r.AppendTo(nil)) - 1)
		batch.Records = r.AppendTo(batch.Records)
	}
	batch.Length = int32(len(batch.AppendTo(nil)) - lengthEnd)
	bytes := batch.AppendTo(nil)
	binary.BigEndian.PutUint32(bytes[crcStart:], crc32.Checksum(bytes[crcEnd:], crc32.MakeTable(crc32.Castagnoli)))
	return &kmsg.ProduceRequest{
		TransactionID: p.transaction,
		Acks:          -1,
		Topics: []kmsg.ProduceRequestTopic{
			{Topic: topic, Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: partition, Records: bytes}}},
		},
	}
}

// write sends a batch to each partition: values and tombstones of a few keys, and records
// without a key if the policy takes them. With nil it uses new idempotent producers.
func (w *world) write(t kadm.TopicDetail, producers map[*cluster]producer) {
	keyless := !w.twin.configs(t.Topic).has("compact")
	batches := make([][]kmsg.Record, len(t.Partitions))
	for n := range batches {
		for range 1 + w.rng.IntN(8) {
			r := kmsg.Record{Key: fmt.Append(nil, "key", w.rng.IntN(8)), Value: fmt.Appendf(nil, "%064x", w.rng.Uint64())}
			switch kind := w.rng.IntN(6); {
			case kind == 0:
				r.Value = nil
			case kind == 1 && keyless:
				r.Key = nil
			}
			batches[n] = append(batches[n], r)
		}
	}
	w.note("write to %s", t.Topic)
	for _, c := range []*cluster{w.subject, w.twin} {
		p, given := producers[c]
		if !given {
			p = c.newProducer(nil)
		}
		for n, records := range batches {
			c.produce(p, t.Topic, int32(n), w.now(), records)
		}
	}
}

func writeRecords(w *world) {
	for _, t := range w.subject.topics().Sorted() {
		if !w.chance(4) {
			w.write(t, nil)
		}
	}
}

// repeatSequence has a producer store two different batches under one sequence number.
func repeatSequence(w *world) {
	t, ok := w.anyTopic()
	if !ok {
		return
	}
	w.note("repeat a sequence number in %s", t.Topic)
	for _, c := range []*cluster{w.subject, w.twin} {
		p := c.newProducer(nil)
		for _, name := range []string{"first", "other"} {
			c.produce(p, t.Topic, 0, w.now(), []kmsg.Record{{Key: []byte(name), Value: []byte(name)}})
		}
	}
}

// transact commits or aborts records and a group's offset. Another producer writes meanwhile.
func transact(w *world) {
	t, ok := w.anyTopic()
	if !ok {
		return
	}
	id, group, commit := pick(w, "billing", "shipping"), pick(w, groups...), w.chance(2)
	w.note("a transaction of %s in %s and %s; commit: %v", id, t.Topic, group, commit)
	producers := map[*cluster]producer{w.subject: w.subject.newProducer(&id), w.twin: w.twin.newProducer(&id)}
	w.write(t, producers)
	w.write(t, nil)
	w.both(func(c *cluster) {
		p := producers[c]
		for _, req := range []kmsg.Request{
			&kmsg.TxnOffsetCommitRequest{
				TransactionalID: id,
				ProducerID:      p.ProducerID,
				ProducerEpoch:   p.ProducerEpoch,
				Group:           group,
				Generation:      -1,
				Topics: []kmsg.TxnOffsetCommitRequestTopic{
					{
						Topic:      t.Topic,
						Partitions: []kmsg.TxnOffsetCommitRequestTopicPartition{{Offset: 1, LeaderEpoch: -1, Metadata: &group}},
					},
				},
			},
			&kmsg.EndTxnRequest{
				TransactionalID: id,
				ProducerID:      p.ProducerID,
				ProducerEpoch:   p.ProducerEpoch,
				Commit:          commit,
			},
		} {
			get(c, func() (kmsg.Response, error) { return c.client.Request(ctx, req) })
		}
		c.newProducer(&id) // this waits for the markers, which take offsets
	})
}

func flushSometimes(w *world) {
	if w.chance(2) {
		w.note("flush")
		w.both((*cluster).flush)
	}
}

func (c *cluster) offsetAt(topic string, partition int32, timestamp int64) int64 {
	req := &kmsg.ListOffsetsRequest{
		ReplicaID:     -1,
		TimeoutMillis: 10000,
		Topics: []kmsg.ListOffsetsRequestTopic{
			{
				Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{
					Partition:          partition,
					CurrentLeaderEpoch: -1,
					Timestamp:          timestamp,
				}},
			},
		},
	}
	resp := get(c, func() (*kmsg.ListOffsetsResponse, error) { return req.RequestWith(ctx, c.leader(topic, partition)) })
	return resp.Topics[0].Partitions[0].Offset
}

func deleteRecords(w *world) {
	t, ok := w.anyTopic()
	if !ok || !w.twin.configs(t.Topic).has("delete") {
		return
	}
	o := kadm.Offset{Topic: t.Topic, Partition: w.rng.Int32N(int32(len(t.Partitions)))}
	o.At = w.twin.offsetAt(o.Topic, o.Partition, latest) * pick(w, int64(1), 2, 4) / 4
	w.note("delete the records of %s-%d before %d", o.Topic, o.Partition, o.At)
	w.both(func(c *cluster) {
		defer c.setProtection(c.lift(o.Topic), true)
		get(c, func() (kadm.DeleteRecordsResponses, error) {
			return c.DeleteRecords(ctx, kadm.OffsetsList{o}.Offsets())
		})
	})
}

// Timestamps of ListOffsets.
const latest, earliest = -1, -2

// read returns the committed records of a range of offsets.
func (c *cluster) read(topic string, partition int32, from, to int64) ([]*kgo.Record, error) {
	return c.readAt(kgo.ReadCommitted(), topic, partition, from, to)
}

func (c *cluster) readAt(
	level kgo.IsolationLevel, topic string, partition int32, from, to int64,
) (records []*kgo.Record, _ error) {
	for began := time.Now(); from < to; {
		p := kmsg.NewFetchRequestTopicPartition()
		p.Partition, p.FetchOffset, p.PartitionMaxBytes = partition, from, 1<<20
		req := kmsg.NewPtrFetchRequest()
		req.MinBytes, req.MaxWaitMillis = 1, 500
		if level == kgo.ReadCommitted() {
			req.IsolationLevel = 1
		}
		req.Topics = []kmsg.FetchRequestTopic{{Topic: topic, Partitions: []kmsg.FetchRequestTopicPartition{p}}}
		resp, err := req.RequestWith(ctx, c.leader(topic, partition))
		if err = refusal(resp, err); err != nil || time.Since(began) > waitTimeout {
			// retention may have passed the reader
			return nil, fmt.Errorf("%w: reading %s-%d at %d: %w", errNotYet, topic, partition, from, err)
		}
		opts := kgo.ProcessFetchPartitionOpts{Offset: from, IsolationLevel: level}
		fetched, next := kgo.ProcessFetchPartition(opts, &resp.Topics[0].Partitions[0], kgo.DefaultDecompressor(), nil)
		require.NoError(c.t, fetched.Err)
		records, from = append(records, fetched.Records...), next
	}
	return records, nil
}

// portrayRecords shows each record. Of a topic that the twin compacts it shows the last
// value of each key, since the others go at no fixed time. The twin's configs also say
// what retention and compaction must have removed by now.
func portrayRecords(w *world, c *cluster, p portrait) error {
	twins := w.twin.topics()
	for name, t := range c.topics() {
		if !twins.Has(name) {
			continue
		}
		rules := w.twin.configs(name)
		passed := func(key string, r *kgo.Record) bool {
			limit, _ := strconv.ParseInt(rules.all[key], 10, 64)
			return limit >= 0 && w.now().Sub(r.Timestamp).Milliseconds() > limit
		}
		for n := range t.Partitions {
			start, end := c.offsetAt(name, n, earliest), c.offsetAt(name, n, latest)
			p[offsetsFact(name, n)] = fmt.Sprint(start, " to ", end)
			records, err := c.read(name, n, start, end)
			if err != nil {
				return err
			}
			last := map[string]*kgo.Record{}
			for _, r := range records {
				at := fact{name, fmt.Sprintf("partition %d, offset %3d", n, r.Offset)}
				if rules.has("delete") && passed("retention.ms", r) {
					return fmt.Errorf("%w: %s: %s has outlived retention.ms", errNotYet, name, at.what)
				}
				if rules.compacts() {
					if dead := last[string(r.Key)]; w.aged && (dead != nil || r.Key == nil) &&
						passed("max.compaction.lag.ms", r) {
						return fmt.Errorf("%w: %s: a dead record up to %s has outlived max.compaction.lag.ms",
							errNotYet, name, at.what)
					}
					at.what, last[string(r.Key)] = fmt.Sprintf("partition %d, %s", n, r.Key), r
					delete(p, at)
					if r.Key == nil || r.Value == nil {
						continue
					}
				}
				p[at] = fmt.Sprintf("%q=%q at offset %d of %s",
					r.Key, r.Value, r.Offset, r.Timestamp.UTC().Format(time.DateOnly))
			}
		}
	}
	return nil
}
