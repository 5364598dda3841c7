package config

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/internal/cluster"
)

// DeletingKey is a broker default that decides when data is deleted. While the brokers' files differ in one, the value
// that keeps most applies (G3).
type DeletingKey struct {
	BrokerKey string
	TopicKey  string // in the same unit; "" if topics do not inherit the key
}

// The members of DeletingKeys.
var (
	PolicyLimit        = DeletingKey{"log.cleanup.policy", "cleanup.policy"}
	AgeLimit           = DeletingKey{"log.retention.ms", "retention.ms"}
	SizeLimit          = DeletingKey{"log.retention.bytes", "retention.bytes"}
	CompactionLagLimit = DeletingKey{"log.cleaner.min.compaction.lag.ms", "min.compaction.lag.ms"}
	TombstoneLimit     = DeletingKey{"log.cleaner.delete.retention.ms", "delete.retention.ms"}
	OffsetsLimit       = DeletingKey{BrokerKey: "offsets.retention.minutes"}
	WindowLimit        = DeletingKey{BrokerKey: RecoveryWindowKey}
)

// DeletingKeys lists every DeletingKey.
var DeletingKeys = []DeletingKey{
	PolicyLimit, AgeLimit, SizeLimit, CompactionLagLimit, TombstoneLimit, OffsetsLimit, WindowLimit,
}

// Limit is one broker's value of a DeletingKey.
type Limit struct {
	Key    DeletingKey
	Broker cluster.BrokerID
	Source Source
	value  int64 // a CleanupPolicy, or else a number with Unlimited for -1
}

// Limit resolves a key in the layers of a broker.
func (l Layers) Limit(key DeletingKey, broker cluster.BrokerID) Limit {
	var resolved resolvedValue
	if key.TopicKey == "" {
		resolved = l.resolveBrokerKey(key.BrokerKey)
	} else {
		resolved = l.resolve(topicTable.byName[key.TopicKey])
	}
	limit := Limit{Key: key, Broker: broker, Source: resolved.source}
	if key == WindowLimit && limit.Source == SourceStatic && l.Static[defaultWindowEntry] != "" {
		limit.Source = SourceDefault // a broker registers its default window like a set one
	}
	if n, isNumber := resolved.value.(int64); isNumber {
		limit.value = sizeOrUnlimited(n)
	} else {
		limit.value = int64(cleanupPolicyOf(l))
	}
	return limit
}

// Text returns the value as the key takes it. Equal values have equal texts.
func (l Limit) Text() string {
	switch {
	case l.Key == PolicyLimit:
		return policyText(l.Policy())
	case l.value == Unlimited && (l.Key == AgeLimit || l.Key == SizeLimit):
		return "-1"
	}
	return strconv.FormatInt(l.value, 10)
}

// String returns the value for a message.
func (l Limit) String() string {
	if text := l.Text(); text != "" {
		return text
	}
	return "empty"
}

func policyText(policy CleanupPolicy) string {
	var names []string
	if policy.Compact() {
		names = append(names, "compact")
	}
	if policy.Delete() {
		names = append(names, "delete")
	}
	return strings.Join(names, ",")
}

// Policy returns the value of PolicyLimit.
func (l Limit) Policy() CleanupPolicy { return CleanupPolicy(l.value) }

// Duration returns the value of a key that is a time.
func (l Limit) Duration() time.Duration {
	if l.Key == OffsetsLimit {
		return duration(l.value * minuteMs)
	}
	return duration(l.value)
}

// SetAtRunTime reports whether the value was set on a topic, a broker or the cluster, and so overrides all files.
func (l Limit) SetAtRunTime() bool {
	return l.Source == SourceTopic || l.Source == SourceDynamicBroker || l.Source == SourceDynamicAll
}

// KeepsLess reports whether l deletes something that other keeps. Between two policies, that can hold both ways.
func (l Limit) KeepsLess(other Limit) bool {
	if l.Key == PolicyLimit {
		return l.Policy()&^other.Policy() != 0
	}
	return l.value < other.value
}

// keepingAlso returns the limit that keeps what either keeps. It names other's broker, unless l suffices.
func (l Limit) keepingAlso(other Limit) Limit {
	if !l.KeepsLess(other) {
		return l
	}
	if l.Key == PolicyLimit {
		other.value &= l.value
	}
	return other
}

// Limits holds the known values of each key, in the order of the brokers' ids.
type Limits map[DeletingKey][]Limit

// Add appends one broker's values of the keys.
func (ls Limits) Add(broker cluster.BrokerID, l Layers, keys ...DeletingKey) {
	for _, key := range keys {
		ls[key] = append(ls[key], l.Limit(key, broker))
	}
}

// Most returns the value that keeps whatever any broker keeps.
func (ls Limits) Most(key DeletingKey) (most Limit, known bool) {
	if len(ls[key]) == 0 {
		return Limit{Key: key}, false
	}
	most = ls[key][0]
	for _, other := range ls[key][1:] {
		most = most.keepingAlso(other)
	}
	return most, true
}

// Applied returns the value that applies on a broker whose own value is given. That value replaces the broker's entry
// in ls, which may be of an earlier file.
func (ls Limits) Applied(own Limit) Limit {
	if own.SetAtRunTime() {
		return own
	}
	applied := own
	for _, other := range ls[own.Key] {
		if other.Broker != own.Broker {
			applied = applied.keepingAlso(other)
		}
	}
	return applied
}

// Differ reports whether the brokers disagree on a key.
func (ls Limits) Differ(key DeletingKey) bool {
	return slices.ContainsFunc(ls[key], func(l Limit) bool { return l.value != ls[key][0].value })
}

// Lowering is a change to a value that keeps less.
type Lowering struct{ From, To Limit }

func (l Lowering) String() string {
	return l.To.Key.BrokerKey + " changes from " + l.From.String() + " to " + l.To.String()
}

// LoweredWithout returns what keeps less once a broker no longer counts.
func (ls Limits) LoweredWithout(broker cluster.BrokerID) (all []Lowering) {
	for _, key := range DeletingKeys {
		others := slices.DeleteFunc(slices.Clone(ls[key]), func(l Limit) bool { return l.Broker == broker })
		to, known := Limits{key: others}.Most(key)
		for _, from := range ls[key] {
			if from.Broker == broker && known && to.KeepsLess(from) {
				all = append(all, Lowering{from, to})
			}
		}
	}
	return all
}

// LoweredBy returns what a starting broker's layers lower. It compares them with the broker's last registration, or
// else with the other brokers.
func (ls Limits) LoweredBy(broker cluster.BrokerID, l Layers) (all []Lowering) {
	for _, key := range DeletingKeys {
		from, known := ls.Most(key)
		if i := slices.IndexFunc(ls[key], func(l Limit) bool { return l.Broker == broker }); i >= 0 {
			from = ls[key][i]
		}
		if to := l.Limit(key, broker); known && !to.SetAtRunTime() && to.KeepsLess(from) {
			all = append(all, Lowering{from, to})
		}
	}
	return all
}
