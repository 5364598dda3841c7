package seams

import (
	"cmp"
	"fmt"
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/tiering/recovery"
)

// shareGroup keeps share.auto.offset.reset=latest, so a queue that began again would skip records.
const shareGroup = "couriers"

func queueFact(topic string, partition int32) fact {
	return fact{topic, fmt.Sprint("queue of partition ", partition)}
}

// job names a record, also in a topic that has been emptied and has reused its offsets.
func job(topic string, partition int32, r *kgo.Record) string {
	return fmt.Sprintf("%q=%q at offset %d of %s-%d", r.Key, r.Value, r.Offset, topic, partition)
}

func (c *cluster) queues() map[fact]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition {
	req := &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: shareGroup}},
	}
	queues := map[fact]kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition{}
	for _, t := range get(c, func() (*kmsg.DescribeShareGroupOffsetsResponse, error) {
		return req.RequestWith(ctx, c.client)
	}).Groups[0].Topics {
		for _, p := range t.Partitions {
			queues[queueFact(t.Topic, p.Partition)] = p
		}
	}
	return queues
}

func (c *cluster) startQueue(topic string, partition int32) {
	offsets := kadm.OffsetsList{{
		Topic:     topic,
		Partition: partition,
		At:        c.offsetAt(topic, partition, earliest),
	}}.Offsets()
	c.await("starting a queue", func() error {
		answers, err := c.AlterShareGroupOffsets(ctx, shareGroup, offsets)
		return cmp.Or(err, answers.Error())
	})
}

// workOnQueues takes all that the queues of some topics have, and leaves a part unfinished.
// Each record in the log must come unless it was accepted before.
func workOnQueues(w *world) {
	for _, t := range w.subject.topics().Sorted() {
		if w.chance(2) {
			continue
		}
		n, spared := w.rng.Int32N(int32(len(t.Partitions))), w.rng.Uint64()&w.rng.Uint64()
		w.note("%s works on %s-%d", shareGroup, t.Topic, n)
		w.both(func(c *cluster) {
			// The last partition goes first. Otherwise it would get a queue without a start, which a recovery starts.
			for _, p := range []int32{int32(len(t.Partitions)) - 1, n} {
				if _, started := c.queues()[queueFact(t.Topic, p)]; !started {
					c.startQueue(t.Topic, p)
				}
			}
			came := c.take(t.Topic, n, spared)
			c.await("reading "+t.Topic, func() error {
				records, err := c.read(t.Topic, n, c.offsetAt(t.Topic, n, earliest), c.offsetAt(t.Topic, n, latest))
				for _, r := range records {
					name := job(t.Topic, n, r)
					require.True(w.t, came[name] || c.accepted[name], "the queue on %s skips %s", c.name, name)
				}
				return err
			})
		})
	}
}

// take acquires every available record in one session. It releases a record if its offset's
// bit is set in spared, but never uses up the record's attempts. It accepts the others.
func (c *cluster) take(topic string, partition int32, spared uint64) (came map[string]bool) {
	const accept, release = 1, 2
	id, leader := c.topics()[topic].ID, c.leader(topic, partition)
	fetch := &kmsg.ShareFetchRequest{
		GroupID:       new(shareGroup),
		MemberID:      new("courier"),
		MaxWaitMillis: 300,
		MinBytes:      1,
		MaxBytes:      1 << 20,
		MaxRecords:    500,
		BatchSize:     500,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: id, Partitions: []kmsg.ShareFetchRequestTopicPartition{{Partition: partition}},
		}},
	}
	var acks []kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch
	came = map[string]bool{}
	for more := true; more; fetch.ShareSessionEpoch++ {
		p := get(c,
			func() (*kmsg.ShareFetchResponse, error) { return fetch.RequestWith(ctx, leader) }).Topics[0].Partitions[0]
		fetched, _ := kgo.ProcessFetchPartition(kgo.ProcessFetchPartitionOpts{},
			&kmsg.FetchResponseTopicPartition{RecordBatches: p.Records}, kgo.DefaultDecompressor(), nil)
		require.NoError(c.t, fetched.Err)
		for _, a := range p.AcquiredRecords {
			for offset := a.FirstOffset; offset <= a.LastOffset; offset++ {
				verdict := int8(accept)
				if spared>>(offset%64)&1 == 1 && a.DeliveryCount < 4 {
					verdict = release
				}
				if i := slices.IndexFunc(fetched.Records, func(r *kgo.Record) bool { return r.Offset == offset }); i >= 0 {
					name := job(topic, partition, fetched.Records[i])
					came[name], c.accepted[name] = true, verdict == accept
				}
				acks = append(acks, kmsg.ShareAcknowledgeRequestTopicPartitionAcknowledgementBatch{
					FirstOffset:      offset,
					LastOffset:       offset,
					AcknowledgeTypes: []int8{verdict},
				})
			}
		}
		more = len(p.AcquiredRecords) > 0
	}
	last := &kmsg.ShareAcknowledgeRequest{
		GroupID:           fetch.GroupID,
		MemberID:          fetch.MemberID,
		ShareSessionEpoch: fetch.ShareSessionEpoch,
		Topics: []kmsg.ShareAcknowledgeRequestTopic{
			{
				TopicID: id, Partitions: []kmsg.ShareAcknowledgeRequestTopicPartition{{
					Partition: partition, AcknowledgementBatches: acks,
				}},
			},
		},
	}
	send := func() (*kmsg.ShareAcknowledgeResponse, error) { return last.RequestWith(ctx, leader) }
	get(c, send)
	last.ShareSessionEpoch, last.Topics = -1, nil // the releases of a closing request would wait
	get(c, send)
	return came
}

// portrayQueues shows start and lag. Under compaction these depend on when the cleaner ran.
func portrayQueues(w *world, c *cluster, p portrait) error {
	twins := w.twin.topics()
	for f, q := range c.queues() {
		p[f] = "started"
		if twins.Has(f.topic) && !w.twin.configs(f.topic).compacts() {
			p[f] = fmt.Sprintf("starts at %d with a lag of %d", q.StartOffset, q.Lag)
		}
	}
	return nil
}

// lastQueue returns the highest partition of a topic that has a queue in a portrait.
func lastQueue(p portrait, t kadm.TopicDetail) (partition int32, found bool) {
	for n := int32(len(t.Partitions)) - 1; n >= 0; n-- {
		if p[queueFact(t.Topic, n)] != "" {
			return n, true
		}
	}
	return 0, false
}

// concedeQueues takes the queues of an emptied topic to its end. It begins with the highest partition, because a
// group's first reset in a topic gives queues to the partitions above.
func concedeQueues(w *world, plan *recovery.Plan, before portrait) {
	for _, name := range w.emptied(plan) {
		for n := int32(len(w.twin.topics()[name].Partitions)) - 1; n >= 0; n-- {
			if before[queueFact(name, n)] != "" {
				w.twin.startQueue(name, n)
			}
		}
	}
}
