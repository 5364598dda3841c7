package configs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

const (
	fetchesMetric     = "strandline_replication_fetches_total"
	fetchErrorsMetric = "strandline_replication_errors_total"
)

// With the defaults, the counts that these rows wait for would take minutes.
var fetcherRows = map[string]func(*testing.T){
	"replica.fetch.max.bytes":          oneBatchPerFetch("replica.fetch.max.bytes=1"),
	"replica.fetch.response.max.bytes": oneBatchPerFetch("replica.fetch.response.max.bytes=1"),
	"num.replica.fetchers": func(t *testing.T) {
		leader, follower := following(t, "num.replica.fetchers=3")
		createOnBoth(t, leader, "wide", 40)
		awaitConnections(t, follower, 3)
		for set, used := range map[string]float64{"2": 2, "1000": 16} {
			_, stderr, code := leader.CLI("", "cluster", "config", "set", "num.replica.fetchers="+set)
			require.Zero(t, code, stderr)
			awaitConnections(t, follower, used)
		}
	},
	"replica.fetch.wait.max.ms": func(t *testing.T) {
		_, follower := following(t, "replica.fetch.wait.max.ms=10")
		awaitCount(t, follower, 150, fetchesMetric)
	},
	"replica.fetch.backoff.ms": func(t *testing.T) {
		leader, follower := following(t, "replica.fetch.backoff.ms=2")
		leader.Kill()
		awaitCount(t, follower, 200, fetchErrorsMetric, `scope="connection"`)
	},
	"replica.socket.timeout.ms": func(t *testing.T) {
		leader, follower := following(t, "replica.socket.timeout.ms=100", "replica.lag.time.max.ms=600000")
		awaitCount(t, follower, 1, fetchesMetric)
		before := follower.Metric(fetchErrorsMetric, `scope="connection"`)
		leader.Freeze()
		defer leader.Kill()
		awaitCount(t, follower, before+1, fetchErrorsMetric, `scope="connection"`)
	},
	"replica.lag.time.max.ms": func(t *testing.T) {
		leader, follower := following(t, "replica.lag.time.max.ms=1000", "broker.session.timeout.ms=600000")
		follower.Freeze()
		defer follower.Kill()
		req := kit.Produce(9, "t", 0, batch(1, time.Now()))
		req.Acks = 1
		require.Zero(t, kit.Dial(t, leader.Addr).Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		awaitCount(t, leader, 1, "strandline_isr_shrinks_total")
	},
	"replica.selector.class": func(t *testing.T) {
		leader, _ := following(t, "replica.selector.class=org.apache.kafka.common.replica.RackAwareReplicaSelector")
		req := kit.Fetch(12, "t", 0, 0, 1<<20)
		req.Rack = "far"
		require.EqualValues(t, 2,
			kit.Dial(t, leader.Addr).Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].PreferredReadReplica)
	},
}

// following starts two brokers with topic t. The leader is the only voter, so its
// failure changes no role.
func following(t *testing.T, settings ...string) (leader, follower *kit.Server) {
	set := map[string]string{"broker.rack": "near"}
	for _, s := range settings {
		key, value, _ := strings.Cut(s, "=")
		set[key] = value
	}
	c := kit.NewCluster(t, 1, set)
	leader, follower = c.Node(1), c.Add(map[string]string{"broker.rack": "far"})
	c.Start()
	createOnBoth(t, leader, "t", 1)
	c.AwaitInSync("t")
	c.Write("t", 0, "first")
	return leader, follower
}

// createOnBoth creates a topic that broker 1 leads and broker 2 follows.
func createOnBoth(t *testing.T, leader *kit.Server, name string, partitions int32) {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: -1, ReplicationFactor: -1}
	for p := range partitions {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment,
			kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1, 2}})
	}
	req := &kmsg.CreateTopicsRequest{Version: 5, TimeoutMillis: 30_000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	require.Zero(t, kit.Dial(t, leader.Addr).Call(req).(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
}

func awaitConnections(t *testing.T, follower *kit.Server, count float64) {
	t.Helper()
	kit.Eventually(t, 25*time.Second, "the number of connections changes", func() bool {
		return follower.Metric("strandline_replication_connections") == count
	})
}

func awaitCount(t *testing.T, s *kit.Server, count float64, metric string, labels ...string) {
	t.Helper()
	kit.Eventually(t, 25*time.Second, metric+" rises", func() bool { return s.Metric(metric, labels...) >= count })
}

func oneBatchPerFetch(setting string) func(*testing.T) {
	return func(t *testing.T) {
		const batches = 200
		leader, follower := following(t, setting)
		follower.Kill()
		conn, req := kit.Dial(t, leader.Addr), kit.Produce(9, "t", 0, batch(100, time.Now()))
		req.Acks = 1
		for range batches {
			require.Zero(t, conn.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
		}
		follower.MustStart()
		awaitCount(t, follower, batches, fetchesMetric)
	}
}
