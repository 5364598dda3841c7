package recovery

import (
	"cmp"
	"math"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/tiering/backup"
	"strandline/tiering/history"
)

// concerns reports whether a request covers a topic. Any topic may need the schemas.
func (r Request) concerns(name string, id cluster.TopicID) bool {
	return len(r.Names) == 0 || name == cluster.SchemasTopic || isNamed(r.Names, name, id)
}

// asOfFor returns the time as of which a topic is attached, or 0. The schemas are always the latest.
func (r Request) asOfFor(topic string) int64 {
	if topic == cluster.SchemasTopic {
		return 0
	}
	return r.AsOfMs
}

func (r Request) modeFor(topic string) config.AttachMode {
	switch {
	case r.Writable:
		return config.AttachBranch
	case r.asOfFor(topic) != 0:
		return config.AttachFrozen
	}
	return config.AttachFollowed
}

// sourceTopic is a topic of the source that existed at the attachment's time, as far as the store tells.
type sourceTopic struct {
	*foundTopic
	// goneMs is when the source deleted the topic. It is math.MaxInt64 if the source still has it.
	goneMs int64
	// viewMs is when the latest of the chosen manifests was created, or 0 if there is none.
	viewMs int64
}

// chooseSourceTopics selects the topics to attach, and says why others are left out.
func (p *attachPlanner) chooseSourceTopics() {
	byName, gone := map[string][]sourceTopic{}, map[string]int64{}
	var names []string
	for _, found := range p.findTopics() {
		t := p.describeSourceTopic(found)
		switch asOf := p.asOfFor(t.Name); {
		case t.existing != nil && !t.existing.IsAttached(), cluster.IsCoordinatorTopic(t.Name), !p.concerns(t.Name, t.ID):
		case t.Name == "":
			p.reportUnnamedTopic(t.ID)
		case t.goneMs <= cmp.Or(asOf, math.MaxInt64-1):
			gone[t.Name] = max(gone[t.Name], t.goneMs)
		default:
			names = append(names, t.Name)
			byName[t.Name] = append(byName[t.Name], t)
		}
	}
	var untiered []string
	chosen := map[string]bool{}
	for _, name := range slices.Compact(names) {
		t := slices.MaxFunc(byName[name], p.compareClaimsToName)
		chosen[name], chosen[t.ID.String()] = true, true
		if p.hasTier(t.foundTopic) {
			p.admit(t)
		} else if p.isRequested(t.foundTopic) {
			p.addObstacle(newFinding("topic-is-not-tiered", name),
				"%s is not tiered at the source, so the store has none of its records", name)
		} else if name != cluster.SchemasTopic {
			untiered = append(untiered, name)
		}
	}
	if len(untiered) > 0 {
		p.warn(newFinding("topic-is-not-tiered", untiered...),
			"these topics are left out, because the source does not tier them: %s", listNames(untiered))
	}
	for _, name := range p.Names {
		if goneMs, was := gone[name]; was && !chosen[name] {
			p.addObstacle(newFinding("store-lacks-the-topic", name),
				"the source deleted %s by %s; an earlier --as-of shows it within the source's remote.recovery.window.ms",
				name, history.TimeText(goneMs))
		} else if !chosen[name] {
			p.addObstacle(newFinding("store-lacks-the-topic", name),
				"the store has no topic %s, or the source deleted it longer ago than its remote.recovery.window.ms", name)
		}
	}
}

// reportUnnamedTopic reports a topic that no snapshot or intact manifest names. Without any manifest, it may just be
// new.
func (p *attachPlanner) reportUnnamedTopic(id cluster.TopicID) {
	for _, part := range p.storeScan.topics[id] {
		if lost := p.choice(part.TP).Lost; lost != nil {
			p.addLoss(newFinding("topic-cannot-be-read"), "the topic with the id %s is lost: %v", id, lost)
			return
		}
	}
	p.warn(newFinding("topic-is-left-out"), "the topic with the id %s is left out, because it has no manifest yet", id)
}

func (p *attachPlanner) describeSourceTopic(found *foundTopic) sourceTopic {
	t := sourceTopic{foundTopic: found, goneMs: math.MaxInt64}
	for _, part := range p.storeScan.topics[t.ID] {
		c := p.choice(part.TP)
		if c.Final != nil {
			t.goneMs = min(t.goneMs, c.Final.CreatedMs)
		}
		if c.View != nil && c.View.Manifest.CreatedMs >= t.viewMs {
			t.viewMs = c.View.Manifest.CreatedMs
			if p.asOfFor(t.Name) != 0 {
				t.own = c.View.Manifest.Configs
			}
		}
	}
	// The snapshot may know of a deletion before the manifests do, and knows its exact time.
	snapshot := p.latestSnapshot()
	// The latest snapshot shows no deletion if it has the topic, or if one of the topic's manifests is later.
	if snapshot == nil || (t.backup != nil && t.backup.Snapshot == snapshot) ||
		(t.manifest != nil && t.manifest.CreatedMs > snapshot.CreatedMs) {
		return t
	}
	if d, deleted := snapshot.Deleted[backup.TopicID(t.ID)]; deleted {
		t.goneMs = min(t.goneMs, d.DeletedMs)
	} else if !snapshot.PartlyRecovered {
		t.goneMs = min(t.goneMs, snapshot.CreatedMs)
	}
	return t
}

// compareClaimsToName orders topics of one name, with the one to attach last. Unless it is named by its id, that is the
// younger of those with a manifest from the time. Without such a manifest it is the oldest, since the others were
// created after its end.
func (p *attachPlanner) compareClaimsToName(a, b sourceTopic) int {
	namedByID := func(t sourceTopic) int { return min(slices.Index(p.Names, t.ID.String()), 0) }
	return cmp.Or(cmp.Compare(namedByID(a), namedByID(b)), cmp.Compare(a.viewMs, b.viewMs),
		cmp.Compare(b.goneMs, a.goneMs))
}

// hasTier reports whether a topic has objects, or will get some.
func (p *attachPlanner) hasTier(t *foundTopic) bool {
	return len(p.storeScan.topics[t.ID]) > 0 ||
		config.EffectiveTopic(config.Layers{Topic: t.own, TieredByDefault: t.TieredByDefault}).Tiered
}

// admit adds a topic to the plan, unless this cluster has it or its name.
func (p *attachPlanner) admit(t sourceTopic) {
	_, nameInUse := p.img.Topic(t.Name)
	switch old := t.existing; {
	case p.deletedHere[t.ID]:
		p.warn(newFinding("topic-is-left-out", t.Name),
			"%s is left out, because it was deleted in this cluster; a new cluster can attach it again", t.Name)
	case old == nil && nameInUse:
		p.addObstacle(
			newFinding("name-is-in-use", t.Name),
			"the name %s is in use by another topic; name other topics with --topic, or use a new cluster. "+
				"Or, if that one may go, stop its clients and run `strandline topic delete %[1]s`",
			t.Name,
		)
	case old != nil && (old.AttachMode() != p.modeFor(t.Name) || old.AttachedAsOfMs() != p.asOfFor(t.Name)):
		p.addObstacle(newFinding("attached-differently", t.Name),
			"%s is attached already, as %s; name other topics with --topic, or use a new cluster",
			t.Name, ModeText(old.AttachMode(), old.AttachedAsOfMs()))
	case old != nil && old.Hold == cluster.NoHold:
		p.plan.AlreadyAttached++
	default:
		p.topics = append(p.topics, t.foundTopic)
		p.deletedAtSource[t.ID] = t.goneMs != math.MaxInt64
	}
}
