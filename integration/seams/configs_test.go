package seams

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/tiering/recovery"
)

// knob is a topic config, the broker key that it inherits from, and the values to try.
type knob struct {
	key, brokerKey string
	values         []string
}

const (
	hour, month, forever = "3600000", "2592000000", "9223372036854775807"
	policyKey, tierKey   = "cleanup.policy", "remote.storage.enable"
)

// knobs begins with the two that say which records go. The others may change at any time.
// How much retention.bytes deletes depends on where each replica rolls, so it stays out of reach.
var knobs = []knob{
	{policyKey, "log.cleanup.policy", []string{"delete", "compact", "compact,delete"}},
	{"retention.ms", "log.retention.ms", []string{hour, month, "-1"}},
	{"retention.bytes", "log.retention.bytes", []string{"-1", "2147483648"}},
	{"local.retention.bytes", "log.local.retention.bytes", []string{"1", "1048576"}},
	{"max.compaction.lag.ms", "log.cleaner.max.compaction.lag.ms", []string{hour, "7200000", forever}},
	{"min.compaction.lag.ms", "log.cleaner.min.compaction.lag.ms", []string{"0", "1800000"}},
	{"delete.retention.ms", "log.cleaner.delete.retention.ms", []string{hour, month}},
	{"min.cleanable.dirty.ratio", "log.cleaner.min.cleanable.ratio", []string{"0.1", "0.9"}},
	{"segment.ms", "log.roll.ms", []string{hour, month}},
	{"remote.copy.max.lag.ms", "log.remote.copy.max.lag.ms", []string{"21600000", "43200000"}},
	{"compression.type", "compression.type", []string{"producer", "snappy"}},
	{"message.timestamp.type", "log.message.timestamp.type", []string{"CreateTime", "LogAppendTime"}},
	{"max.message.bytes", "message.max.bytes", []string{"500000", "2000000"}},
	{"min.insync.replicas", "min.insync.replicas", []string{"1", "2"}},
	{"unclean.leader.election.enable", "unclean.leader.election.enable", []string{"false", "true"}},
}

func drawFileDefaults(w *world, file map[string]string) {
	for _, k := range knobs {
		if w.chance(3) {
			file[k.brokerKey] = pick(w, k.values...)
		}
	}
	file["log.remote.storage.enable"] = pick(w, "true", "true", "true", "false")
	file["log.remote.storage.compacted.enable"] = pick(w, "true", "true", "false")
	file["num.partitions"] = pick(w, "1", "2")
}

// changes holds new values of configs. Nil deletes one.
type changes map[string]*string

// alter changes configs, and lifts any protection in its way for that moment.
func (c *cluster) alter(kind kmsg.ConfigResourceType, name string, values changes) {
	var affected []string
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		affected = []string{name}
	case kmsg.ConfigResourceTypeBroker:
		affected = c.topics().Names()
	}
	defer c.setProtection(c.lift(affected...), true)
	c.alterOnly(kind, name, values)
}

func (c *cluster) alterOnly(kind kmsg.ConfigResourceType, name string, values changes) {
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: kind, ResourceName: name}
	for key, value := range values {
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: value}
		if value == nil {
			change.Op = kmsg.IncrementalAlterConfigOpDelete
		}
		resource.Configs = append(resource.Configs, change)
	}
	req := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource}}
	get(c, func() (kmsg.Response, error) { return c.client.Request(ctx, req) })
}

// configs holds the effective values of a resource's keys, and those that it sets itself.
type configs struct{ all, own map[string]string }

func (c *cluster) describe(kind kmsg.ConfigResourceType, name string) configs {
	req := &kmsg.DescribeConfigsRequest{
		Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kind, ResourceName: name}},
	}
	found := configs{map[string]string{}, map[string]string{}}
	for _, v := range get(c,
		func() (*kmsg.DescribeConfigsResponse, error) { return req.RequestWith(ctx, c.client) }).Resources[0].Configs {
		if v.Value == nil {
			continue
		}
		found.all[v.Name] = *v.Value
		if v.Source == kmsg.ConfigSourceDynamicTopicConfig || v.Source == kmsg.ConfigSourceGroupConfig {
			found.own[v.Name] = *v.Value
		}
	}
	return found
}

func (c *cluster) configs(topic string) configs {
	return c.describe(kmsg.ConfigResourceTypeTopic, topic)
}

func (c configs) tiered() bool { return c.all[tierKey] == "true" }

func (c configs) has(policy string) bool { return strings.Contains(c.all[policyKey], policy) }

// ignoresCompact reports whether a tiered topic only inherits compact. It is then not
// compacted, and takes no other config before it has a policy of its own.
func (c configs) ignoresCompact() bool {
	return c.has("compact") && c.tiered() && c.own[policyKey] == ""
}

func (c configs) compacts() bool { return c.has("compact") && !c.ignoresCompact() }

// newDefault draws a default for a running cluster, only on the first day. Later, a segment
// may hold records of two days, and a shorter retention would delete more on one side.
// No default ends a compaction, whose traces differ between the sides.
func (w *world) newDefault() (k knob, value string, found bool) {
	k = pick(w, knobs[0], pick(w, knobs[:5]...), pick(w, knobs...))
	value = pick(w, k.values...)
	return k, value, w.ahead == 0 && value != "delete"
}

// switchCompression gives each topic's next objects the other form.
func switchCompression(w *world) {
	const key = "remote.compression.type"
	for _, t := range w.subject.topics().Sorted() {
		now := w.twin.configs(t.Topic)
		if now.ignoresCompact() {
			continue
		}
		next := map[string]string{"none": "zstd", "zstd": "none"}[now.all[key]]
		w.note("%s=%s of %s", key, next, t.Topic)
		w.both(func(c *cluster) { c.alterOnly(kmsg.ConfigResourceTypeTopic, t.Topic, changes{key: &next}) })
	}
}

// editFiles restarts the brokers with another default. Only this makes a tiered topic inherit compact.
func editFiles(w *world) {
	if k, value, ok := w.newDefault(); ok && w.chance(2) {
		w.note("restart with %s=%s", k.brokerKey, value)
		w.both(func(c *cluster) { c.pinOnProtectedTopics(k.key) })
		w.file[k.brokerKey] = value
		w.both((*cluster).restart)
	}
}

func setDefault(w *world) {
	w.setOrRemoveConfig(kmsg.ConfigResourceTypeBroker, "", "log.cleaner.io.buffer.size", pick(w, "65536", "131072"))
	w.both(func(c *cluster) {
		c.alterOnly(kmsg.ConfigResourceTypeBroker, "", changes{"auto.rebalance.by": new("load")})
	})
	k, value, ok := w.newDefault()
	for name := range w.twin.topics() {
		if t := w.twin.configs(name); k.key == policyKey && t.tiered() && t.own[policyKey] == "" {
			return // the controller would refuse
		}
	}
	if ok {
		w.note("default %s=%s", k.brokerKey, value)
		w.both(func(c *cluster) { c.alter(kmsg.ConfigResourceTypeBroker, "", changes{k.brokerKey: &value}) })
	}
}

// presetDefault gives a new cluster a dynamic default, which wins over the saved one.
func presetDefault(w *world) {
	k := pick(w, knobs...)
	value := pick(w, k.values...)
	w.note("default %s=%s on the new cluster", k.brokerKey, value)
	w.subject.alter(kmsg.ConfigResourceTypeBroker, "", changes{k.brokerKey: &value})
	w.exempt[defaultFact(k.brokerKey)] = true
}

// concedeDefaults leaves the twin's defaults alone, because its topics inherit them.
func concedeDefaults(w *world, plan *recovery.Plan, _ portrait) {
	for _, key := range plan.LeftOut.BrokerConfigs {
		w.exempt[defaultFact(key)] = true
	}
}

func defaultFact(key string) fact { return fact{"", "default " + key} }

func portrayDefaults(_ *world, c *cluster, p portrait) error {
	for key, value := range c.describe(kmsg.ConfigResourceTypeBroker, "").all {
		p[defaultFact(key)] = value
	}
	return nil
}

// alterConfig sets a config of a topic. Before a loss it may also delete one.
func alterConfig(w *world) {
	t, ok := w.anyTopic()
	if !ok || w.twin.configs(t.Topic).ignoresCompact() {
		return
	}
	k := pick(w, knobs[2:]...)
	var value *string
	if w.chance(4) && w.losses == 0 {
		w.note("%s inherits %s", t.Topic, k.key)
	} else {
		value = new(pick(w, k.values...))
		w.note("%s gets %s=%s", t.Topic, k.key, *value)
	}
	w.both(func(c *cluster) { c.alter(kmsg.ConfigResourceTypeTopic, t.Topic, changes{k.key: value}) })
}

func startCompacting(w *world) {
	if t, ok := w.anyTopic(); ok && w.chance(3) {
		w.note("%s becomes compacted", t.Topic)
		w.both(func(c *cluster) { c.alter(kmsg.ConfigResourceTypeTopic, t.Topic, changes{policyKey: new("compact")}) })
	}
}

func configFact(topic, key string) fact { return fact{topic, "config " + key} }

func ownFact(topic, key string) fact { return fact{topic, "sets " + key + " itself"} }

// portrayConfigs shows every key. A recovery may make an inherited value the topic's own,
// but not the reverse.
func portrayConfigs(w *world, c *cluster, p portrait) error {
	twins := w.twin.topics()
	for name := range c.topics() {
		found := c.configs(name)
		for key, value := range found.all {
			p[configFact(name, key)] = strconv.Quote(value)
		}
		if twins.Has(name) {
			for key := range w.twin.configs(name).own {
				_, own := found.own[key]
				p[ownFact(name, key)] = fmt.Sprint(own)
			}
		}
	}
	return nil
}

// concedeConfigs sets only values that change. A value that merely becomes the topic's own
// must not change what the topic does. It also undoes what another concession did to a
// value, since the default of min.insync.replicas follows the replicas.
func concedeConfigs(w *world, plan *recovery.Plan, before portrait) {
	twins, named := w.twin.topics(), slices.Clone(plan.Inheritors)
	for _, t := range plan.Topics {
		named = append(named, recovery.InheritingTopic{Name: t.Name, Differences: t.Differences})
	}
	for _, t := range named {
		if !twins.Has(t.Name) {
			continue // the comparison reports it
		}
		set := changes{}
		for key, value := range w.twin.configs(t.Name).all {
			was, _ := strconv.Unquote(before[configFact(t.Name, key)])
			d := recovery.ConfigDifference{Was: was, Now: was}
			if i := slices.IndexFunc(t.Differences, func(d recovery.ConfigDifference) bool { return d.Key == key }); i >= 0 {
				d = t.Differences[i]
			}
			if !d.Unknown && d.Was != was && !w.exempt[configFact(t.Name, key)] {
				w.t.Errorf("the plan says that %s had %s=%q; the twin has %q", t.Name, key, d.Was, was)
			}
			if value != d.Now {
				set[key] = &d.Now
				w.exempt[ownFact(t.Name, key)] = w.exempt[ownFact(t.Name, key)] || !d.Own
			}
		}
		if set[policyKey] == nil && w.twin.configs(t.Name).ignoresCompact() {
			for key := range set { // the twin's topic takes no config
				w.exempt[configFact(t.Name, key)] = true
			}
		} else if len(set) > 0 {
			w.twin.alter(kmsg.ConfigResourceTypeTopic, t.Name, set)
		}
	}
}

// setOrRemoveConfig is for keys that no topic inherits.
func (w *world) setOrRemoveConfig(kind kmsg.ConfigResourceType, name, key, value string) {
	w.setOrRemove(fmt.Sprintf("%s=%s of %q", key, value, name), func(c *cluster, remove bool) {
		if remove {
			c.alter(kind, name, changes{key: nil})
		} else {
			c.alter(kind, name, changes{key: &value})
		}
	})
}

func configureGroup(w *world) {
	w.setOrRemoveConfig(kmsg.ConfigResourceTypeGroupConfig, pick(w, groups...), "consumer.session.timeout.ms",
		pick(w, "50000", "55000"))
}

func portrayGroupConfigs(_ *world, c *cluster, p portrait) error {
	for _, group := range groups {
		p[fact{"", "configs of group " + group}] = fmt.Sprint(c.describe(kmsg.ConfigResourceTypeGroupConfig, group).own)
	}
	return nil
}
