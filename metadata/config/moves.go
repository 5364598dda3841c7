package config

import (
	"path/filepath"
	"slices"
	"time"
)

// CordonKey names the log directories that get no new replicas.
const CordonKey = "cordoned.log.dirs"

// RebalanceByKey says what auto.rebalance.enable evens out.
const RebalanceByKey = "auto.rebalance.by"

const (
	loadWindowKey    = "load.window.ms"
	autoRebalanceKey = "auto.rebalance.enable"
	replaceAfterKey  = "auto.rebalance.replace.after.ms"
)

// replicaPlacementKeys returns the broker keys that steer where replicas go.
func replicaPlacementKeys() []Key {
	return []Key{
		perBroker(defineKey(
			CordonKey,
			List,
			"",
			nil,
			"Entries of log.dirs that get no new replicas, or * for all. A broker whose directories are all cordoned gets none.",
		)),
		clusterWide(defineKey(
			autoRebalanceKey,
			Bool,
			"false",
			nil,
			"Whether the controller rebalances after a broker has joined, and replaces the replicas of a broker that is gone.",
		)).
			notInKafka(),
		clusterWide(defineKey(replaceAfterKey, Long, "1800000", atLeast(-1),
			"How long a broker must be fenced before auto.rebalance.enable replaces its replicas. -1: never.")).notInKafka(),
		clusterWide(defineKey(RebalanceByKey, String, "count", oneOf{"count", "load"},
			"With load, auto.rebalance.enable also evens out traffic, once an imbalance of over 30% has lasted "+
				"for load.window.ms.")).notInKafka(),
		clusterWide(defineKey(loadWindowKey, Long, "900000", rangeRule{1000, (7 * 24 * time.Hour).Milliseconds()},
			"The time over which a broker averages each replica's traffic, for balancing by load.")).notInKafka(),
	}
}

// AutoRebalance holds the auto.rebalance.* settings.
type AutoRebalance struct {
	Enabled      bool
	ReplaceAfter time.Duration // Forever if replicas are not replaced
	ByLoad       bool          // false unless Enabled
	Window       time.Duration // load.window.ms
}

// EffectiveAutoRebalance returns the settings with dynamic overrides applied.
func EffectiveAutoRebalance(l Layers) AutoRebalance {
	a := AutoRebalance{ReplaceAfter: Forever, Window: l.LoadWindow()}
	a.Enabled, _ = l.brokerValue(autoRebalanceKey).(bool)
	a.ByLoad = a.Enabled && l.brokerValue(RebalanceByKey) == "load"
	if ms := l.BrokerInt(replaceAfterKey); a.Enabled && ms >= 0 {
		a.ReplaceAfter = duration(ms)
	}
	return a
}

// LoadWindow returns load.window.ms.
func (l Layers) LoadWindow() time.Duration { return duration(l.BrokerInt(loadWindowKey)) }

// IsCordoned reports whether cordoned.log.dirs covers a log directory.
func (l Layers) IsCordoned(dir string) bool {
	list, _ := l.brokerValue(CordonKey).([]string)
	return slices.ContainsFunc(list, func(entry string) bool { return entry == "*" || sameDirectory(entry, dir) })
}

// CheckCordons checks a value of cordoned.log.dirs against this broker's log directories.
func (b *Broker) CheckCordons(value string) error {
	list := splitList(value)
	for _, entry := range list {
		switch {
		case entry == "*" && len(list) > 1:
			return keyErr(CordonKey, "When %s is set to *, it must not contain other values", CordonKey)
		case entry != "*" && entry != "" &&
			!slices.ContainsFunc(b.LogDirs, func(dir string) bool { return sameDirectory(entry, dir) }):
			return keyErr(CordonKey, "Invalid entry in %s: %s. All cordoned log dirs must be entries of log.dirs or log.dir.",
				CordonKey, entry)
		}
	}
	return nil
}

// sameDirectory reports whether a and b name the same directory, even if only one is absolute, as in DescribeLogDirs.
func sameDirectory(a, b string) bool {
	absA, errA := filepath.Abs(a)
	absB, errB := filepath.Abs(b)
	return a == b || (a != "" && errA == nil && errB == nil && absA == absB)
}
