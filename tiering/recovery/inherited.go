package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/backup"
)

// A recovery restores every topic config, own or inherited, apart from those below (V4).

// whyUsesNewDefault returns why a recovered topic inherits this config from the new cluster instead of keeping the
// lost cluster's default, or "" if it keeps that default. A topic-level value is restored either way.
func whyUsesNewDefault(key string) string {
	switch key {
	case "local.retention.bytes", "local.retention.ms":
		return "it depends on the size of the brokers' disks"
	case "remote.copy.lag.bytes", "remote.copy.lag.ms":
		return "it must fit the local retention"
	case "segment.bytes", "segment.ms", "segment.jitter.ms", "segment.index.bytes", "index.interval.bytes",
		"file.delete.delay.ms", "preallocate":
		return "it only shapes the brokers' files"
	}
	return ""
}

// whyNeverRestored returns why a topic's own value of a key is not restored, or "".
func whyNeverRestored(key string) string {
	if key == config.ReassignmentRateKey {
		return "it belongs to a reassignment of the lost cluster, and only the end of that would delete it"
	}
	return ""
}

const (
	policyKey = "cleanup.policy"
	minISRKey = "min.insync.replicas"
)

// mergeConfigs returns a copy of base with the values of top.
func mergeConfigs(base, top map[string]string) map[string]string {
	all := make(map[string]string, len(base)+len(top))
	maps.Copy(all, base)
	maps.Copy(all, top)
	return all
}

// planConfigs decides the replication factor and the configs of a topic that the cluster lacks.
func (p *planner) planConfigs(t *foundTopic) (replication int, diffs []ConfigDifference) {
	replication = min(cmp.Or(t.Replication, p.topicDefaults.Replication), p.brokers)
	if t.Replication == 0 {
		diffs = append(diffs, ConfigDifference{Key: ReplicationKey, Now: strconv.Itoa(replication), Unknown: true})
	} else if replication != t.Replication {
		diffs = append(diffs, ConfigDifference{
			Key: ReplicationKey,
			Was: strconv.Itoa(t.Replication),
			Now: strconv.Itoa(replication),
		})
	}
	own := mergeConfigs(t.own, nil)
	maps.DeleteFunc(own, func(key, _ string) bool { return whyNeverRestored(key) != "" })
	if t.Name == cluster.SchemasTopic { // the store may have this topic's objects but not its configs
		maps.Copy(own, config.SchemasTopicConfigs(len(p.storeScan.topics[t.ID]) > 0))
	}
	p.lowerMirrorSyncedTime(t, own)
	t.Configs = own
	if t.clusterID == p.img.ClusterID() {
		return replication, diffs // the topic was deleted in this cluster, so its defaults are unchanged
	}
	now := config.Layers{Topic: own, Cluster: p.defaults, Static: p.static, TieredByDefault: t.TieredByDefault}
	was, known := lostClusterConfigLayers(now, p.snapshotOf(t), t.saved)
	was.MinISRByDefault, now.MinISRByDefault = config.DefaultMinISR(cmp.Or(t.Replication, replication)),
		config.DefaultMinISR(replication)
	inherited := differences(was, now, known, replication, whyUsesNewDefault)
	if !configsAreValid(now, inherited) && configsAreValid(was, nil) {
		// The old retention is below the new local retention, and `topic alter` would refuse every change.
		inherited = differences(was, now, known, replication, func(string) string { return "" })
	}
	t.Configs = withTopicOverrides(own, inherited)
	return replication, append(diffs, inherited...)
}

// snapshotOf returns the last snapshot of the cluster that last had a topic, or nil.
func (p *planner) snapshotOf(t *foundTopic) *backup.Snapshot {
	for _, b := range p.backups {
		if b.Snapshot != nil && b.Snapshot.ClusterID == t.clusterID {
			return b.Snapshot
		}
	}
	if t.clusterID == "" { // no snapshot or manifest names the topic's cluster
		return p.earlierSnapshotOf(t)
	}
	return nil
}

// listTopicsInheritingRestoredConfigs lists what the restored broker configs change for the topics that this cluster
// has.
func (p *planner) listTopicsInheritingRestoredConfigs() {
	p.plan.Inheritors = nil
	if !p.recoversAll {
		return
	}
	for t := range p.img.Topics() {
		was := config.Layers{
			Topic:           t.Configs,
			Cluster:         p.img.BrokerConfig(cluster.NoBroker),
			Static:          p.static,
			TieredByDefault: t.TieredByDefault,
		}
		was.MinISRByDefault = config.DefaultMinISR(t.Replication())
		now := was
		now.Cluster = p.defaults
		var diffs []ConfigDifference
		before := effectiveConfigValues(was)
		for _, v := range config.DescribeTopic(now) {
			if v.Value != before[v.Name] && !t.Internal {
				diffs = append(diffs, ConfigDifference{Key: v.Name, Was: before[v.Name], Now: v.Value})
			}
		}
		if diffs != nil {
			p.plan.Inheritors = append(p.plan.Inheritors, InheritingTopic{t.Name, diffs})
		}
	}
	slices.SortFunc(p.plan.Inheritors, func(a, b InheritingTopic) int { return cmp.Compare(a.Name, b.Name) })
}

// replanWithoutConfigs plans the topics' configs again, because the cluster has refused the saved broker configs.
func (p *planner) replanWithoutConfigs(refused []request.ConfigOp) {
	for _, op := range refused {
		delete(p.defaults, op.Key)
		p.plan.LeftOut.BrokerConfigs = append(p.plan.LeftOut.BrokerConfigs, op.Key)
	}
	for i, t := range p.topics {
		if t.existing == nil {
			_, p.plan.Topics[i].Differences = p.planConfigs(t)
		}
	}
	p.warnOfConfigDifferences()
}

// lostClusterConfigLayers returns a topic's config layers in its lost cluster. known reports
// whether the store has a key's old value.
func lostClusterConfigLayers(
	now config.Layers, s *backup.Snapshot, t *backup.Topic,
) (was config.Layers, known func(config.Key) bool) {
	was = config.Layers{Topic: now.Topic, TieredByDefault: now.TieredByDefault}
	if s != nil && s.TopicDefaults != nil {
		was.Static = s.TopicDefaults
		if t != nil && !config.EffectiveTopic(was).Tiered {
			return lostUntieredLayers(was, t)
		}
		return was, func(config.Key) bool { return true }
	}
	if s != nil {
		was.Cluster, was.Broker = s.BrokerConfigs, map[string]string{}
	}
	if s != nil && t != nil {
		for name, value := range t.Inherited {
			if k, ok := config.TopicKey(name); ok && len(k.Synonyms) > 0 {
				was.Broker[k.Synonyms[0]] = value
			}
		}
	}
	return was, func(k config.Key) bool {
		return slices.ContainsFunc(k.Synonyms, func(name string) bool {
			_, inherited := was.Broker[name]
			_, set := was.Cluster[name]
			return inherited || set
		})
	}
}

// lostUntieredLayers adds what a snapshot says of one untiered topic, in place of the defaults that keep most.
func lostUntieredLayers(was config.Layers, t *backup.Topic) (_ config.Layers, known func(config.Key) bool) {
	if size, saved := t.Inherited[config.SizeLimit.TopicKey]; saved {
		was.Broker = map[string]string{config.SizeLimit.BrokerKey: size}
	}
	_, hasPolicy := mergeConfigs(t.Inherited, t.Configs)[policyKey]
	return was, func(k config.Key) bool { return hasPolicy || k.Name != policyKey }
}

// differences compares a topic's inherited config values in the lost cluster and in this one. Where they
// differ, the old value becomes a topic override, unless follows returns a reason to use the new default.
func differences(
	was, now config.Layers, known func(config.Key) bool, replication int, follows func(key string) string,
) (diffs []ConfigDifference) {
	values, old := effectiveConfigValues(now), config.EffectiveTopic(was)
	for _, v := range config.DescribeTopic(was) {
		d := ConfigDifference{Key: v.Name, Was: v.Value, Now: v.Value, Own: true}
		switch offered := values[v.Name]; {
		case v.Source == config.SourceTopic || len(v.Key.Synonyms) == 0:
			continue
		case !known(v.Key) && configAffectsDeletion(v.Name):
			d = ConfigDifference{Key: v.Name, Now: offered, Unknown: true}
		case !known(v.Key) || offered == v.Value:
			continue
		case v.Name == policyKey && old.Tiered && old.CleanupPolicy.Compact():
			// An inherited cleanup.policy never compacts a tiered topic. Drop "compact", so that the override does not start
			// to.
			d.Now = ""
			if old.CleanupPolicy.Delete() {
				d.Now = "delete"
			}
			d.Own = d.Now != offered
		case follows(v.Name) != "",
			v.Name == minISRKey && old.MinISR(replication) == config.EffectiveTopic(now).MinISR(replication):
			d.Now, d.Own = offered, false
		}
		diffs = append(diffs, d)
	}
	return diffs
}

func effectiveConfigValues(l config.Layers) map[string]string {
	values := map[string]string{}
	for _, v := range config.DescribeTopic(l) {
		values[v.Name] = v.Value
	}
	return values
}

func configAffectsDeletion(key string) bool {
	return slices.Contains([]string{policyKey, "retention.ms", "retention.bytes", "max.compaction.lag.ms"}, key)
}

func withTopicOverrides(configs map[string]string, diffs []ConfigDifference) map[string]string {
	configs = mergeConfigs(configs, nil)
	for _, d := range diffs {
		if d.Own {
			configs[d.Key] = d.Now
		}
	}
	return configs
}

func configsAreValid(l config.Layers, diffs []ConfigDifference) bool {
	l.Topic = withTopicOverrides(l.Topic, diffs)
	return config.ValidateTopic(config.TopicCheck{Layers: l, TierAvailable: true}) == nil
}

// warnOfConfigDifferences warns once of each difference, with the topics that have it.
func (p *planner) warnOfConfigDifferences() {
	topics := map[string][]string{}
	var order []string
	add := func(topic, text string) {
		if topics[text] == nil {
			order = append(order, text)
		}
		topics[text] = append(topics[text], topic)
	}
	for _, t := range p.plan.Topics {
		for _, d := range t.Differences {
			add(t.Name, d.text())
		}
	}
	p.listTopicsInheritingRestoredConfigs()
	for _, t := range p.plan.Inheritors {
		for _, d := range t.Differences {
			add(t.Name, fmt.Sprintf("the restored default %s=%s in place of %s", d.Key, d.Now, d.Was))
		}
	}
	for _, what := range order {
		verb := " gets "
		if len(topics[what]) > 1 {
			verb = " get "
		}
		if text := listNames(topics[what]) + verb + what; !slices.Contains(p.plan.Warnings, text) {
			p.warn(newFinding("settings-differ", topics[what]...), "%s", text)
		}
	}
}

func (d ConfigDifference) text() string {
	setting := d.Key + "=" + cmp.Or(d.Now, `""`)
	switch {
	case d.Key == ReplicationKey && d.Unknown:
		return fmt.Sprintf("this cluster's default replication factor of %s, because the store does not have the old one; "+
			"`strandline topic alter --replication-factor` changes it", d.Now)
	case d.Key == ReplicationKey:
		return fmt.Sprintf("a replication factor of %s in place of %s, because this cluster has no more brokers",
			d.Now, d.Was)
	case d.Unknown:
		return fmt.Sprintf(
			"this cluster's default %s, because the store does not have the old value; check that before `strandline tier resume`",
			setting,
		)
	case d.Key == policyKey && d.Was != d.Now:
		return fmt.Sprintf("%s in place of the old brokers' default %s, because a default never compacted a tiered topic",
			setting, d.Was)
	case d.Own:
		return setting + ", because this cluster has another default"
	}
	return fmt.Sprintf("this cluster's default %s in place of %s", setting, d.Was)
}

// namesPerWarningMax bounds the names in one warning. The plan's fields list all names.
const namesPerWarningMax = 20

func listNames(names []string) string {
	list := textfile.JoinFirst(names, namesPerWarningMax)
	if len(names) > namesPerWarningMax {
		return list + " (see -o json)"
	}
	return list
}
