package recovery

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/textfile"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const (
	minLagKey = "min.compaction.lag.ms"
	maxLagKey = "max.compaction.lag.ms"
)

// planLaterSettings gives the topics on restored disks the protection and the longer retention that they got after the
// backup. Otherwise `tier resume` would apply the backup's retention. It warns of each difference that it finds.
func (p *planner) planLaterSettings() {
	later := map[cluster.TopicID][]map[string]string{}
	if p.later != nil {
		p.warnOfRevokedRights()
		p.reportUndeletedTopics()
		p.planLaterWindow()
		for _, t := range p.later.Topics {
			later[cluster.TopicID(t.ID)] = []map[string]string{mergeConfigs(t.Inherited, t.Configs)}
		}
	}
	chosen := map[cluster.TopicID]*foundTopic{}
	for _, t := range p.topics {
		chosen[t.ID] = t
		if t.ahead && t.manifest != nil && (config.IsProtected(t.manifest.Configs) || p.img.RestoreAwaitsRecovery()) {
			later[t.ID] = append(later[t.ID], t.manifest.Configs)
		}
	}
	for t := range p.img.Topics() {
		if t.Internal || len(later[t.ID]) == 0 {
			continue
		}
		configs := p.planLaterConfigs(t, later[t.ID])
		if found := chosen[t.ID]; found != nil {
			found.Configs = configs
		}
	}
}

// planLaterWindow brings back a recovery window that was raised after the backup.
func (p *planner) planLaterWindow() {
	if config.RecoveryWindow(p.later.BrokerConfigs, 0) <= p.window {
		return
	}
	value := p.later.BrokerConfigs[config.RecoveryWindowKey]
	p.planConfigChange("", map[string]string{config.RecoveryWindowKey: value})
	p.warn(newFinding("recovery-window-returns"),
		"the cluster gets its later %s=%s back from the store", config.RecoveryWindowKey, value)
}

// reportUndeletedTopics names the topics whose deletion was undone after the backup. The restored disks still list
// them as deleted, so their objects would go after `tier resume`.
func (p *planner) reportUndeletedTopics() {
	exists := map[cluster.TopicID]bool{}
	for _, t := range p.later.Topics {
		exists[cluster.TopicID(t.ID)] = true
	}
	for _, d := range p.deleted {
		if !exists[d.Topic] || p.later.CreatedMs <= d.DeletedMs {
			continue
		}
		p.addLoss(newFinding("undeleted-topic-is-deleted-again", d.Name),
			"%[1]s was undeleted after the backup, and `tier resume` would delete its records. To keep them, first "+
				"run `strandline tier recover --topic %[4]s --execute`. That needs a %[2]s that reaches back to %[3]s",
			d.Name, config.RecoveryWindowKey, time.UnixMilli(d.DeletedMs).UTC().Format(time.RFC3339), d.Topic)
	}
}

// planLaterConfigs plans one topic's change from later versions of its configs, and returns its configs after that.
func (p *planner) planLaterConfigs(t *image.Topic, versions []map[string]string) map[string]string {
	taken := map[string]string{}
	for _, later := range versions {
		maps.Copy(taken, p.configsThatKeepMore(t, mergeConfigs(t.Configs, taken), later))
	}
	if len(taken) > 0 {
		change := request.AlterConfig{Kind: request.TopicResource, Name: t.Name, Ops: opsThatSet(taken)}
		p.configs = append(p.configs, change)
		kind := newFinding("retention-returns", t.Name)
		if config.IsProtected(taken) {
			kind = newFinding("protection-returns", t.Name)
		}
		p.warn(kind, "%s gets these later configs back from the store: %v", t.Name, taken)
	}
	configs := mergeConfigs(t.Configs, taken)
	last := versions[len(versions)-1]
	if config.ValidateTopicValues(last) == nil && len(p.retentionOf(t, last).Losses(p.retentionOf(t, configs))) > 0 {
		p.warn(newFinding("later-configs-keep-more", t.Name),
			"%s kept more records under its later configs; compare them before `strandline tier resume`: %v",
			t.Name, last)
	}
	return configs
}

func (p *planner) retentionOf(t *image.Topic, own map[string]string) config.Retention {
	return config.EffectiveRetention(config.Layers{
		Topic:           own,
		Broker:          p.img.BrokerConfig(p.self),
		Cluster:         p.defaults,
		Static:          p.static,
		TieredByDefault: t.TieredByDefault,
	})
}

// configsThatKeepMore returns the protection in later, and each of its retention configs that only keeps more records.
func (p *planner) configsThatKeepMore(t *image.Topic, own, later map[string]string) map[string]string {
	taken := map[string]string{}
	if config.IsProtected(later) && !config.IsProtected(own) {
		taken[config.ProtectionKey] = "true"
	}
	if policy, set := later[policyKey]; set && !strings.Contains(policy, "delete") {
		// Nothing expired under that policy. The policy itself is not taken if it would start compaction.
		later = mergeConfigs(later, map[string]string{"retention.ms": "-1", "retention.bytes": "-1"})
	}
	forever := strconv.FormatInt(math.MaxInt64, 10)
	if policy, set := later[policyKey]; set && !strings.Contains(policy, "compact") {
		// Nothing was compacted under that policy. The policy itself is not taken if it would start retention.
		later = mergeConfigs(later, map[string]string{minLagKey: forever, maxLagKey: forever})
	}
	for _, key := range config.RetentionKeys {
		value, set := later[key]
		one := map[string]string{key: value}
		if !set || config.ValidateTopicValues(one) != nil {
			continue
		}
		longer := mergeConfigs(own, one)
		before, after := p.retentionOf(t, own), p.retentionOf(t, longer)
		if before.ProtectionViolation(after) == "" && after.ProtectionViolation(before) != "" {
			taken[key] = value
			own = longer
		}
	}
	if taken[minLagKey] != "" && cmp.Or(own[maxLagKey], later[maxLagKey]) != "" {
		taken[maxLagKey] = cmp.Or(later[maxLagKey], forever) // never below the minimum
	}
	return taken
}

// warnOfRevokedRights names the users and ACLs that allow more than those of the later snapshot. It changes none of
// them, because that could lock the operator out.
func (p *planner) warnOfRevokedRights() {
	var rows []access.Row
	var importErr error
	if len(p.later.Access) > 0 {
		rows, importErr = access.Import(p.later.Access)
	}
	saved, err := access.Tables{}.Apply(rows)
	if importErr != nil || err != nil {
		p.warn(newFinding("revoked-rights-may-return"), access.RestoreWarning)
		return
	}
	own := p.img.Access()
	var users, unsaved []string
	for c := range own.Credentials.All() {
		if slices.Contains(p.later.UserNames, c.User) {
			unsaved = append(unsaved, c.User)
		} else if saved.StoredRow(c.Row()) != c.Row() {
			users = append(users, c.User)
		}
	}
	at := time.UnixMilli(p.later.CreatedMs).UTC().Format(time.RFC3339)
	warn := func(names []string, what string) {
		for i, name := range names {
			names[i] = textfile.QuoteName(name)
		}
		if len(names) > 0 {
			list := strings.Join(slices.Compact(names), "; ")
			p.warn(newFinding("revoked-rights-may-return"), "by the store's snapshot of %s, %s: %s", at, what, list)
		}
	}
	warn(users, "these users were deleted or had another password, and can log in with the old one again")
	warn(unsaved, "these users still existed, but it does not show whether they had other passwords")
	warn(aclsMissingFrom(saved, own), "these ACLs were deleted, and apply again")
	warn(aclsMissingFrom(own, saved), "these ACLs were added, and no longer apply")
}

func aclsMissingFrom(tables, source access.Tables) (missing []string) {
	for a := range source.ACLs.All() {
		if tables.StoredRow(a.Row()) != a.Row() {
			missing = append(missing, a.String())
		}
	}
	return missing
}
