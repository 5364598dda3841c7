package delivery

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/integration/kit/chaos"
)

func (w *world) kill(node int32) { w.Inject(chaos.Fault{Kind: chaos.Kill, Node: node, Abrupt: true}) }

// awaitInSync waits until every broker knows that all replicas of "jobs" are in the ISR.
func (w *world) awaitInSync() {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("jobs")}}}
	w.AwaitMetadata() // an older image may still list a replica that has left the ISR
	w.await("all replicas are in sync", func() bool {
		resp, err := req.RequestWith(ctx, w.client)
		if err != nil {
			return false
		}
		partitions := kit.PartitionsOf(resp, "jobs")
		return len(partitions) == 1 && len(partitions[0].ISR) == len(partitions[0].Replicas)
	})
	w.AwaitMetadata()
}

func (w *world) deleteRecords(below int64) {
	var offsets kadm.Offsets
	offsets.AddOffset("jobs", 0, below, -1)
	deleted, err := w.admin.DeleteRecords(ctx, offsets)
	require.NoError(w, err)
	require.NoError(w, deleted.Error())
}

// GR-21: a new leader that started inside a batch gave an offset to two members.
func TestNewLeaderGoesOnInsideABatch(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		_, first, second := w.coordinator()
		w.create("jobs", []int32{first, second})
		w.write(1, 10)
		ann, lost := w.member("ann", first), w.member("lost", second)
		resp := lost.send(lost.request(1))
		w.is(kerr.NotLeaderForPartition.Message, w.said(resp))
		w.is(first, resp.Topics[0].Partitions[0].CurrentLeader.LeaderID)
		w.is(first, resp.NodeEndpoints[0].NodeID)
		w.is("0-6#1", ann.fetch(7))
		w.is("", ann.acknowledge(ack(0, 4, accept, accept, accept, release, accept)))

		w.kill(first)
		w.is("3-3#2 5-6#1", lost.awaitRecords(3))
		w.is("7-9#1", w.member("bob", second).fetch(5))
	})
}

// GR-23: a lock that ended or a log start that moved during a save undid an acceptance.
func TestAcceptanceOutlastsAnOutageOfTheCoordinator(t *testing.T) {
	run(t, 3, map[string]string{"offsets.topic.replication.factor": "1"}, func(w *world) {
		coordinator, leader, _ := w.coordinator()
		w.create("jobs", []int32{leader})
		w.write(3, 5)
		ann, bob := w.member("ann", leader), w.member("bob", leader)
		w.is("0-9#1", ann.fetch(10))
		w.is("10-10#1", bob.fetch(1))
		elapse(20 * time.Second)
		w.is("", bob.acknowledge(ack(10, 10, renew)))

		w.kill(coordinator)
		w.is("REQUEST_TIMED_OUT", ann.acknowledge(ack(4, 7, accept)))
		w.is("", bob.fetch(10)) // nothing is delivered while the save is overdue
		w.deleteRecords(2)
		elapse(6 * time.Second) // the rest of the first locks end
		w.Start(coordinator, false)
		w.is("2-3#2 8-9#2 11-14#1", bob.awaitRecords(20))
		w.is("", bob.acknowledge(ack(2, 3, accept), ack(8, 14, accept)))
		w.is([2]int64{15, 0}, w.stored())
	})
}

func TestOffsetsReusedAfterAnUncleanElectionAreDelivered(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		_, first, second := w.coordinator()
		w.create("jobs", []int32{first, second}, "unclean.leader.election.enable=true", "min.insync.replicas=1")
		w.write(1, 5)
		w.Inject(chaos.Fault{Kind: chaos.Stop, Node: second})
		w.write(1, 5)
		ann := w.member("ann", first)
		w.is("0-9#1", ann.fetch(10))
		w.is("", ann.acknowledge(ack(0, 9, accept)))

		w.kill(first)
		w.Start(second, false)
		w.client = w.connect()
		w.write(1, 8)
		w.is("5-12#1", w.member("bob", second).awaitRecords(20))
	})
}

func TestFollowerOfABucketTopicServesItsZone(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		third, leader, follower := w.coordinator()
		w.create("jobs", []int32{leader, follower, third}, kit.BucketTopic, "remote.storage.enable=true")
		w.write(2, 5)
		near, far := w.member("near", follower), w.member("far", leader)
		w.is("0-2#1", near.awaitRecords(3))
		w.is("3-6#1", far.fetch(4))
		w.is("7-9#1", near.fetch(10, ack(0, 1, accept)))
		near.wait = 15_000
		waiting := near.request(10)
		near.Send(waiting)
		w.is("", far.acknowledge(ack(3, 4, release, accept)))
		resp, err := near.Receive(waiting)
		require.NoError(w, err)
		w.is("3-3#2", w.said(resp.(*kmsg.ShareFetchResponse)))

		w.Inject(chaos.Fault{Kind: chaos.Stop, Node: third}) // a new leader epoch and a new coordinator
		w.is("", near.acknowledge(ack(2, 3, accept)))
		w.Start(third, false)
		require.NoError(w, w.AwaitReady(waitTimeout))
		w.kill(follower)
		w.is("7-9#2", far.awaitRecords(10))

		w.Start(follower, false)
		require.NoError(w, w.AwaitReady(waitTimeout))
		w.awaitInSync() // a client is only sent to a replica in the ISR
		require.NoError(w, far.Close())
		served := servers{}
		client := w.connect(kgo.ClientID("zone="+kit.Zone(follower)), kgo.ShareGroup(groupID), kgo.ConsumeTopics("jobs"),
			kgo.WithHooks(served))
		soon, cancel := context.WithTimeout(ctx, waitTimeout)
		defer cancel()
		for got := 0; got < 5; {
			fetches := client.PollFetches(soon)
			require.NoError(w, fetches.Err())
			got += fetches.NumRecords()
		}
		client.Close()
		w.is(servers{follower: true}, served)
	})
}

// servers notes the brokers that get a ShareFetch.
type servers map[int32]bool

func (s servers) OnBrokerWrite(b kgo.BrokerMetadata, key int16, _ int, _, _ time.Duration, _ error) {
	if key == kmsg.ShareFetch.Int16() {
		s[b.NodeID] = true
	}
}

var tiered = []string{
	"remote.storage.enable=true", "segment.ms=1000", "local.retention.ms=1", "remote.copy.max.lag.ms=1000",
}

func (w *world) awaitOnlyInTheStore() {
	const latest, earliestLocal = -1, -4
	w.await("the topic lies only in the store", func() bool {
		return w.offset(earliestLocal, "jobs") == w.offset(latest, "jobs")
	})
}

// GR-24: a store that was slower than MaxWaitMs never delivered.
func TestSlowStoreUsesNoLockTimeAndNoAttempt(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone, tiered...)
		w.setGroup("share.record.lock.duration.ms=15000")
		w.write(2, 5)
		w.awaitOnlyInTheStore()
		w.Inject(chaos.Fault{Kind: chaos.StoreSlow, Node: 1, Amount: 4 * time.Second})
		ann, began := w.member("ann", 1), time.Now()
		w.is("0-6#1", ann.awaitRecords(7))
		require.Greater(w, time.Since(began), 4*time.Second)
		elapse(14 * time.Second)
		w.is("", ann.acknowledge(ack(0, 6, accept)))
		w.is("7-9#1", ann.awaitRecords(7))
	})
}

// GR-22: a released batch that compaction removed kept the start for ever.
func TestCompactedTransactionalTopicDrainsFromTheStore(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone, append([]string{
			"cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "max.compaction.lag.ms=1000",
		}, tiered...)...)
		ann, producer := w.member("ann", 1), w.connect(kgo.TransactionalID("writer"))
		transact := func(value string, end kgo.TransactionEndTry, keys ...string) {
			require.NoError(w, producer.BeginTransaction())
			for _, key := range keys {
				producer.Produce(ctx, &kgo.Record{Topic: "jobs", Key: []byte(key), Value: []byte(value)}, nil)
			}
			require.NoError(w, producer.Flush(ctx))
			if value == "old" {
				w.is("", ann.fetch(10)) // the transaction is open
			}
			require.NoError(w, producer.EndTransaction(ctx, end))
		}
		transact("old", kgo.TryCommit, "a", "b")
		w.is("0-1#1", ann.awaitRecords(10))
		w.is("", ann.acknowledge(ack(0, 1, release)))
		transact("aborted", kgo.TryAbort, "a", "x")
		transact("new", kgo.TryCommit, "a", "c", "b")
		transact("newer", kgo.TryCommit, "c")
		transact("aborted", kgo.TryAbort, "y")
		w.awaitOnlyInTheStore()
		w.await("compaction removes the first batch", func() bool {
			first := w.batches(ann.Call(kit.Fetch(12, "jobs", 0, 0,
				1<<20)).(*kmsg.FetchResponse).Topics[0].Partitions[0].RecordBatches)
			return len(first) > 0 && (first[0].BaseOffset() > 0 || first[0].RecordCount() == 0)
		})

		var got []string
		var held []acks
		w.await("the lag is 0", func() bool {
			resp := ann.send(ann.request(2, held...))
			require.NotContains(w, w.said(resp), "_")
			p := resp.Topics[0].Partitions[0]
			held = nil
			for _, r := range p.AcquiredRecords {
				held = append(held, ack(r.FirstOffset, r.LastOffset, accept))
				for _, b := range w.batches(p.Records) {
					for record := range new(recordbatch.Decoder).Records(b) {
						if at := int64(record.Offset); r.FirstOffset <= at && at <= r.LastOffset {
							got = append(got, fmt.Sprintf("%s=%s", record.Key, record.Value))
						}
					}
				}
			}
			return w.stored()[1] == 0
		})
		require.Subset(w, got, []string{"a=new", "b=new", "c=newer"})
		require.Subset(w, []string{"a=new", "b=new", "c=new", "c=newer"}, got)
	})
}

// deadLetters returns the records of a topic as "key headers".
func (w *world) deadLetters(topic string, count int) (got []string) {
	client := w.connect(kgo.ConsumeTopics(topic))
	soon, cancel := context.WithTimeout(ctx, waitTimeout)
	defer cancel()
	for len(got) < count && soon.Err() == nil {
		for _, r := range client.PollFetches(soon).Records() {
			text := string(r.Key)
			for _, h := range r.Headers {
				text += fmt.Sprintf(" %s=%s", strings.TrimPrefix(h.Key, "__dlq.errors."), h.Value)
			}
			got = append(got, text)
		}
	}
	return got
}

func deadLetter(key string, offset, deliveries int, message string) string {
	return fmt.Sprintf("%s topic=jobs partition=0 offset=%d group=workers delivery.count=%d message=%s",
		key, offset, deliveries, message)
}

const rejected, exhausted = "Offset rejected by client.", "Offset delivery count exceeded the threshold."

func TestDeadLettersOutlastAnOutageOfTheirTopic(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		successor, leader, target := w.coordinator()
		w.create("jobs", []int32{leader, successor})
		w.create("dlq.jobs", []int32{target}, "errors.deadletterqueue.group.enable=true", "max.message.bytes=1000",
			kit.BucketTopic, "remote.storage.enable=true")
		w.setGroup("errors.deadletterqueue.topic.name=dlq.jobs", "errors.deadletterqueue.copy.record.enable=true",
			"share.delivery.count.limit=2")
		w.write(1, 5)
		require.NoError(w,
			w.client.ProduceSync(ctx, &kgo.Record{Topic: "jobs", Key: []byte("large"), Value: make([]byte, 2000)}).FirstErr())
		w.kill(target)
		ann := w.member("ann", leader)
		w.is("0-5#1", ann.awaitRecords(10))
		w.is("2-2#2", ann.fetch(10, ack(0, 5, reject, accept, release, reject, accept, reject)))
		w.is("", ann.acknowledge(ack(2, 2, release)))
		w.write(1, 1)
		w.is("6-6#1", ann.fetch(10)) // the outage does not stop the queue
		w.is("", ann.acknowledge(ack(6, 6, accept)))
		w.deleteRecords(1)
		elapse(30 * time.Second)
		w.is(0, w.stored()[0])

		w.Inject(chaos.Fault{Kind: chaos.Stop, Node: leader})
		w.Start(leader, false)
		w.Start(target, false)
		require.NoError(w, w.AwaitReady(waitTimeout))
		w.is([]string{
			deadLetter("", 0, 1, rejected), deadLetter("job 2", 2, 2, exhausted), deadLetter("job 3", 3, 1, rejected),
			deadLetter("", 5, 1, rejected),
		}, w.deadLetters("dlq.jobs", 4))
		w.await("the records are done", func() bool { return w.stored() == [2]int64{7, 0} })
	})
}

func TestDeadLettersNeedTheirTopicsConsent(t *testing.T) {
	run(t, 1, map[string]string{"errors.deadletterqueue.auto.create.topics.enable": "true"}, func(w *world) {
		w.create("jobs", lone)
		w.create("dlq.shut", lone)
		w.create("orders", lone, "errors.deadletterqueue.group.enable=true")
		w.write(1, 1)
		ann := w.member("ann", 1)
		w.setGroup("errors.deadletterqueue.topic.name=dlq.shut")
		w.is("0-0#1", ann.fetch(1))
		w.is("", ann.acknowledge(ack(0, 0, reject)))
		elapse(10 * time.Second)
		w.setGroup("errors.deadletterqueue.topic.name=orders")
		elapse(10 * time.Second)
		w.is(0, w.offset(-1, "dlq.shut")+w.offset(-1, "orders"))
		w.setGroup("errors.deadletterqueue.topic.name=dlq.new")
		w.is([]string{deadLetter("job 0", 0, 1, rejected)}, w.deadLetters("dlq.new", 1))
	})
}
