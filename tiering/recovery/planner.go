package recovery

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"strandline/broker/group"
	"strandline/metadata/access"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/manifest"
)

// Request is what the operator asks of `tier recover`.
type Request struct {
	// Names are the chosen topics. With none, a new cluster takes everything, and the
	// store's owner mends the topics whose store is ahead.
	Names               []string
	Execute, AcceptLoss bool
}

// planner turns a survey into a Plan and the changes behind it. It does no I/O.
type planner struct {
	Request
	*survey
	window time.Duration
	static map[string]string
	// everything is set for the recovery of a whole cluster.
	everything bool
	// generation is the owner generation of this cluster, once it has taken over.
	generation uint64
	// latest is the last backup with an intact snapshot, or nil.
	latest *backup.Backup

	plan     Plan
	topics   []*foundTopic
	counters request.RaiseCounters
	configs  []request.AlterConfig
	access   []access.Row
	offsets  map[string][]group.CommitPartition // by group
}

func newPlan(v *survey, r Request, b config.Broker, store string) *planner {
	p := &planner{
		Request: r, survey: v, window: b.TierRecoveryWindow, static: v.img.WithDefaults(b.Static), generation: v.owner.Generation,
		plan:     Plan{Store: store, Topics: []PlanTopic{}, Lost: []Loss{}, Obstacles: []string{}, Warnings: []string{}},
		counters: request.RaiseCounters{LeaderEpochs: map[cluster.TopicPartition]cluster.LeaderEpoch{}, NextProducerID: v.img.NextProducerID()},
		offsets:  map[string][]group.CommitPartition{},
	}
	if v.owner.ClusterID != v.img.ClusterID() {
		p.plan.TakesOverFrom, p.generation = v.owner.ClusterID, p.generation+1
	}
	p.everything = len(r.Names) == 0 && (p.plan.TakesOverFrom != "" || v.img.Recovering())
	p.takeBackups()
	p.choose()
	if p.everything && p.latest != nil {
		p.planSettings(p.latest.Snapshot)
	}
	for _, t := range p.topics {
		p.planTopic(t)
	}
	p.planOffsets()
	p.counters.NextProducerID += producerIDGap
	if why := v.img.RecoveryObstacle(); why != "" {
		p.obstruct("%s", why)
	}
	if p.plan.TakesOverFrom != "" && v.img.NextProducerID() > 0 {
		p.warn("producers have already connected to this cluster; restart them before they write to a recovered topic, or their first records may be taken for duplicates")
	}
	return p
}

func (p *planner) warn(format string, args ...any) {
	p.plan.Warnings = append(p.plan.Warnings, fmt.Sprintf(format, args...))
}

func (p *planner) obstruct(format string, args ...any) {
	p.plan.Obstacles = append(p.plan.Obstacles, fmt.Sprintf(format, args...))
}

func (p *planner) lose(records *LostRecords, format string, args ...any) {
	p.plan.Lost = append(p.plan.Lost, Loss{records, fmt.Sprintf(format, args...)})
}

// takeBackups finds the latest snapshot, and reports damage to the lost cluster's backup.
func (p *planner) takeBackups() {
	for i := range p.backups {
		b := &p.backups[i]
		if b.Snapshot != nil {
			p.counters.NextProducerID = max(p.counters.NextProducerID, b.Snapshot.NextProducerID)
		}
		if p.latest != nil || b.Generation >= p.generation {
			continue
		}
		if b.Snapshot != nil {
			p.latest, p.plan.SnapshotMs = b, b.Snapshot.CreatedMs
		}
		for _, d := range b.Damaged {
			what := "the cluster's configs, users, ACLs, quotas and topics without objects"
			if d.Series != backup.Cluster {
				what = fmt.Sprintf("the group offsets in partition %d of __consumer_offsets", d.Series)
			}
			switch {
			case !p.everything && p.plan.TakesOverFrom == "":
			case d.Replaced:
				p.warn("the last changes to %s are lost, and an earlier object is used: %v", what, d.Err)
			default:
				p.lose(nil, "%s are lost: %v", what, d.Err)
			}
		}
	}
	if p.everything && p.latest == nil {
		p.warn("the store has no intact snapshot: only topics with objects return, with the default replication factor and the default retention of this cluster")
	}
}

// planSettings plans the configs, users, ACLs and quotas. What this cluster has already stays.
func (p *planner) planSettings(s *backup.Snapshot) {
	add := func(kind request.ConfigResourceKind, name string, saved, own map[string]string) {
		change := request.AlterConfig{Kind: kind, Name: name}
		for _, key := range slices.Sorted(maps.Keys(saved)) {
			if _, set := own[key]; !set {
				change.Ops = append(change.Ops, request.ConfigOp{Key: key, Value: saved[key]})
			}
		}
		if len(change.Ops) > 0 {
			p.configs = append(p.configs, change)
		}
	}
	add(request.BrokerResource, "", s.BrokerConfigs, p.img.BrokerConfig(cluster.NoBroker))
	for _, id := range slices.Sorted(maps.Keys(s.GroupConfigs)) {
		add(request.GroupResource, id, s.GroupConfigs[id], p.img.GroupConfig(id))
	}
	if s.UsersLeftOut > 0 {
		p.warn("the snapshot leaves out %d SCRAM credentials; set them again with `strandline user set`", s.UsersLeftOut)
	}
	if len(s.Access) == 0 {
		return
	}
	rows, err := access.Import(s.Access)
	p.access = slices.DeleteFunc(rows, func(r access.Row) bool { return p.img.Access().Stored(r).Value != "" })
	added, applyErr := access.Tables{}.Apply(p.access)
	if err := cmp.Or(err, applyErr); err != nil {
		p.access = nil
		p.lose(nil, "the users, ACLs and quotas are lost: %v", err)
		return
	}
	p.plan.Credentials, p.plan.ACLs, p.plan.Quotas = added.Credentials.Len(), added.ACLs.Len(), added.Quotas.Len()
	if p.plan.Credentials+p.plan.ACLs > 0 {
		p.warn("%s", access.RestoreWarning)
	}
}

func (p *planner) planTopic(t *foundTopic) {
	out := PlanTopic{Name: t.Name, ID: t.ID.String(), Action: Create}
	switch {
	case t.existing != nil:
		out.Action = Mend
		if t.ahead && t.manifest != nil && !maps.Equal(t.manifest.Configs, t.Configs) {
			p.warn("%s keeps its configs, but its manifest has others: %v", t.Name, t.manifest.Configs)
		}
	case t.deletedMs != 0:
		out.Action = Undelete
		p.warn("the records of %s that were not uploaded before its deletion do not return, nor do its group offsets", t.Name)
	case len(p.survey.topics[t.ID]) == 0:
		p.warn("%s returns empty: it was not tiered, or nothing of it was uploaded", t.Name)
	}
	if t.existing == nil && t.saved != nil {
		p.keepInherited(t)
	} else if t.existing == nil && t.manifest == nil {
		p.warn("the configs of %s are lost; set them with `strandline topic alter`", t.Name)
	} else if t.existing == nil && (t.deletedMs == 0 || p.plan.TakesOverFrom != "") {
		p.warnOfDefaults(t)
	}
	for n := range t.Partitions {
		out.Partitions = append(out.Partitions, p.planPartition(t, p.partition(cluster.TopicPartition{Topic: t.ID, Partition: n})))
	}
	p.plan.Topics = append(p.plan.Topics, out)
}

// warnOfDefaults names the retention settings that a topic took from its old brokers.
// Only a snapshot has their values.
func (p *planner) warnOfDefaults(t *foundTopic) {
	keys := slices.DeleteFunc([]string{"retention.ms", "retention.bytes", "cleanup.policy"}, func(key string) bool { return t.Configs[key] != "" })
	if len(keys) > 0 {
		p.warn("%s is in no snapshot, so it gets this cluster's default for %s; check that before `strandline tier resume`", t.Name, strings.Join(keys, ", "))
	}
}

// keepInherited gives a topic the defaults of its old brokers as its own, where this
// cluster's differ.
func (p *planner) keepInherited(t *foundTopic) {
	defaults := map[string]string{}
	if p.everything && p.latest != nil {
		maps.Copy(defaults, p.latest.Snapshot.BrokerConfigs)
	}
	maps.Copy(defaults, p.img.BrokerConfig(cluster.NoBroker))
	effective := func(configs map[string]string) config.Topic {
		s := config.EffectiveTopic(config.Layers{Topic: configs, Cluster: defaults, Static: p.static, TieredByDefault: t.TieredByDefault})
		s.TierCompacted = false // it depends on where the policy is set
		return s
	}
	for _, key := range slices.Sorted(maps.Keys(t.saved.Inherited)) {
		with := map[string]string{key: t.saved.Inherited[key]}
		if maps.Copy(with, t.Configs); effective(with) != effective(t.Configs) {
			t.Configs = with
			p.warn("%s gets %s=%s, because this cluster has another default", t.Name, key, with[key])
		}
	}
}

func (p *planner) planPartition(t *foundTopic, part *surveyed) PlanPartition {
	n := part.tp.Partition
	epoch := max(part.leaderEpoch(part.segments), part.summary.LastEpoch)
	if t.saved != nil {
		epoch = max(epoch, t.saved.LeaderEpoch)
	}
	p.counters.LeaderEpochs[part.tp] = epoch + leaderEpochGap
	p.counters.NextProducerID = max(p.counters.NextProducerID, part.producer)
	for _, err := range part.damaged {
		p.warn("%s-%d has a damaged object: %v", t.Name, n, err)
	}
	if part.manifest == nil && part.start > part.summary.LogStart {
		p.warn("%s-%d has no intact manifest, and starts at its first object, at offset %d", t.Name, n, part.start)
	}
	if part.beyond > 0 {
		p.warn("%s-%d ends at offset %d, where an upload had not finished; %d later objects are left out", t.Name, n, part.end, part.beyond)
	}
	for _, gone := range part.lost {
		keys := slices.DeleteFunc(part.missing(), func(key string) bool {
			base, _ := manifest.SegmentBase(key)
			return base >= gone.To || part.found[key].End <= gone.From
		})
		cause := "no intact manifest or upload has them"
		if len(keys) > 0 {
			cause = "missing or damaged: " + strings.Join(keys, " ")
		} else if !part.manifestDamaged && gone.From >= max(part.named(), part.unusable) {
			cause = "they were deleted, or their object is missing"
		}
		p.lose(&LostRecords{t.Name, n, gone.From, gone.To}, "offsets %d to %d of %s-%d are lost; %s", gone.From, gone.To-1, t.Name, n, cause)
	}
	out := PlanPartition{Partition: n, Start: part.start, End: part.end, Objects: int64(len(part.segments))}
	for _, s := range part.segments {
		out.Bytes += s.Object.ObjectBytes
	}
	return out
}

// planOffsets takes each group's latest offsets, back to the generation whose snapshot last
// had the topic. None stays past its partition's end, because new records use those offsets again.
func (p *planner) planOffsets() {
	byID := map[backup.TopicID]*foundTopic{}
	for _, t := range p.topics {
		byID[backup.TopicID(t.ID)] = t
	}
	type position struct {
		group string
		tp    cluster.TopicPartition
	}
	taken := map[position]bool{}
	for _, b := range p.backups {
		if b.Generation >= p.generation {
			continue
		}
		for _, offsets := range b.Offsets {
			for _, g := range offsets.Groups {
				for _, o := range g.Offsets {
					t, at := byID[o.Topic], position{g.ID, cluster.TopicPartition{Topic: cluster.TopicID(o.Topic), Partition: o.Partition}}
					if t == nil || t.deletedMs != 0 || o.Partition >= t.Partitions || taken[at] || t.backup != nil && t.backup.Generation > b.Generation {
						continue
					}
					taken[at] = true
					end := p.partition(at.tp).end
					p.plan.OffsetsMs = max(p.plan.OffsetsMs, offsets.CreatedMs)
					p.offsets[g.ID] = append(p.offsets[g.ID], group.CommitPartition{
						Topic: t.Name, TopicID: t.ID, Partition: o.Partition, Offset: min(o.Offset, end), LeaderEpoch: cluster.NoLeaderEpoch, Metadata: o.Metadata,
					})
				}
			}
		}
	}
	p.plan.Groups = len(p.offsets)
}
