package config

import (
	"strconv"
	"strings"
)

// The topic keys that put replicas under a throttle.
const (
	LeaderThrottledKey   = "leader.replication.throttled.replicas"
	FollowerThrottledKey = "follower.replication.throttled.replicas"
	ReassignmentRateKey  = "reassignment.throttled.rate"
)

// Throttles holds a broker's limits on the copying of replicas, in bytes per second.
// A limit that is not set is Unlimited.
type Throttles struct {
	Leader   int64 // leader.replication.throttled.rate
	Follower int64 // follower.replication.throttled.rate
	LogDirs  int64 // replica.alter.log.dirs.io.max.bytes.per.second
}

func throttleKeys() []Key {
	rate := func(name, doc string) Key {
		return internal(clusterWide(optionalKey(name, Long, atLeast(0), doc+" 0 counts as 1.")))
	}
	return []Key{
		rate("leader.replication.throttled.rate",
			"Bytes per second that the broker sends to followers that are not in sync, for the partitions in "+
				LeaderThrottledKey+"."),
		rate("follower.replication.throttled.rate",
			"Bytes per second that the broker fetches for its replicas in "+FollowerThrottledKey+
				" while they are not in sync."),
		rate("replica.alter.log.dirs.io.max.bytes.per.second",
			"Bytes per second that the broker copies between its log directories."),
	}
}

// EffectiveThrottles returns the limits with dynamic overrides applied.
func EffectiveThrottles(l Layers) Throttles {
	rate := func(name string) int64 {
		if n, set := l.brokerValue(name).(int64); set {
			return n
		}
		return Unlimited
	}
	return Throttles{
		Leader: rate("leader.replication.throttled.rate"), Follower: rate("follower.replication.throttled.rate"),
		LogDirs: rate("replica.alter.log.dirs.io.max.bytes.per.second"),
	}
}

// ThrottleListContains reports whether a list of throttled replicas names a partition on a broker.
func ThrottleListContains(list string, partition, broker int32) bool {
	is := func(text string, want int32) bool {
		n, err := strconv.ParseInt(text, 10, 32)
		return err == nil && int32(n) == want
	}
	for entry := range strings.SplitSeq(list, ",") {
		p, b, pair := strings.Cut(strings.TrimSpace(entry), ":")
		if p == "*" || (pair && is(p, partition) && is(b, broker)) {
			return true
		}
	}
	return false
}

// ReassignmentRate returns a topic's reassignment.throttled.rate, or 0 if it has none.
func ReassignmentRate(topicConfigs map[string]string) int64 {
	return Layers{Topic: topicConfigs}.int(ReassignmentRateKey)
}
