package config

import (
	"cmp"
	"maps"
	"slices"
	"strconv"
)

// Source is where a value comes from, with Kafka's numbers.
type Source int8

// The sources of a config value.
const (
	SourceTopic         Source = 1
	SourceDynamicBroker Source = 2
	SourceDynamicAll    Source = 3
	SourceStatic        Source = 4
	SourceDefault       Source = 5
	SourceGroup         Source = 8
)

// Description returns a readable name for the source of a topic's value.
func (s Source) Description() string {
	switch s {
	case SourceTopic:
		return "topic"
	case SourceDynamicBroker:
		return "this broker, dynamic"
	case SourceDynamicAll:
		return "all brokers, dynamic"
	case SourceStatic:
		return "server configuration"
	default:
		return "default"
	}
}

// Value is one entry of a DescribeConfigs answer.
type Value struct {
	Key       Key
	Name      string
	Value     string
	Null      bool // the value is unset, or hidden because it is sensitive
	Source    Source
	Sensitive bool
	ReadOnly  bool
	Synonyms  []Synonym // most important first, the value itself included
}

// Synonym is one of the places that a value could come from.
type Synonym struct {
	Name   string
	Value  string
	Null   bool
	Source Source
}

// DescribeTopic lists the topic keys with their effective values, sorted by name.
// Internal keys are listed only if they are set.
func DescribeTopic(l Layers) []Value {
	out := make([]Value, 0, len(topicTable.sorted))
	for _, k := range topicTable.sorted {
		r := l.resolve(k)
		if k.Internal && r.source == SourceDefault {
			continue
		}
		v := Value{Key: k, Name: k.Name, Value: r.text, Null: r.value == nil && k.Type != List, Source: r.source}
		if r.source == SourceTopic {
			v.Synonyms = append(v.Synonyms, Synonym{Name: k.Name, Value: r.text, Source: SourceTopic})
		}
		set := len(v.Synonyms)
		for _, lv := range l.levels() {
			if l.inherits(k.Name) {
				v.Synonyms = append(v.Synonyms, synonymsSetAtLevel(lv, k.Synonyms)...)
			}
		}
		names := k.Synonyms
		if len(v.Synonyms) == set && len(names) > 0 && !brokerTable.byName[names[0]].HasDefault {
			names = nil // Kafka lists the keys in minutes and hours only if one is set
		}
		for _, name := range names {
			b := brokerTable.byName[name]
			text := b.Default
			if r.source == SourceDefault && name == k.Synonyms[0] && r.value != nil {
				text = r.text // the default limit of local retention depends on the topic
			}
			if b.HasDefault {
				v.Synonyms = append(v.Synonyms, Synonym{Name: name, Value: text, Source: SourceDefault})
			}
		}
		out = append(out, v)
	}
	return out
}

// synonymsSetAtLevel returns the values of the named keys at one config level (per-broker, cluster-wide or static).
func synonymsSetAtLevel(lv level, names []string) []Synonym {
	var out []Synonym
	for _, name := range names {
		k, raw := brokerKeyOrUnknown(name), lv.values[name]
		if _, ok := lv.values[name]; !ok {
			continue
		}
		text, _, err := k.parse(raw)
		if err != nil {
			continue
		}
		s := Synonym{Name: name, Value: text, Source: lv.source}
		if k.Sensitive() {
			s.Value, s.Null = "", true
		} else if k.isURL {
			s.Value = RedactURL(text)
		}
		out = append(out, s)
	}
	return out
}

// readOnly returns a key's read-only flag for DescribeConfigs. As in Kafka, it is also true for unknown keys and keys
// with a listener prefix, although they can be changed.
func readOnly(name string) bool { return brokerTable.byName[name].Dynamic == ReadOnly }

// DescribeBroker lists the broker keys that have an effect, can be changed at run
// time or are set. Unknown and prefixed keys come last. It ignores l.Topic.
func DescribeBroker(l Layers) []Value {
	keys := slices.Clone(brokerTable.sorted)
	for _, name := range l.brokerKeyNames() {
		if _, listed := BrokerKey(name); !listed {
			keys = append(keys, brokerKeyOrUnknown(name))
		}
	}
	var out []Value
	for _, k := range keys {
		names := k.Synonyms
		if names == nil {
			names = []string{k.Name}
		}
		v := Value{Key: k, Name: k.Name, Sensitive: k.Sensitive(), ReadOnly: readOnly(k.Name), Source: SourceDefault}
		for _, lv := range l.levels() {
			v.Synonyms = append(v.Synonyms, synonymsSetAtLevel(lv, names)...)
		}
		for _, name := range names {
			if b := brokerTable.byName[name]; b.HasDefault {
				v.Synonyms = append(v.Synonyms, Synonym{Name: name, Value: brokerDefault(b, l).text, Source: SourceDefault})
			}
		}
		first := slices.IndexFunc(v.Synonyms, func(s Synonym) bool { return s.Name == k.Name })
		v.Synonyms = v.Synonyms[max(first, 0):]
		if first < 0 {
			d := brokerDefault(k, l)
			v.Synonyms = nil
			v.Value = d.text
			v.Null = !d.known
		} else {
			v.Value = v.Synonyms[0].Value
			v.Null = v.Synonyms[0].Null
			v.Source = v.Synonyms[0].Source
		}
		if ((k.Effect != Effective && k.Dynamic == ReadOnly) || k.Internal) && v.Source == SourceDefault {
			continue
		}
		out = append(out, v)
	}
	return out
}

type brokerDefaultValue struct {
	text  string
	known bool
}

// brokerDefault returns a key's default, which may depend on another key.
func brokerDefault(k Key, l Layers) brokerDefaultValue {
	if k.Name == "log.remote.storage.enable" {
		text := "false"
		if l.Static["remote.store.url"] != "" {
			text = "true"
		}
		return brokerDefaultValue{text, true}
	}
	if k.Name == RecoveryWindowKey {
		return brokerDefaultValue{defaultRecoveryWindow(l.Static), true}
	}
	if k.Name == "default.replication.factor" {
		v := values(l.Static)
		voters := cmp.Or(len(v.list("controller.quorum.voters")), len(v.list("controller.quorum.bootstrap.servers")), 1)
		return brokerDefaultValue{strconv.Itoa(min(targetReplicationFactor, voters)), true}
	}
	return brokerDefaultValue{k.Default, k.HasDefault}
}

// DescribeCluster lists the dynamic configs that are set as cluster-wide broker defaults.
func DescribeCluster(overrides map[string]string) []Value {
	var out []Value
	for _, name := range slices.Sorted(maps.Keys(overrides)) {
		k := brokerKeyOrUnknown(name)
		for _, s := range synonymsSetAtLevel(level{overrides, SourceDynamicAll}, []string{name}) {
			out = append(out, Value{
				Key:       k,
				Name:      name,
				Value:     s.Value,
				Null:      s.Null,
				Source:    s.Source,
				Sensitive: k.Sensitive(),
				ReadOnly:  readOnly(k.Name),
				Synonyms:  []Synonym{s},
			})
		}
	}
	return out
}
