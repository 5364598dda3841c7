package delivery

import (
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

var lone = []int32{1}

func TestSessionsAndTheirConnections(t *testing.T) {
	run(t, 1, map[string]string{"group.share.max.share.sessions": "2", "group.share.max.size": "2"}, func(w *world) {
		w.create("jobs", lone)
		w.write(3, 10)
		ann := w.member("ann", 1)
		w.is("INVALID_SHARE_SESSION_EPOCH", ann.acknowledge(ack(0, 0, accept)))
		w.is("SHARE_SESSION_NOT_FOUND", ann.fetch(5))
		ann.epoch = 0
		w.is("INVALID_REQUEST", ann.fetch(5, ack(0, 0, accept)))
		ann.epoch = 0
		w.is("0-4#1", ann.fetch(5))
		ann.epoch = 7
		w.is("INVALID_SHARE_SESSION_EPOCH", ann.fetch(5))

		again, bob := w.member("ann", 1), w.member("bob", 1)
		w.is("5-9#1", again.fetch(5))
		require.NoError(w, ann.Close())
		elapse(time.Second)
		w.is("10-29#1", bob.fetch(100)) // neither the replacement nor the old connection released anything
		w.is("", again.acknowledge(ack(0, 1, accept)))

		extra, began := w.member("bob", 1), time.Now()
		extra.id = "cy"
		w.is("SHARE_SESSION_LIMIT_REACHED", extra.fetch(1))
		require.GreaterOrEqual(w, time.Since(began), 500*time.Millisecond)

		again.wait = 15_000
		again.Send(again.request(1))
		require.NoError(w, again.Close())
		w.is("2-9#2", bob.fetch(100)) // the waiting fetch did not keep the session

		bob.epoch = -1
		w.is("", bob.fetch(100, ack(2, 19, accept)))
		extra.epoch = 0
		w.is("20-29#2", extra.fetch(100))
		w.is([2]int64{20, 10}, w.stored())
	})
}

func TestLocksAndAcknowledgements(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.write(2, 5)
		w.setGroup("share.retry.backoff.ms=2000")
		ann, bob := w.member("ann", 1), w.member("bob", 1)
		soft := ann.request(6)
		soft.ShareAcquireMode = 0
		resp := ann.send(soft)
		w.is("0-9#1", w.said(resp))
		w.is(30_000, resp.AcquisitionLockTimeoutMillis)
		w.is("", bob.fetch(10))
		w.is("INVALID_RECORD_STATE", bob.acknowledge(ack(0, 0, accept)))
		w.is("INVALID_REQUEST", ann.acknowledge(ack(3, 4, accept), ack(0, 1, accept)))
		w.is("INVALID_RECORD_STATE", ann.acknowledge(ack(0, 1, accept), ack(9, 10, accept)))
		w.is("", ann.acknowledge(ack(0, 3, accept, reject, release, accept)))
		w.is("", bob.acknowledge(ack(0, 1, release))) // below the start
		w.is([2]int64{2, 7}, w.stored())

		w.is("", bob.fetch(10))
		bob.wait = 15_000
		w.is("2-2#2", bob.fetch(10))
		forget := bob.request(10, ack(2, 2, accept))
		forget.ForgottenTopicsData = []kmsg.ShareFetchRequestForgottenTopicsData{{TopicID: w.jobs, Partitions: []int32{0}}}
		w.is("", w.said(bob.send(forget)))
		w.is([2]int64{4, 6}, w.stored())

		elapse(20 * time.Second)
		w.is("", ann.acknowledge(ack(4, 5, renew)))
		w.is("6-9#2", bob.fetch(10))
		w.setGroup("share.renew.acknowledge.enable=false")
		w.is("INVALID_RECORD_STATE", ann.acknowledge(ack(4, 5, renew)))
		w.is("", ann.acknowledge(ack(4, 5, accept)))
	})
}

func TestFetchWaitsForMinBytesAndEndsAtAStop(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.write(1, 1)
		ann := w.member("ann", 1)
		req, began := ann.request(10), time.Now()
		req.MinBytes = 10_000
		w.is("0-0#1", w.said(ann.send(req)))
		require.GreaterOrEqual(w, time.Since(began), 500*time.Millisecond)

		ann.wait = 15_000
		req = ann.request(10)
		ann.Send(req)
		elapse(time.Second)
		w.Restart()
		_, err := ann.Receive(req)
		require.NoError(w, err)
		require.Less(w, time.Since(began), 10*time.Second)
	})
}

func (w *world) limitBytes(perSecond float64) {
	_, err := w.admin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "client-id", Name: new("raw")}},
		Ops:    []kadm.AlterClientQuotaOp{{Key: "consumer_byte_rate", Value: perSecond}},
	}})
	require.NoError(w, err)
	w.AwaitMetadata()
}

func TestThrottledFetchAcknowledgesAndAcquiresNothing(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.write(2, 200)
		w.limitBytes(100)
		ann := w.member("ann", 1)
		resp := ann.send(ann.request(400))
		w.is("0-199#1", w.said(resp))
		require.Zero(w, resp.ThrottleMillis, "a delay would hold the acknowledgements back")

		resp = ann.send(ann.request(400, ack(0, 199, accept)))
		w.is("", w.said(resp))
		require.Positive(w, resp.ThrottleMillis)
		w.is(200, w.stored()[0])
		w.is("", w.member("bob", 1).fetch(400))
		for resp.ThrottleMillis > 0 {
			elapse(time.Duration(resp.ThrottleMillis) * time.Millisecond)
			resp = ann.send(ann.request(400))
		}
		w.is("200-399#1", w.said(resp))
	})
}

func TestWaitingFetchesExceedTheirQuotaByOneResponse(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.limitBytes(10)
		waiting := map[*member]*kmsg.ShareFetchRequest{}
		for n := range 8 {
			m := w.member(fmt.Sprint("member", n), 1)
			m.wait = 15_000
			waiting[m] = m.request(200)
			m.Send(waiting[m])
		}
		elapse(time.Second)
		w.write(8, 200)
		var got []string
		for m, req := range waiting {
			resp, err := m.Receive(req)
			require.NoError(w, err)
			got = append(got, w.said(resp.(*kmsg.ShareFetchResponse)))
		}
		w.is("0-199#1", strings.Join(got, ""))
	})
}

func TestRecordsOfALeavingMemberWaitAtAnotherBroker(t *testing.T) {
	run(t, 3, nil, func(w *world) {
		third, leader, follower := w.coordinator()
		w.create("jobs", []int32{leader, follower, third}, kit.BucketTopic, "remote.storage.enable=true")
		w.write(1, 1)
		closes, dies, stays := w.member("closes", follower), w.member("dies", follower), w.member("stays", leader)
		dies.wait, stays.wait = 15_000, 15_000
		w.is("0-0#1", closes.awaitRecords(1))
		began := time.Now()
		closes.epoch = -1
		w.is("", closes.acknowledge(ack(0, 0, release)))
		w.is("0-0#2", dies.fetch(1))
		require.InDelta(w, 0.3, time.Since(began).Seconds(), 0.05)
		began = time.Now()
		require.NoError(w, dies.Close())
		w.is("0-0#3", stays.fetch(1))
		require.InDelta(w, 0.55, time.Since(began).Seconds(), 0.05)
	})
}

// GR-20: a partition that was added and written before the group saw it lost its first records.
func TestLatestAppliesOnlyToTheFirstPartitions(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.setGroup("share.auto.offset.reset=latest")
		w.write(1, 3)
		ann := w.member("ann", 1)
		ann.wait = 0
		w.is("", ann.fetch(10))
		w.write(1, 2)
		w.is("3-4#1", ann.fetch(10))

		_, err := w.admin.CreatePartitions(ctx, 1, "jobs")
		require.NoError(w, err)
		require.NoError(w, w.connect().ProduceSync(ctx, &kgo.Record{Topic: "jobs", Partition: 1}).FirstErr())
		bob := w.member("bob", 1)
		bob.partition = 1
		w.is("0-0#1", bob.awaitRecords(10))
	})
}

func TestStartByDurationAndAfterAReset(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.setGroup("share.auto.offset.reset=by_duration:PT10S")
		w.write(1, 3)
		elapse(20 * time.Second)
		w.write(1, 3)
		ann := w.member("ann", 1)
		w.is("3-5#1", ann.fetch(10))

		w.heartbeat("ann", -1) // its session and its locks keep the old queue in memory
		resp, err := (&kmsg.AlterShareGroupOffsetsRequest{
			GroupID: groupID,
			Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
				{Topic: "jobs", Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: 1}}},
			},
		}).RequestWith(ctx, w.client)
		require.NoError(w, err)
		require.Zero(w, resp.ErrorCode)
		w.is("1-5#1", w.member("bob", 1).fetch(10))
		w.is("INVALID_RECORD_STATE", ann.acknowledge(ack(3, 5, accept)))
	})
}

// GR-25: acknowledgements that woke waiting fetches deadlocked the broker.
func TestManyMembersShareASmallWindow(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.setGroup("share.partition.max.record.locks=100")
		w.write(40, 50)
		var members sync.WaitGroup
		taken := make([]int, 12)
		for i := range taken {
			m := w.member(fmt.Sprint("member", i), 1)
			members.Go(func() {
				elapse(time.Second)
				for held, more := []acks(nil), true; more; more = len(held) > 0 {
					p := m.send(m.request(25, held...)).Topics[0].Partitions[0]
					held = nil
					if p.ErrorCode != 0 || p.AcknowledgeErrorCode != 0 {
						t.Errorf("%+v", p)
					}
					for _, r := range p.AcquiredRecords {
						held, taken[i] = append(held, ack(r.FirstOffset, r.LastOffset, accept)),
							taken[i]+int(r.LastOffset-r.FirstOffset+1)
					}
					elapse(10 * time.Millisecond)
				}
			})
		}
		members.Wait()
		total := 0
		for _, n := range taken {
			total += n
			require.Greater(w, n, 50, "the members wait in order: %v", taken)
		}
		w.is(2000, total)
		w.is([2]int64{2000, 0}, w.stored())
	})
}

func TestFetchThatGathersBytesStarvesNoOther(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		ann, bob := w.member("ann", 1), w.member("bob", 1)
		ann.wait = 15_000
		req := ann.request(10)
		req.MinBytes = 1_000_000
		ann.Send(req)
		elapse(time.Second)
		w.write(1, 5)
		w.is("0-4#1", bob.fetch(10))
	})
}

func TestLastAttemptHasNoCompanyFromOtherPartitions(t *testing.T) {
	run(t, 1, nil, func(w *world) {
		w.create("jobs", lone)
		w.setGroup("share.delivery.count.limit=3")
		_, err := w.admin.CreatePartitions(ctx, 1, "jobs")
		require.NoError(w, err)
		w.write(1, 1)
		require.NoError(w, w.connect().ProduceSync(ctx, &kgo.Record{Topic: "jobs", Partition: 1}).FirstErr())
		ann := w.member("ann", 1)
		w.is("0-0#1", ann.awaitRecords(10))
		w.is("", ann.acknowledge(ack(0, 0, release)))
		ann.partition = 1
		var deliveries []int16
		for range 10 {
			var counts []int16
			for _, p := range ann.send(ann.request(10)).Topics[0].Partitions {
				for _, r := range p.AcquiredRecords {
					counts, ann.partition = append(counts, r.DeliveryCount), p.Partition
					w.is("", ann.acknowledge(ack(0, 0, release)))
				}
			}
			require.True(w, len(counts) < 2 || slices.Max(counts) < 3, "one response has the attempts %v", counts)
			deliveries = append(deliveries, counts...)
		}
		require.ElementsMatch(w, []int16{1, 2, 2, 3, 3}, deliveries)
	})
}
