package configs

import (
	"context"
	"encoding/binary"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/server/serve"
)

const ofGroup kmsg.ConfigResourceType = 32

// groupRows show the effect of every key of a node about consumer groups.
var groupRows = map[string]func(t *testing.T){
	"group.coordinator.rebalance.protocols": func(t *testing.T) {
		codes(t, kerr.UnsupportedVersion,
			withGroups(t, "group.coordinator.rebalance.protocols=classic").beat("g", "m").ErrorCode)
		codes(t, nil, withGroups(t).beat("g", "m").ErrorCode)
	},
	"group.initial.rebalance.delay.ms": func(t *testing.T) {
		n := withGroups(t, "group.initial.rebalance.delay.ms=700")
		began := time.Now()
		codes(t, nil, n.join("g", "one", 10_000).ErrorCode)
		require.GreaterOrEqual(t, time.Since(began), 700*time.Millisecond)
	},
	"group.min.session.timeout.ms": func(t *testing.T) {
		codes(t, nil, withGroups(t, "group.min.session.timeout.ms=1000").join("g", "one", 1000).ErrorCode)
		codes(t, kerr.InvalidSessionTimeout, withGroups(t).join("g", "one", 5999).ErrorCode)
	},
	"group.max.session.timeout.ms": func(t *testing.T) {
		n := withGroups(t, "group.max.session.timeout.ms=7000")
		codes(t, kerr.InvalidSessionTimeout, n.join("g", "one", 7001).ErrorCode)
		codes(t, nil, n.join("g", "one", 7000).ErrorCode)
	},
	"group.max.size": func(t *testing.T) {
		n := withGroups(t, "group.max.size=1")
		codes(t, nil, n.join("g", "one", 10_000).ErrorCode)
		codes(t, kerr.GroupMaxSizeReached, n.join("g", "two", 10_000).ErrorCode)
	},
	"group.added.partitions.from.start": func(t *testing.T) {
		for on, want := range map[string]int64{"true": 0, "false": -1} {
			n := withGroups(t, "group.added.partitions.from.start="+on)
			codes(t, nil, n.tryCreate("t", 1, 1).ErrorCode)
			codes(t, nil, n.beat("g", "m").ErrorCode)
			grow := &kmsg.CreatePartitionsRequest{
				TimeoutMillis: 30_000,
				Topics:        []kmsg.CreatePartitionsRequestTopic{{Topic: "t", Count: 2}},
			}
			codes(t, nil, ask[*kmsg.CreatePartitionsResponse](n, grow).Topics[0].ErrorCode)
			fetch := &kmsg.OffsetFetchRequest{
				Version: 7,
				Group:   "g",
				Topics:  []kmsg.OffsetFetchRequestTopic{{Topic: "t", Partitions: []int32{1}}},
			}
			n.eventually("the added partition has its offset", func() bool {
				resp := ask[*kmsg.OffsetFetchResponse](n, fetch)
				return resp.ErrorCode == 0 && resp.Topics[0].Partitions[0].Offset == want
			})
		}
	},
	"group.consumer.session.timeout.ms": func(t *testing.T) {
		n := withGroups(t, "group.consumer.min.session.timeout.ms=1000", "group.consumer.session.timeout.ms=1000",
			"group.consumer.min.heartbeat.interval.ms=100", "group.consumer.heartbeat.interval.ms=100")
		codes(t, nil, n.beat("g", "m").ErrorCode)
		n.eventually("the silent member is missed", func() bool { return n.consumers("g").State == "Empty" })
	},
	"group.consumer.min.session.timeout.ms": bound("group.consumer.min.session.timeout.ms=40000",
		"consumer.session.timeout.ms=40000"),
	"group.consumer.max.session.timeout.ms": bound("group.consumer.max.session.timeout.ms=70000",
		"consumer.session.timeout.ms=70000"),
	"group.consumer.heartbeat.interval.ms": func(t *testing.T) {
		require.EqualValues(t, 7000,
			withGroups(t, "group.consumer.heartbeat.interval.ms=7000").beat("g", "m").HeartbeatIntervalMillis)
	},
	"group.consumer.min.heartbeat.interval.ms": bound("group.consumer.min.heartbeat.interval.ms=100",
		"consumer.heartbeat.interval.ms=100"),
	"group.consumer.max.heartbeat.interval.ms": bound("group.consumer.max.heartbeat.interval.ms=20000",
		"consumer.heartbeat.interval.ms=20000"),
	"group.consumer.assignment.interval.ms": func(t *testing.T) {
		behind := func(n *running) bool {
			codes(t, nil, n.beat("g", "one").ErrorCode)
			codes(t, nil, n.beat("g", "two").ErrorCode)
			g := n.consumers("g")
			return g.AssignmentEpoch < g.Epoch
		}
		require.False(t, behind(withGroups(t, "group.consumer.assignment.interval.ms=0")))
		require.True(t, behind(withGroups(t, "group.consumer.assignment.interval.ms=15000")))
	},
	"group.consumer.min.assignment.interval.ms": func(t *testing.T) {
		n := withGroups(t, "group.consumer.min.assignment.interval.ms=500")
		codes(t, kerr.InvalidConfig, n.alter(ofGroup, "g", "consumer.assignment.interval.ms=499").ErrorCode)
	},
	"group.consumer.max.assignment.interval.ms": bound("group.consumer.max.assignment.interval.ms=20000",
		"consumer.assignment.interval.ms=20000"),
	"group.consumer.max.size": func(t *testing.T) {
		n := withGroups(t, "group.consumer.max.size=1")
		codes(t, nil, n.beat("g", "one").ErrorCode)
		codes(t, kerr.GroupMaxSizeReached, n.beat("g", "two").ErrorCode)
	},
	"group.consumer.assignors": func(t *testing.T) {
		for _, assignor := range []string{"range", "uniform"} {
			n := withGroups(t, "group.consumer.assignors="+assignor)
			codes(t, nil, n.beat("g", "m").ErrorCode)
			require.Equal(t, assignor, n.consumers("g").AssignorName)
		}
	},
	"group.consumer.migration.policy": func(t *testing.T) {
		for policy, want := range map[string]*kerr.Error{
			"disabled":      kerr.GroupIDNotFound,
			"downgrade":     kerr.GroupIDNotFound,
			"upgrade":       nil,
			"bidirectional": nil,
		} {
			n := withGroups(t, "group.consumer.migration.policy="+policy)
			codes(t, nil, n.join("g", "one", 10_000).ErrorCode)
			codes(t, want, n.beat("g", "two").ErrorCode)
		}
	},
	"metrics.partition.series.max": func(t *testing.T) {
		for most, want := range map[string]int{"0": 0, "2": 2, "10": 3} {
			n := withGroups(t, "metrics.partition.series.max="+most)
			topic := n.create(1)
			for _, g := range []string{"a", "b", "c"} {
				codes(t, nil, n.commitOffset(g, topic, ""))
			}
			_, response := n.Get("/metrics")
			require.Equal(t, want, strings.Count(response, "\nstrandline_group_lag{"), most)
		}
	},
	"offset.metadata.max.bytes": func(t *testing.T) {
		n := withGroups(t, "offset.metadata.max.bytes=3")
		topic := n.create(1)
		codes(t, nil, n.commitOffset("g", topic, "abc"))
		codes(t, kerr.OffsetMetadataTooLarge, n.commitOffset("g", topic, "abcd"))
	},
	"offsets.commit.timeout.ms":           commitTimeout,
	"offsets.retention.minutes":           func(t *testing.T) { expires(t, "2", "100") },
	"offsets.retention.check.interval.ms": func(t *testing.T) { expires(t, "1", "100") },
}

func codes(t *testing.T, want *kerr.Error, code int16) {
	t.Helper()
	if want == nil {
		require.NoError(t, kerr.ErrorForCode(code))
		return
	}
	require.ErrorIs(t, kerr.ErrorForCode(code), want)
}

// withDefaults is a server that the rows of TestNodeKeys share. They change nothing on it.
var withDefaults *running

// bound shows that a group may have a value because of a broker's key alone.
func bound(broker, group string) func(t *testing.T) {
	return func(t *testing.T) {
		codes(t, nil, with(t, broker).alter(ofGroup, "g", group).ErrorCode)
		codes(t, kerr.InvalidConfig, withDefaults.to(t).alter(ofGroup, "g", group).ErrorCode)
	}
}

// withGroups is a server with settings whose coordinators are ready; groups do
// not wait for more members unless they say so.
func withGroups(t *testing.T, settings ...string) *running {
	t.Helper()
	base := []string{"group.initial.rebalance.delay.ms=0", "offsets.topic.num.partitions=1"}
	n := with(t, append(base, settings...)...)
	n.coordinated()
	return n
}

func (ru *running) coordinated() {
	ru.t.Helper()
	kit.Eventually(ru.t, waitTimeout, "the coordinators are ready", func() bool {
		req := kmsg.NewPtrFindCoordinatorRequest()
		req.Version, req.CoordinatorKeys = 4, []string{"g"}
		return ask[*kmsg.FindCoordinatorResponse](ru, req).Coordinators[0].ErrorCode == 0 &&
			ask[*kmsg.ListGroupsResponse](ru, kmsg.NewPtrListGroupsRequest()).ErrorCode == 0 && ru.committed("g", "t") == -1
	})
}

// committed is a group's offset of a topic's first partition: -1 for none, -2
// where it is not told.
func (ru *running) committed(group, topic string) int64 {
	ru.t.Helper()
	req := kmsg.NewPtrOffsetFetchRequest()
	req.Version, req.Group = 7, group
	req.Topics = []kmsg.OffsetFetchRequestTopic{{Topic: topic, Partitions: []int32{0}}}
	resp := ask[*kmsg.OffsetFetchResponse](ru, req)
	if resp.ErrorCode != 0 {
		return -2
	}
	return resp.Topics[0].Partitions[0].Offset
}

func (ru *running) commitOffset(group, topic, metadata string) int16 {
	ru.t.Helper()
	req := kmsg.NewPtrOffsetCommitRequest()
	req.Version, req.Group, req.Generation = 8, group, -1
	p := kmsg.NewOffsetCommitRequestTopicPartition()
	p.Offset, p.Metadata = 5, &metadata
	req.Topics = []kmsg.OffsetCommitRequestTopic{{Topic: topic, Partitions: []kmsg.OffsetCommitRequestTopicPartition{p}}}
	return ask[*kmsg.OffsetCommitResponse](ru, req).Topics[0].Partitions[0].ErrorCode
}

// join makes a static member of a classic group.
func (ru *running) join(group, instance string, sessionMs int32) *kmsg.JoinGroupResponse {
	ru.t.Helper()
	req := kmsg.NewPtrJoinGroupRequest()
	req.Version, req.Group, req.InstanceID, req.ProtocolType = 5, group, &instance, "consumer"
	req.SessionTimeoutMillis, req.RebalanceTimeoutMillis = sessionMs, 10_000
	subscription := binary.BigEndian.AppendUint32([]byte{0, 0, 0, 0, 0, 1, 0, 1, 't'}, 1<<32-1)
	req.Protocols = []kmsg.JoinGroupRequestProtocol{{Name: "range", Metadata: subscription}}
	return ask[*kmsg.JoinGroupResponse](ru, req)
}

// beat is the first heartbeat of a member of a consumer group.
func (ru *running) beat(group, member string) *kmsg.ConsumerGroupHeartbeatResponse {
	ru.t.Helper()
	req := kmsg.NewPtrConsumerGroupHeartbeatRequest()
	req.Version, req.Group, req.MemberID, req.RebalanceTimeoutMillis = 1, group, member, 10_000
	req.SubscribedTopicNames, req.Topics = []string{"t"}, []kmsg.ConsumerGroupHeartbeatRequestTopic{}
	return ask[*kmsg.ConsumerGroupHeartbeatResponse](ru, req)
}

func (ru *running) consumers(group string) kmsg.ConsumerGroupDescribeResponseGroup {
	ru.t.Helper()
	req := kmsg.NewPtrConsumerGroupDescribeRequest()
	req.Groups = []string{group}
	g := ask[*kmsg.ConsumerGroupDescribeResponse](ru, req).Groups[0]
	codes(ru.t, nil, g.ErrorCode)
	return g
}

// inProcess starts a node in this process.
func inProcess(t *testing.T, cfg serve.Config, set map[string]string) *running {
	t.Helper()
	dir := t.TempDir()
	props := quick(map[string]string{
		"log.dirs":         filepath.Join(dir, "logs"),
		"metadata.log.dir": filepath.Join(dir, "metadata"),
		"remote.cache.dir": filepath.Join(dir, "cache"),
		"listeners":        "PLAINTEXT://127.0.0.1:0",
		"admin.listeners":  "",
		"remote.store.url": "mem:",
	}, set)
	cfg.Broker = parsed(t, props)
	ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
	defer cancel()
	n, err := serve.Start(ctx, cfg)
	require.NoError(t, err)
	t.Cleanup(func() {
		ctx, cancel := context.WithTimeout(context.Background(), waitTimeout)
		defer cancel()
		require.NoError(t, n.Close(ctx))
	})
	_, addr, _ := strings.Cut(n.Listeners()[0], "://")
	r := &running{Server: &kit.Server{Addr: addr, Admin: n.Admin()}, t: t}
	r.coordinated()
	return r
}

// commitTimeout has the log of groups wait for its disk.
func commitTimeout(t *testing.T) {
	var slow atomic.Bool
	let := make(chan struct{})
	fs := disktest.NewFault(disk.OS(), func(op disktest.Op) error {
		if op.Kind == disktest.OpSyncData && slow.Load() && strings.Contains(op.Name, "__consumer_offsets") {
			<-let
		}
		return nil
	})
	n := inProcess(t, serve.Config{FS: fs}, map[string]string{"offsets.commit.timeout.ms": "5500"})
	topic := n.create(1)
	codes(t, nil, n.commitOffset("g", topic, ""))
	slow.Store(true)
	began := time.Now()
	code := n.commitOffset("g", topic, "")
	took := time.Since(began)
	slow.Store(false)
	close(let)
	codes(t, kerr.CoordinatorNotAvailable, code)
	require.GreaterOrEqual(t, took, 5500*time.Millisecond, "the default is five seconds")
}

// expires moves a clock to just before and after an offset's retention, which is
// shorter than the default, and so is the time between two passes.
func expires(t *testing.T, minutes, checkMs string) {
	var ahead atomic.Int64
	now := func() time.Time { return time.Now().Add(time.Duration(ahead.Load())) }
	n := inProcess(t, serve.Config{Now: now}, map[string]string{
		"offsets.retention.minutes":           minutes,
		"offsets.retention.check.interval.ms": checkMs,
	})
	topic := n.create(1)
	codes(t, nil, n.commitOffset("g", topic, ""))
	retention, err := time.ParseDuration(minutes + "m")
	require.NoError(t, err)
	ahead.Store(int64(retention - 30*time.Second))
	n.passed()
	require.EqualValues(t, 5, n.committed("g", topic))
	ahead.Store(int64(retention))
	n.eventually("the offset has expired", func() bool {
		codes(t, nil, n.commitOffset("other", topic, "")) // its coordinator looks at the clock
		return n.committed("g", topic) == -1
	})
}
