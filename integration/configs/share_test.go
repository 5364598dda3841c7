package configs

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// shareRows show the effect of every key of a node about share groups.
var shareRows = map[string]func(t *testing.T){
	"group.share.session.timeout.ms": func(t *testing.T) {
		n := withGroups(t, "group.share.min.session.timeout.ms=300", "group.share.session.timeout.ms=300",
			"group.share.min.heartbeat.interval.ms=100", "group.share.heartbeat.interval.ms=100")
		codes(t, nil, n.joinShare("m", "t").ErrorCode)
		n.eventually("the silent member is missed", func() bool {
			return ask[*kmsg.ShareGroupDescribeResponse](n,
				&kmsg.ShareGroupDescribeRequest{Version: 1, GroupIDs: []string{"g"}}).Groups[0].GroupState == "Empty"
		})
	},
	"group.share.heartbeat.interval.ms": func(t *testing.T) {
		require.EqualValues(t, 7000,
			withGroups(t, "group.share.heartbeat.interval.ms=7000").joinShare("m", "t").HeartbeatIntervalMillis)
	},
	"group.share.assignment.interval.ms": func(t *testing.T) {
		n := withGroups(t, "group.share.assignment.interval.ms=0")
		require.Less(t, n.joinShare("one", "t").MemberEpoch, n.joinShare("two", "t").MemberEpoch)
		n.mustAlter(ofGroup, "g", "share.assignment.interval.ms=15000")
		require.Equal(t, n.joinShare("two", "t").MemberEpoch, n.joinShare("three", "t").MemberEpoch)
	},
	"group.share.max.size": func(t *testing.T) {
		n := withGroups(t, "group.share.max.size=1")
		codes(t, nil, n.joinShare("one", "t").ErrorCode)
		codes(t, kerr.GroupMaxSizeReached, n.joinShare("two", "t").ErrorCode)
	},
	"group.share.min.assignment.interval.ms": func(t *testing.T) {
		n := withGroups(t, "group.share.min.assignment.interval.ms=500")
		codes(t, kerr.InvalidConfig, n.alter(ofGroup, "g", "share.assignment.interval.ms=499").ErrorCode)
	},
	"group.share.min.delivery.count.limit": func(t *testing.T) {
		n := withGroups(t, "group.share.min.delivery.count.limit=3")
		codes(t, kerr.InvalidConfig, n.alter(ofGroup, "g", "share.delivery.count.limit=2").ErrorCode)
	},
	"group.share.min.partition.max.record.locks": func(t *testing.T) {
		n := withGroups(t, "group.share.min.partition.max.record.locks=200")
		codes(t, kerr.InvalidConfig, n.alter(ofGroup, "g", "share.partition.max.record.locks=199").ErrorCode)
	},
	"group.share.min.session.timeout.ms": bound("group.share.min.session.timeout.ms=40000",
		"share.session.timeout.ms=40000"),
	"group.share.max.session.timeout.ms": bound("group.share.max.session.timeout.ms=70000",
		"share.session.timeout.ms=70000"),
	"group.share.min.heartbeat.interval.ms": bound("group.share.min.heartbeat.interval.ms=100",
		"share.heartbeat.interval.ms=100"),
	"group.share.max.heartbeat.interval.ms": bound("group.share.max.heartbeat.interval.ms=20000",
		"share.heartbeat.interval.ms=20000"),
	"group.share.max.assignment.interval.ms": bound("group.share.max.assignment.interval.ms=20000",
		"share.assignment.interval.ms=20000"),
	"group.share.min.record.lock.duration.ms": bound("group.share.min.record.lock.duration.ms=1000",
		"share.record.lock.duration.ms=1000"),
	"group.share.max.record.lock.duration.ms": bound("group.share.max.record.lock.duration.ms=70000",
		"share.record.lock.duration.ms=70000"),
	"group.share.max.delivery.count.limit": bound("group.share.max.delivery.count.limit=20",
		"share.delivery.count.limit=20"),
	"group.share.max.partition.max.record.locks": bound("group.share.max.partition.max.record.locks=5000",
		"share.partition.max.record.locks=5000"),

	"group.share.record.lock.duration.ms": func(t *testing.T) {
		w := withGroups(t, "group.share.record.lock.duration.ms=20000").worker(1)
		require.EqualValues(t, 20_000, w.fetch().AcquisitionLockTimeoutMillis)
	},
	"group.share.delivery.count.limit": func(t *testing.T) {
		w := withGroups(t, "group.share.delivery.count.limit=2").worker(1)
		w.take()
		w.take(release)
		require.Zero(t, acquired(w.fetch(release)))
	},
	"group.share.partition.max.record.locks": func(t *testing.T) {
		require.EqualValues(t, 100, withGroups(t, "group.share.partition.max.record.locks=100").worker(150).take())
	},
	"group.share.retry.backoff.ms": func(t *testing.T) {
		w := withGroups(t, "group.share.retry.backoff.ms=60000").worker(1)
		w.take()
		require.Zero(t, acquired(w.fetch(release)))
	},
	"group.share.retry.backoff.max.ms": func(t *testing.T) {
		n := withGroups(t, "group.share.retry.backoff.ms=1", "group.share.retry.backoff.max.ms=2",
			"group.share.max.delivery.count.limit=25")
		n.mustAlter(ofGroup, "g", "share.delivery.count.limit=25")
		w := n.worker(1)
		w.take()
		for range 20 { // without the cap, the last waits would be a minute each
			w.take(release)
		}
	},
	"group.share.max.share.sessions": func(t *testing.T) {
		w := withGroups(t, "group.share.max.share.sessions=1").worker(1)
		w.take()
		w.member, w.epoch = "another", 0
		codes(t, kerr.ShareSessionLimitReached, w.fetch().ErrorCode)
	},
	"errors.deadletterqueue.topic.name.prefix": func(t *testing.T) {
		n := withGroups(t, "errors.deadletterqueue.topic.name.prefix=")
		n.rejectInto(n.create(1, "errors.deadletterqueue.group.enable=true"))
	},
	"errors.deadletterqueue.auto.create.topics.enable": func(t *testing.T) {
		withGroups(t, "errors.deadletterqueue.auto.create.topics.enable=true").rejectInto("dlq.new")
	},
}

// deadLetterTarget rejects a record before its dead-letter topic takes any.
func deadLetterTarget(w way) {
	w.running = withGroups(w.t, "errors.deadletterqueue.topic.name.prefix=")
	topic := w.create(1)
	w.reject(topic)
	require.Zero(w.t, w.lookup(topic, 0, -1).Offset)
	w.set(topic, "true")
	w.awaitDeadLetter(topic)
}

// Types of acknowledgements.
const (
	release int8 = 2
	reject  int8 = 3
)

func (ru *running) joinShare(member, topic string) *kmsg.ShareGroupHeartbeatResponse {
	ru.t.Helper()
	return ask[*kmsg.ShareGroupHeartbeatResponse](ru, &kmsg.ShareGroupHeartbeatRequest{
		Version:              1,
		GroupID:              "g",
		MemberID:             member,
		SubscribedTopicNames: []string{topic},
	})
}

func (ru *running) rejectInto(topic string) {
	ru.reject(topic)
	ru.awaitDeadLetter(topic)
}

// reject rejects a record in a group with that dead-letter topic.
func (ru *running) reject(topic string) {
	ru.mustAlter(ofGroup, "g", "errors.deadletterqueue.topic.name="+topic)
	w := ru.worker(1)
	w.take()
	w.fetch(reject)
}

func (ru *running) awaitDeadLetter(topic string) {
	ru.eventually("the dead letter arrives", func() bool { return ru.lookup(topic, 0, -1).Offset == 1 })
}

// worker is a share session of the group g, on a topic with one partition.
type worker struct {
	t      *testing.T
	n      *running
	conn   *kit.Raw
	topic  [16]byte
	member string
	epoch  int32
}

func (ru *running) worker(records int) *worker {
	topic := ru.create(1)
	ru.write(topic, records, 1, time.Now())
	ru.mustAlter(ofGroup, "g", "share.auto.offset.reset=earliest")
	return &worker{
		t:      ru.t,
		n:      ru,
		conn:   kit.Dial(ru.t, ru.Addr),
		member: "m",
		topic:  ru.joinShare("m", topic).Assignment.TopicPartitions[0].TopicID,
	}
}

// fetch acknowledges offset 0 if a type is given, and fetches.
func (w *worker) fetch(ack ...int8) *kmsg.ShareFetchResponse {
	w.t.Helper()
	p := kmsg.ShareFetchRequestTopicPartition{}
	if ack != nil {
		p.AcknowledgementBatches = []kmsg.ShareFetchRequestTopicPartitionAcknowledgementBatch{{AcknowledgeTypes: ack}}
	}
	resp, err := w.conn.Try(&kmsg.ShareFetchRequest{
		Version:           2,
		GroupID:           new("g"),
		MemberID:          &w.member,
		ShareSessionEpoch: w.epoch,
		MaxWaitMillis:     100,
		MinBytes:          1,
		MaxBytes:          1 << 20,
		MaxRecords:        500,
		BatchSize:         500,
		ShareAcquireMode:  1,
		Topics: []kmsg.ShareFetchRequestTopic{{
			TopicID: w.topic, Partitions: []kmsg.ShareFetchRequestTopicPartition{p},
		}},
	})
	require.NoError(w.t, err)
	w.epoch++
	return resp.(*kmsg.ShareFetchResponse)
}

// take fetches until it gets records, and counts them.
func (w *worker) take(ack ...int8) (n int64) {
	w.n.eventually("records arrive", func() bool {
		n, ack = acquired(w.fetch(ack...)), nil
		return n > 0
	})
	return n
}

func acquired(resp *kmsg.ShareFetchResponse) (n int64) {
	for _, t := range resp.Topics {
		for _, p := range t.Partitions {
			for _, r := range p.AcquiredRecords {
				n += r.LastOffset - r.FirstOffset + 1
			}
		}
	}
	return n
}
