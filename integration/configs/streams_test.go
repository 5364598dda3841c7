package configs

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const noStreamsDelay = "group.streams.initial.rebalance.delay.ms=0"

// streamsRows show the effect of every key of a node about Streams groups.
var streamsRows = map[string]func(t *testing.T){
	"group.streams.session.timeout.ms": func(t *testing.T) {
		n := withGroups(t, "group.streams.min.session.timeout.ms=300", "group.streams.session.timeout.ms=300",
			"group.streams.min.heartbeat.interval.ms=100", "group.streams.heartbeat.interval.ms=100")
		codes(t, nil, n.joinStreams("m", "t").ErrorCode)
		n.eventually("the silent member is missed", func() bool { return n.streams().State == "Empty" })
	},
	"group.streams.min.session.timeout.ms": bound("group.streams.min.session.timeout.ms=40000",
		"streams.session.timeout.ms=40000"),
	"group.streams.max.session.timeout.ms": bound("group.streams.max.session.timeout.ms=70000",
		"streams.session.timeout.ms=70000"),
	"group.streams.heartbeat.interval.ms": func(t *testing.T) {
		require.EqualValues(t, 7000,
			withGroups(t, "group.streams.heartbeat.interval.ms=7000").joinStreams("m", "t").HeartbeatIntervalMillis)
	},
	"group.streams.min.heartbeat.interval.ms": bound("group.streams.min.heartbeat.interval.ms=100",
		"streams.heartbeat.interval.ms=100"),
	"group.streams.max.heartbeat.interval.ms": bound("group.streams.max.heartbeat.interval.ms=20000",
		"streams.heartbeat.interval.ms=20000"),
	"group.streams.assignment.interval.ms": func(t *testing.T) {
		n := withGroups(t, noStreamsDelay, "group.streams.assignment.interval.ms=15000")
		require.Greater(t, n.joinStreams("one", "t").MemberEpoch, int32(1))
		require.Contains(t, n.streamsStatuses("two"), "assignment interval")
	},
	"group.streams.min.assignment.interval.ms": func(t *testing.T) {
		n := withGroups(t, "group.streams.min.assignment.interval.ms=500")
		codes(t, kerr.InvalidConfig, n.alter(ofGroup, "g", "streams.assignment.interval.ms=499").ErrorCode)
	},
	"group.streams.max.assignment.interval.ms": bound("group.streams.max.assignment.interval.ms=20000",
		"streams.assignment.interval.ms=20000"),
	"group.streams.num.standby.replicas": func(t *testing.T) {
		n := withGroups(t, noStreamsDelay, "group.streams.assignment.interval.ms=0", "group.streams.num.standby.replicas=1")
		topic := n.create(1)
		n.joinStreams("one", topic)
		n.eventually("the second process has a standby", func() bool {
			return len(n.joinStreams("two", topic).StandbyTasks) == 1
		})
	},
	"group.streams.max.standby.replicas": bound("group.streams.max.standby.replicas=3", "streams.num.standby.replicas=3"),
	"group.streams.rack.aware.assignment.tags": func(t *testing.T) {
		require.Contains(t, withGroups(t, "group.streams.rack.aware.assignment.tags=zone").streamsStatuses("m"), "[zone]")
	},
	"group.streams.initial.rebalance.delay.ms": func(t *testing.T) {
		require.Contains(t, withGroups(t).streamsStatuses("m"), "initial rebalance delay")
		require.NotContains(t, withGroups(t, noStreamsDelay).streamsStatuses("m"), "initial rebalance delay")
	},
	"group.streams.max.size": func(t *testing.T) {
		n := withGroups(t, "group.streams.max.size=1")
		codes(t, nil, n.joinStreams("one", "t").ErrorCode)
		codes(t, kerr.GroupMaxSizeReached, n.joinStreams("two", "t").ErrorCode)
	},
	"group.streams.task.offset.interval.ms": func(t *testing.T) {
		require.EqualValues(t, 20_000,
			withGroups(t, "group.streams.task.offset.interval.ms=20000").joinStreams("m", "t").TaskOffsetIntervalMillis)
	},
	"group.streams.min.task.offset.interval.ms": bound("group.streams.min.task.offset.interval.ms=100",
		"streams.task.offset.interval.ms=100"),
	"group.streams.acceptable.recovery.lag": func(t *testing.T) {
		require.EqualValues(t, 7,
			withGroups(t, "group.streams.acceptable.recovery.lag=7").joinStreams("m", "t").AcceptableRecoveryLag)
	},
}

// joinStreams adds a member with a process of its own to the Streams group g, which keeps a store of a topic.
func (ru *running) joinStreams(member, topic string) *kmsg.StreamsGroupHeartbeatResponse {
	ru.t.Helper()
	none := []kmsg.TaskIDs{}
	return ask[*kmsg.StreamsGroupHeartbeatResponse](ru, &kmsg.StreamsGroupHeartbeatRequest{
		Version:                1,
		Group:                  "g",
		MemberID:               member,
		ProcessID:              &member,
		RebalanceTimeoutMillis: 10_000,
		ActiveTasks:            none,
		StandbyTasks:           none,
		WarmupTasks:            none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{
					SubtopologyID:        "0",
					SourceTopics:         []string{topic},
					StateChangelogTopics: []kmsg.TopicInfo{{Topic: "g-changelog"}},
				},
			},
		},
	})
}

func (ru *running) streamsStatuses(member string) (details string) {
	ru.t.Helper()
	resp := ru.joinStreams(member, "t")
	codes(ru.t, nil, resp.ErrorCode)
	for _, s := range resp.Status {
		details += s.StatusDetail + "\n"
	}
	return details
}

func (ru *running) streams() kmsg.StreamsGroupDescribeResponseGroup {
	ru.t.Helper()
	return ask[*kmsg.StreamsGroupDescribeResponse](ru, &kmsg.StreamsGroupDescribeRequest{Groups: []string{"g"}}).Groups[0]
}
