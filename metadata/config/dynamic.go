package config

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"
)

// listenerPrefix starts a key that applies to one listener: listener.name.NAME.KEY.
const listenerPrefix = "listener.name."

// findBrokerKey finds a broker key, with or without a listener prefix.
func findBrokerKey(name string) (Key, bool) {
	rest, prefixed := strings.CutPrefix(name, listenerPrefix)
	if !prefixed {
		return BrokerKey(name)
	}
	_, base, _ := strings.Cut(rest, ".")
	k, ok := BrokerKey(base)
	if !ok {
		// SASL keys also name a mechanism: listener.name.NAME.MECHANISM.KEY.
		_, base, _ = strings.Cut(base, ".")
		if k, ok = BrokerKey(base); !ok || (k.Effect != Unsafe && !isPerMechanismKey(base)) {
			return Key{}, false
		}
	}
	k.Name, k.Synonyms = name, []string{name, base}
	if strings.HasPrefix(base, "ssl.") {
		k.Dynamic = PerBroker
	} else if base != maxConnectionsKey && base != connectionRateKey && base != "num.network.threads" {
		k.Dynamic = PerBroker
		if k.Effect == Effective && !isPerMechanismKey(base) {
			k = k.ignored(base + " cannot be set for a single listener")
		}
	}
	return k, true
}

// OverrideKey finds the key that a dynamic broker override names. The name may have a listener prefix.
func OverrideKey(name string) (Key, bool) { return findBrokerKey(name) }

// brokerKeyOrUnknown is findBrokerKey for dynamic overrides, which may have any name.
// An unknown key has no type, so its value is treated as a secret.
func brokerKeyOrUnknown(name string) Key {
	k, ok := findBrokerKey(name)
	if !ok {
		k = Key{Name: name, Scope: BrokerScope, Dynamic: ClusterWide, Effect: Ignored}
	}
	return k
}

// brokerValue returns the typed value of a broker key from the first level that sets it.
func (l Layers) brokerValue(name string) any { return l.resolveBrokerKey(name).value }

func (l Layers) resolveBrokerKey(name string) resolvedValue {
	k, _ := findBrokerKey(name)
	for _, lv := range l.levels() {
		if raw, ok := lv.values[name]; ok && (k.Dynamic != ReadOnly || lv.source == SourceStatic) {
			if text, v, err := k.parse(raw); err == nil {
				return resolvedValue{value: v, text: text, from: name, source: lv.source}
			}
		}
	}
	if name == RecoveryWindowKey {
		k.Default = defaultRecoveryWindow(l.Static)
	}
	text, v, _ := k.parse(k.Default)
	return resolvedValue{value: v, text: text, from: name, source: SourceDefault}
}

// BrokerInt returns the effective value of an integer broker key.
func (l Layers) BrokerInt(name string) int64 {
	n, _ := l.brokerValue(name).(int64)
	return n
}

// DynamicDuration returns the dynamic override of a broker key in milliseconds,
// or static if there is none.
func (l Layers) DynamicDuration(name string, static time.Duration) time.Duration {
	if l.Broker[name] == "" && l.Cluster[name] == "" {
		return static
	}
	return duration(l.BrokerInt(name))
}

// workerPoolSizeMax caps the size of a worker pool, because every worker is a goroutine.
const workerPoolSizeMax = 4096

// SetPoolSizes sets the sizes of the worker pools. They are read once, at startup.
func (b *Broker) SetPoolSizes(l Layers) {
	size := func(name string) int32 { return int32(min(l.BrokerInt(name), workerPoolSizeMax)) }
	b.RecoveryThreads = size("num.recovery.threads.per.data.dir")
	b.TierCopiers = size("remote.log.manager.copier.thread.pool.size")
	b.TierReaders = size("remote.log.reader.threads")
}

// ReplicaFetchersMax caps num.replica.fetchers, because every connection takes a descriptor and buffers at both ends.
const ReplicaFetchersMax = 16

// EffectiveReplicaFetchers returns over how many connections a follower spreads each leader's partitions.
func EffectiveReplicaFetchers(l Layers) int {
	return int(min(l.BrokerInt("num.replica.fetchers"), ReplicaFetchersMax))
}

// ValidateDynamicBroker validates a dynamic update of the keys in changed. l holds the configs after the update, which
// applies to l.Cluster if allBrokers is true and otherwise to l.Broker. As in Kafka, unknown keys are accepted and any
// key may be deleted.
func ValidateDynamicBroker(l Layers, changed []string, allBrokers bool) error {
	if allBrokers {
		// The change must suit brokers with and without overrides of their own.
		if err := checkPerIPConnectionLimits(l); err != nil {
			return err
		}
		l.Broker = l.Cluster
	}
	var keys []Key
	for _, name := range changed {
		if _, set := l.Broker[name]; set {
			keys = append(keys, brokerKeyOrUnknown(name))
		}
	}
	if err := checkUpdateModes(keys, allBrokers); err != nil {
		return err
	}
	for _, k := range keys {
		if err := checkDynamicValue(k, l); err != nil {
			return err
		}
	}
	own := Layers{Broker: l.Broker}
	if lo, hi := own.int("min.compaction.lag.ms"), own.int("max.compaction.lag.ms"); lo > hi {
		return keyErr("log.cleaner.min.compaction.lag.ms",
			"conflict topic config setting min.compaction.lag.ms (%d) > max.compaction.lag.ms (%d)", lo, hi)
	}
	return checkPerIPConnectionLimits(l)
}

// isClusterOnlyKey reports whether a dynamic key cannot be set for a single broker.
func isClusterOnlyKey(name string) bool {
	return isTopicPolicyKey(name) || name == RecoveryWindowKey || name == JournalKey
}

// checkUpdateModes rejects keys that cannot be set at this level, with Kafka's messages.
func checkUpdateModes(keys []Key, allBrokers bool) error {
	for _, check := range []struct {
		message string
		refuses func(Key) bool
	}{
		{"Cannot update these configs dynamically", func(k Key) bool { return k.Dynamic == ReadOnly }},
		{
			"These security configs can be dynamically updated only per-listener using the listener prefix",
			func(k Key) bool { return k.Dynamic == PerListener },
		},
		{
			"Cannot update these configs at default cluster level, broker id must be specified",
			func(k Key) bool { return allBrokers && k.Dynamic == PerBroker },
		},
		{
			"Cannot update these configs for one broker, set them at default cluster level",
			func(k Key) bool { return !allBrokers && isClusterOnlyKey(k.Name) },
		},
	} {
		var names []string
		for _, k := range keys {
			if check.refuses(k) {
				names = append(names, k.Name)
			}
		}
		if len(names) > 0 {
			return keyErr(names[0], "%s: [%s]", check.message, strings.Join(names, ", "))
		}
	}
	return nil
}

// checkDynamicValue checks the value that l.Broker gives to k.
func checkDynamicValue(k Key, l Layers) error {
	text, _, err := k.parse(l.Broker[k.Name])
	if err != nil {
		return err
	}
	base := k.Name
	if strings.HasPrefix(base, listenerPrefix) && k.Effect == Effective {
		base = k.Synonyms[1]
	}
	switch base {
	case maxConnectionsKey, connectionRateKey:
		k.rule = atLeast(1) // 0 would lock out the client that could undo it
	case "log.retention.ms":
		return checkRetention(values{base: text})
	case "group.share.assignment.interval.ms":
		k.rule = rangeRule{
			l.BrokerInt("group.share.min.assignment.interval.ms"), l.BrokerInt("group.share.max.assignment.interval.ms"),
		}
	case "group.consumer.assignment.interval.ms":
		k.rule = rangeRule{
			l.BrokerInt("group.consumer.min.assignment.interval.ms"),
			l.BrokerInt("group.consumer.max.assignment.interval.ms"),
		}
	case "group.streams.assignment.interval.ms":
		k.rule = rangeRule{
			l.BrokerInt("group.streams.min.assignment.interval.ms"), l.BrokerInt("group.streams.max.assignment.interval.ms"),
		}
	case "listeners", "listener.security.protocol.map":
		return checkSameListeners(l.Static, base, text)
	}
	_, _, err = k.parse(text)
	return err
}

// checkSameListeners accepts a listener setting only if it describes the
// listeners that the broker already has.
func checkSameListeners(static values, name, text string) error {
	changed := values{}
	maps.Copy(changed, static)
	changed[name] = text
	have, _ := parseEndpoints("listeners", static.list("listeners")) // checked at startup
	want, err := parseEndpoints("listeners", changed.list("listeners"))
	if err != nil {
		return err
	}
	if !slices.Equal(have, want) {
		return keyErr(name, "listeners cannot change while the broker runs: edit the server configuration and restart")
	}
	before, after := Broker{Listeners: have}, Broker{Listeners: want}
	if err := errors.Join(parseSecurityProtocols(&before, static), parseSecurityProtocols(&after, changed)); err != nil {
		return err
	}
	for _, l := range want {
		if p := after.SecurityProtocols[l.Name]; p != before.SecurityProtocols[l.Name] {
			return keyErr(
				name,
				"listener %s wants %s, but a protocol cannot change while the broker runs: edit the server configuration and restart",
				l.Name,
				p,
			)
		}
	}
	return nil
}

// DynamicWarnings lists the dynamic broker overrides that have no effect. The
// warnings leave out the values, which may be secrets.
func DynamicWarnings(l Layers, listeners []Endpoint) []Warning {
	var warnings []Warning
	for _, name := range (Layers{Broker: l.Broker, Cluster: l.Cluster}).brokerKeyNames() {
		switch k, known := findBrokerKey(name); {
		case !known:
			warnings = append(warnings, noEffectWarning(name, unknownKeyError(name).Error()))
		case k.Effect != Effective:
			warnings = append(warnings, noEffectWarning(name, k.Reason))
		case strings.HasPrefix(baseName(k), "ssl."):
			warnings = append(warnings, noEffectWarning(
				name,
				"only the key and trust stores of a TLS listener change at run time, and only if they were set while it had TLS",
			))
		case hasUnknownListenerPrefix(name, listeners):
			warnings = append(warnings, noEffectWarning(name, unknownListenerReason))
		case isSASLKey(name):
			warnings = append(warnings, noEffectWarning(name, "SASL is set in the server configuration"))
		}
	}
	return warnings
}

const unknownListenerReason = "the prefix must name one of this broker's listeners, in lower case"

// hasUnknownListenerPrefix reports whether a key has the prefix of a listener that does not exist.
func hasUnknownListenerPrefix(name string, listeners []Endpoint) bool {
	rest, prefixed := strings.CutPrefix(name, listenerPrefix)
	return prefixed && !slices.ContainsFunc(listeners, func(e Endpoint) bool {
		return strings.HasPrefix(rest, strings.ToLower(e.Name)+".")
	})
}

func noEffectWarning(name, reason string) Warning {
	return Warning{Key: name, Text: name + " has no effect: " + reason, NoEffect: true}
}

// brokerKeyNames returns the broker keys that any level sets, sorted.
func (l Layers) brokerKeyNames() []string {
	var names []string
	for _, lv := range l.levels() {
		names = slices.AppendSeq(names, maps.Keys(lv.values))
	}
	slices.Sort(names)
	return slices.Compact(names)
}
