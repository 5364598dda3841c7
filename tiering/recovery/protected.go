package recovery

import (
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// planProtectedTopics names the topics that have deletion.protection. It is no obstacle to a recovery, nor to --accept-loss.
func (p *planner) planProtectedTopics() {
	var names []string
	needsLevel := false
	for i, t := range p.topics {
		if t.existing != nil && t.ahead && t.manifest != nil && config.IsProtected(t.manifest.Configs) {
			p.planLaterProtection(t)
		}
		_, set := t.Configs[config.ProtectionKey]
		needsLevel = needsLevel || set
		if config.IsProtected(t.Configs) {
			p.plan.Topics[i].Protected = true
			names = append(names, t.Name)
		}
	}
	if why := p.img.ProtectionUnsupportedReason(); why != "" && needsLevel {
		p.addObstacle(newFinding("cluster-cannot-recover-yet"), "%s", why)
	}
	if len(names) > 0 {
		p.warn(newFinding("topics-are-protected", names...), "these topics are protected, and keep %s=true: %s", config.ProtectionKey, joinTruncated(names, ", "))
	}
	if left := p.leftProtected; len(left) > 0 {
		p.warn(newFinding("protected-topics-are-left-out", left...), "these topics were protected, and this recovery does not bring them back: %s", joinTruncated(left, ", "))
	}
}

// planLaterProtection gives a topic on restored disks the protection that its later manifest has, and each of that manifest's
// retention configs that discards no more records. Otherwise `tier resume` would apply the retention of the disks' backup.
func (p *planner) planLaterProtection(t *foundTopic) {
	retention := func(own map[string]string) config.Retention {
		return config.EffectiveRetention(config.Layers{Topic: own, Cluster: p.defaults, Static: p.static, TieredByDefault: t.existing.TieredByDefault})
	}
	taken := map[string]string{}
	if !config.IsProtected(t.Configs) {
		taken[config.ProtectionKey] = "true"
	}
	for _, key := range config.RetentionKeys {
		value, set := t.manifest.Configs[key]
		if !set || value == t.Configs[key] {
			continue
		}
		one := map[string]string{key: value}
		if config.ValidateTopicValues(one) == nil && retention(t.Configs).ProtectionViolation(retention(mergeConfigs(t.Configs, one))) == "" {
			taken[key] = value
		}
	}
	if len(taken) == 0 {
		return
	}
	t.Configs = mergeConfigs(t.Configs, taken)
	p.configs = append(p.configs, request.AlterConfig{Kind: request.TopicResource, Name: t.Name, Ops: opsThatSet(taken)})
	p.warn(newFinding("protection-returns", t.Name), "%s is protected in its later manifest, and gets these configs back: %v", t.Name, taken)
}

// noteLeftOut remembers a protected topic that this cluster lacks and the plan does not recover.
func (p *planner) noteLeftOut(t *foundTopic) {
	if t.existing == nil && t.deletedMs == 0 && config.IsProtected(t.own) && p.inherits && p.isUnrecovered(t) {
		p.leftProtected = append(p.leftProtected, t.Name)
	}
}
