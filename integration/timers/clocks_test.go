package timers

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit/chaos"
)

// Everything in these tests lasts for ten minutes. A wrong clock is off by more than that.
const (
	fast = 2 * time.Hour
	slow = -30 * time.Minute
	// allExpired is after the ten minutes by right stamps, and within them by the stamps of a fast clock.
	allExpired = fast + time.Minute
)

// lasting has the configs of topics, each with a text that it keeps for ten minutes.
var lasting = map[string]struct{ configs, text string }{
	"segments":  {"retention.ms=600000", "last-value"},
	"objects":   {tiered + " retention.ms=600000 local.retention.ms=1", "last-value"},
	"tombstone": {compact + " max.compaction.lag.ms=2000 delete.retention.ms=600000", "deleted-key"},
	"lag":       {compact + " segment.ms=1000 min.compaction.lag.ms=600000", "old-value"},
	"tiered-tombstone": {
		tiered + " " + compact + " max.compaction.lag.ms=4000 delete.retention.ms=600000", "deleted-key",
	},
	"tiered-lag": {
		tiered + " " + compact + " segment.ms=1000 min.compaction.lag.ms=600000 max.compaction.lag.ms=1200000", "old-value",
	},
}

// idsPerKind is enough groups and transactional ids for every node to coordinate some.
const idsPerKind = 6

func startForClocks(t *testing.T) *cluster {
	c := start(t, "offsets.retention.minutes=10", "offsets.retention.check.interval.ms=1000",
		"transactional.id.expiration.ms=600000", "transaction.remove.expired.transaction.cleanup.interval.ms=1000",
		"offsets.topic.num.partitions=3", "transaction.state.log.num.partitions=3")
	c.create("read", "")
	for name, l := range lasting {
		for node := int32(1); node <= nodes; node++ {
			c.createOn(fmt.Sprint(name, node), l.configs, node, node%nodes+1)
		}
	}
	time.Sleep(rest)
	return c
}

// stock writes records, offsets and transactional ids, and waits until they are uploaded and compacted.
func (c *cluster) stock() {
	for name := range lasting {
		c.write(name+"1", name+"2", name+"3")
	}
	var offsets kadm.Offsets
	offsets.AddOffset("read", 0, 0, -1)
	for i := range idsPerKind {
		c.joinAndLeave(fmt.Sprint("group", i))
		require.NoError(c.t, c.admin.CommitAllOffsets(c.t.Context(), fmt.Sprint("group", i), offsets))
		producer := c.connect(kgo.TransactionalID(fmt.Sprint("id", i)))
		_, _, err := producer.ProducerID(c.t.Context())
		require.NoError(c.t, err)
		producer.Close()
	}
	time.Sleep(5 * rest)
}

// joinAndLeave gives a group a last change, from which its offsets age too.
func (c *cluster) joinAndLeave(group string) {
	member := c.connect()
	defer member.Close()
	for _, epoch := range []int32{0, -1} {
		req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
		req.Group, req.MemberID, req.MemberEpoch, req.RebalanceTimeoutMillis = group, "member", epoch, 1000
		req.SubscribedTopicNames, req.Topics = []string{"read"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
		resp, err := req.RequestWith(c.t.Context(), member)
		require.NoError(c.t, err)
		require.Zero(c.t, resp.ErrorCode)
	}
}

// checkStock checks that all of the stock is there, or none.
func (c *cluster) checkStock(there bool) {
	c.t.Helper()
	for name, l := range lasting {
		for node := 1; node <= nodes; node++ {
			topic := fmt.Sprint(name, node)
			assert.Equal(c.t, there, !erased(l.text)(c, topic), topic)
		}
	}
	for i := range idsPerKind {
		offsets, err := c.admin.FetchOffsets(c.t.Context(), fmt.Sprint("group", i))
		require.NoError(c.t, err)
		assert.Equal(c.t, there, len(offsets) > 0, "group %d", i)
	}
	ids, err := c.admin.ListTransactions(c.t.Context(), nil, nil)
	require.NoError(c.t, err)
	assert.Len(c.t, ids, map[bool]int{true: idsPerKind}[there])
}

func (c *cluster) setClock(node int32, ahead time.Duration) {
	c.Inject(chaos.Fault{Kind: chaos.ClockJump, Node: node, Amount: ahead})
}

// Node 1 is the first controller.
func TestOneWrongClockExpiresNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := startForClocks(t)
		c.stock()
		for node := int32(1); node <= nodes; node++ {
			c.setClock(node, fast)
			time.Sleep(3 * rest)
			require.InDelta(t, fast.Seconds(), c.Metric(node, "strandline_clock_skew_seconds"), 1)
			c.setClock(node, 0)
			time.Sleep(rest)
		}
		c.checkStock(true)

		c.setClock(1, fast)
		c.Restart()
		require.NoError(t, c.AwaitReady(time.Minute))
		time.Sleep(5 * rest)
		c.checkStock(true)

		c.SetClocks(allExpired)
		time.Sleep(allKept)
		c.checkStock(false)
	})
}

func TestOneWrongClockLeavesNoWrongStamps(t *testing.T) {
	for _, by := range []time.Duration{fast, slow} {
		t.Run(by.String(), func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := startForClocks(t)
				c.setClock(1, by)
				c.stock()
				c.setClock(1, 0)
				time.Sleep(3 * rest)
				c.checkStock(true)

				c.SetClocks(allExpired)
				c.Restart() // the simulated clock has no monotonic reading, so the step back has put off the coordinators' timers
				require.NoError(t, c.AwaitReady(time.Minute))
				time.Sleep(allKept)
				c.checkStock(false)
			})
		})
	}
}

// By its own clock, the leader would refuse sound timestamps, or give ones that expire at once.
func TestASlowClockRefusesNoRecords(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		topics := map[string]string{
			"created":        "",
			"stamped":        "message.timestamp.type=LogAppendTime",
			"created-bucket": tiered + " write.path=bucket",
			"stamped-bucket": tiered + " write.path=bucket message.timestamp.type=LogAppendTime",
		}
		for topic, configs := range topics {
			c.createOn(topic, configs+" retention.ms=600000 message.timestamp.after.max.ms=3600000", 2, 3)
		}
		time.Sleep(rest)
		produce := func(topic string, at time.Time) error {
			return c.connect().ProduceSync(t.Context(), &kgo.Record{Topic: topic, Timestamp: at}).FirstErr()
		}
		steps := []time.Duration{slow, -2 * time.Hour, 0}
		for _, ahead := range steps {
			c.setClock(2, ahead)
			for topic := range topics {
				require.NoError(t, produce(topic, time.Now()), topic)
			}
			require.ErrorIs(t, produce("created", time.Now().Add(fast)), kerr.InvalidTimestamp)
		}
		time.Sleep(rest)
		for topic := range topics {
			consumer := c.connect(kgo.ConsumeTopics(topic))
			for offset := range steps {
				record := consumer.PollRecords(t.Context(), 1).Records()[0]
				require.EqualValues(t, offset, record.Offset, topic)
				require.WithinDuration(t, time.Now(), record.Timestamp, 2*time.Minute, topic)
			}
		}
	})
}

// A broker must upload what only its own clock takes for expired, and go on deleting what has expired.
func TestAFastClockPausesNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := start(t)
		c.createOn("kept", tiered+" segment.ms=1000 retention.ms=600000", 2, 3)
		c.createOn("brief", "retention.ms=6000", 2, 3)
		time.Sleep(rest)
		c.setClock(2, fast)
		c.write("kept", "brief")
		time.Sleep(5 * rest)
		require.True(t, c.inStore("kept", "last-value"))
		require.False(t, c.onDisk("brief", "last-value"))
	})
}
