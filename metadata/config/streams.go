package config

import (
	"slices"
	"time"
)

// Why some keys of Streams groups have no effect.
const (
	noWarmupsReason   = "a task of a Streams group moves without a warm-up task"
	oneAssignorReason = "Streams groups have only the sticky assignor"
)

// StreamsGroups holds the broker's group.streams.* keys.
type StreamsGroups struct {
	// Enabled says that group.coordinator.rebalance.protocols lists streams.
	Enabled bool
	MaxSize int32

	numbers  numericGroupConfigs
	zoneTags []string
}

// StreamsGroup is the effective configuration of one Streams group.
type StreamsGroup struct {
	SessionTimeout, HeartbeatInterval, InitialDelay, AssignmentInterval, TaskOffsetInterval time.Duration

	Standbys              int
	ZoneTags              []string
	AcceptableRecoveryLag int64
}

var streamsGroupNumericKeys = []boundedKey{
	keyWithMinAndMax("heartbeat.interval.ms"), keyWithMinAndMax("session.timeout.ms"),
	keyWithMinAndMax("assignment.interval.ms"),
	{key: "num.standby.replicas", high: "max.standby.replicas"},
	{key: "task.offset.interval.ms", low: "min.task.offset.interval.ms"},
	{key: "initial.rebalance.delay.ms"},
	{key: "acceptable.recovery.lag"},
}

func streamsBrokerKeys() []Key {
	return []Key{
		defineKey("group.streams.session.timeout.ms", Int, "45000", atLeast(1),
			"How long a Streams group waits for a member's heartbeat before it removes the member."),
		defineKey("group.streams.min.session.timeout.ms", Int, "45000", atLeast(1),
			"Lower bound of streams.session.timeout.ms."),
		defineKey("group.streams.max.session.timeout.ms", Int, "60000", atLeast(1),
			"Upper bound of streams.session.timeout.ms."),
		defineKey("group.streams.heartbeat.interval.ms", Int, "5000", atLeast(1),
			"How often members of a Streams group are told to send heartbeats."),
		defineKey("group.streams.min.heartbeat.interval.ms", Int, "5000", atLeast(1),
			"Lower bound of streams.heartbeat.interval.ms."),
		defineKey("group.streams.max.heartbeat.interval.ms", Int, "15000", atLeast(1),
			"Upper bound of streams.heartbeat.interval.ms."),
		clusterWide(defineKey("group.streams.assignment.interval.ms", Int, "1000", atLeast(0),
			"Minimum time between two assignments of a Streams group.")),
		defineKey("group.streams.min.assignment.interval.ms", Int, "0", atLeast(0),
			"Lower bound of streams.assignment.interval.ms."),
		defineKey("group.streams.max.assignment.interval.ms", Int, "15000", atLeast(0),
			"Upper bound of streams.assignment.interval.ms."),
		defineKey("group.streams.num.standby.replicas", Int, "0", atLeast(0),
			"Standbys of each stateful task of a Streams group."),
		defineKey("group.streams.max.standby.replicas", Int, "2", atLeast(0),
			"Upper bound of streams.num.standby.replicas."),
		defineKey("group.streams.rack.aware.assignment.tags", List, "", nil,
			"Client tags over whose values a task and its standbys are spread."),
		defineKey("group.streams.initial.rebalance.delay.ms", Int, "3000", atLeast(0),
			"How long an empty Streams group waits for more members than the first."),
		defineKey("group.streams.max.size", Int, "2147483647", atLeast(1), "Maximum number of members in a Streams group."),
		defineKey("group.streams.task.offset.interval.ms", Int, "60000", atLeast(1),
			"How often members of a Streams group are told to report how much state they have."),
		defineKey("group.streams.min.task.offset.interval.ms", Int, "15000", atLeast(1),
			"Lower bound of streams.task.offset.interval.ms."),
		defineKey("group.streams.acceptable.recovery.lag", Long, "10000", atLeast(0),
			"The lag up to which members of a Streams group are told to count a task as caught up."),
	}
}

func parseStreamsGroups(b *Broker, v values) error {
	b.Groups.Streams = StreamsGroups{
		Enabled: slices.Contains(v.list("group.coordinator.rebalance.protocols"), "streams"),
		MaxSize: v.int32("group.streams.max.size"),
		numbers: parseNumericGroupConfigs("streams.", streamsGroupNumericKeys,
			v),
		zoneTags: v.list("group.streams.rack.aware.assignment.tags"),
	}
	return b.Groups.Streams.numbers.check("group.", nil)
}

// Effective returns a Streams group's config: its overrides on top of the broker's static and dynamic defaults. It
// clamps each number to the broker's bounds.
func (s StreamsGroups) Effective(overrides map[string]string, dynamic Layers) StreamsGroup {
	number := func(key string) int64 { return s.numbers.effective(key, overrides, dynamic) }
	g := StreamsGroup{
		SessionTimeout:    duration(number("session.timeout.ms")),
		HeartbeatInterval: duration(number("heartbeat.interval.ms")),
		InitialDelay:      duration(number("initial.rebalance.delay.ms")),
		AssignmentInterval: duration(number(
			"assignment.interval.ms")),
		TaskOffsetInterval: duration(number("task.offset.interval.ms")),
		AcceptableRecoveryLag: number(
			"acceptable.recovery.lag"),
		Standbys: int(number("num.standby.replicas")),
		ZoneTags: s.zoneTags,
	}
	if tags, ok := groupValue("streams.rack.aware.assignment.tags", overrides).([]string); ok {
		g.ZoneTags = slices.DeleteFunc(tags, func(tag string) bool { return tag == "" })
	}
	return g
}
