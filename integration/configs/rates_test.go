package configs

import (
	"cmp"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

const (
	fetchRate = "remote.log.manager.fetch.max.bytes.per.second"
	copyRate  = "remote.log.manager.copy.max.bytes.per.second"
)

// rateRows set each limit of the tier to 1 byte per second, and lift it while work waits.
var rateRows = map[string]func(t *testing.T){
	fetchRate: func(t *testing.T) {
		n := with(t)
		topic := n.onlyRemote(10, 1000)
		require.Equal(t, "9223372036854775807", *n.describe(ofBroker, "1")[fetchRate].Value)
		require.NotZero(t, n.alter(ofBroker, "", fetchRate+"=0").ErrorCode)
		n.mustAlter(ofBroker, "", fetchRate+"=1")
		require.Equal(t, kmsg.ConfigSourceDynamicDefaultBrokerConfig, n.describe(ofBroker, "1")[fetchRate].Source)
		n.eventually("a fetch waits for the limit", func() bool {
			p := ask[*kmsg.FetchResponse](n, kit.Fetch(12, topic, 0, 0, 1<<20)).Topics[0].Partitions[0]
			require.Zero(t, p.ErrorCode)
			return len(p.RecordBatches) == 0 && n.Metric("strandline_remote_fetch_throttle_seconds_total") > 0
		})
		require.NotEmpty(t, n.fetch(topic, 9, 1<<20), "local records are served")
		require.Zero(t, n.lookup(topic, 0, 1).Offset, "a lookup by time reads the tier")
		require.Empty(t, n.fetch(topic, 0, 1<<20))
		n.mustAlter(ofBroker, "", fetchRate)
		n.eventually("the tier is served again", func() bool { return len(n.fetch(topic, 0, 1<<20)) > 2000 })
	},
	copyRate: func(t *testing.T) {
		n := with(t, copyRate+"=1")
		topic := n.create(1, "remote.storage.enable=true", "internal.segment.bytes=1200")
		n.write(topic, 5, 1000, time.Now())
		n.eventually("one segment goes and the next waits", func() bool {
			return n.uploaded(topic) == 1 && n.Metric("strandline_remote_copy_throttle_seconds_total") > 0
		})
		n.passed()
		require.EqualValues(t, 1, n.uploaded(topic))
		n.mustAlter(ofBroker, "1", copyRate+"=1000000")
		n.eventually("the others follow", func() bool { return n.uploaded(topic) >= 4 })
		require.Zero(t, n.Metric("strandline_remote_copy_failures_total"))
	},
}

// throttledCopy adds a replica under a throttle of 1 byte per second, which lets one batch
// through. It then deletes the topic's key, and the copy completes.
func throttledCopy(side, value string, brokerChanges ...string) func(way) {
	return func(w way) {
		c := kit.NewCluster(w.t, 1, nil)
		c.Start()
		w.running = &running{Server: c.Node(1), t: w.t}
		c.CreateTopic("t", 1, 1)
		w.write("t", 3, 1000, time.Now())
		w.mustAlter(ofBroker, "", brokerChanges...)
		w.mustAlter(ofTopic, "t", w.key+"="+value)
		c.Add(nil).MustStart()
		var move kadm.AlterPartitionAssignmentsReq
		move.Assign("t", 0, []int32{1, 2})
		_, err := kadm.NewClient(c.Client()).AlterPartitionAssignments(w.t.Context(), move)
		require.NoError(w.t, err)
		limited := c.Node(1)
		if side == "follower" {
			limited = c.Node(2)
		}
		awaitCount(w.t, limited, 1000, "strandline_replication_throttled_bytes_total", `side="`+cmp.Or(side, "leader")+`"`)
		require.Less(w.t, c.Node(2).Metric("strandline_replication_received_bytes_total"), 2000.0)
		w.mustAlter(ofTopic, "t", w.key)
		c.AwaitInSync("t")
	}
}
