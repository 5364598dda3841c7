package recovery

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
)

// foundTopic combines the information about one topic id from the metadata, the backup snapshots and the manifests.
type foundTopic struct {
	request.RecoveredTopic
	existing *image.Topic // the topic in this cluster, or nil
	// saved is the topic in the latest snapshot that has it, and backup holds that snapshot.
	saved  *backup.Topic
	backup *backup.Backup
	// own holds the latest known topic-level configs, which come from the cluster clusterID. described is set if a
	// snapshot or a deleted-topic record supplied the topic's settings.
	own       map[string]string
	clusterID string
	described bool
	// ownSource names the object that own comes from.
	ownSource string
	// seenMs is when the topic was last known to exist, and deletedMs is 0 unless it was deleted.
	seenMs, deletedMs int64
	// marked is set if a manifest marks the topic as deleted.
	marked bool
	// empty is set if the topic was deleted before any upload, so that only its saved settings describe it.
	empty bool
	// settingsDeletedMs is the time of the deletion in the topic's saved settings, or 0.
	settingsDeletedMs int64
	// deletedEpoch is the topic's highest leader epoch at its last deletion.
	deletedEpoch cluster.LeaderEpoch
	// manifest is the latest manifest of any of the topic's partitions, or nil.
	manifest *manifest.Manifest
	ahead    bool
}

// findTopics describes every topic that has objects, is in a snapshot or is offline.
func (p *planner) findTopics() []*foundTopic {
	v := p.storeScan
	all := map[cluster.TopicID]*foundTopic{}
	find := func(id cluster.TopicID) *foundTopic {
		if all[id] == nil {
			all[id] = &foundTopic{}
			all[id].ID, all[id].TieredByDefault = id, true
		}
		return all[id]
	}
	for _, d := range v.deleted {
		find(d.Topic)
	}
	for id := range v.topics {
		find(id)
	}
	takeDeleted := func(source, clusterID string, id cluster.TopicID, d image.DeletedTopic) {
		if d.EmptyPartitions > 0 && len(v.topics[id]) == 0 && !p.Attach {
			t := find(id)
			t.Name = d.Name
			t.Partitions = d.EmptyPartitions
			t.deletedMs = d.DeletedMs
			t.empty = true
		}
		if t := all[id]; t != nil {
			t.own = d.Configs
			t.Skipped = d.Skipped
			t.ownSource = source
			t.Replication = d.Replication
			t.TieredByDefault = d.TieredByDefault
			t.clusterID = clusterID
			t.described = true
			t.seenMs = d.DeletedMs
			t.settingsDeletedMs = d.DeletedMs
			t.deletedEpoch = d.LeaderEpoch
		}
	}
	for i := range slices.Backward(v.backups) {
		if b := &v.backups[i]; b.Snapshot != nil {
			for n := range b.Snapshot.Topics {
				find(cluster.TopicID(b.Snapshot.Topics[n].ID)).mergeSnapshot(b, &b.Snapshot.Topics[n])
			}
			for id, d := range b.Snapshot.Deleted {
				takeDeleted(b.SnapshotKey, b.Snapshot.ClusterID, cluster.TopicID(id), d)
			}
		}
	}
	for id, d := range v.img.DeletedTopics() {
		takeDeleted("this cluster's metadata", v.img.ClusterID(), id, d)
	}
	for id, partitions := range v.topics {
		t := find(id)
		t.mergePartitions(v.layout, partitions)
		if t.marked && !p.Attach && v.lastSeenMs(id) > t.deletedMs { // V6
			t.deletedMs = 0
		}
	}
	for _, d := range v.deleted {
		t := find(d.Topic)
		t.Name = d.Name
		t.Partitions = max(t.Partitions, d.Partitions)
		t.seenMs = d.DeletedMs
		t.deletedMs = d.DeletedMs
	}
	for own := range v.img.Topics() {
		t := find(own.ID)
		t.existing, t.deletedMs, t.empty = own, 0, false
		t.Name = own.Name
		t.Configs = own.Configs
		t.Partitions = max(t.Partitions, int32(len(own.Partitions)))
	}
	// Sort by name and then by precedence: if several topics share a name, chooseTopics gives the name to the first.
	// Their lives cannot overlap, so seenMs orders them. deletedMs only breaks ties: it may come from a final manifest,
	// and the sweeper writes those later and in any order.
	return slices.SortedFunc(maps.Values(all), func(a, b *foundTopic) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(p.precedence(b), p.precedence(a)),
			cmp.Compare(b.seenMs, a.seenMs), cmp.Compare(b.deletedMs, a.deletedMs), slices.Compare(a.ID[:], b.ID[:]))
	})
}

// precedence ranks topics that share a name. Within a rank the newest topic wins even if it was deleted,
// because a cluster may be lost before it records an older topic's deletion in the manifests.
func (p *planner) precedence(t *foundTopic) int {
	switch {
	case t.existing != nil:
		return 2
	case p.inherits && p.isUnrecovered(t):
		return 1
	case t.empty: // usually a client has created it again, and the operator has deleted it to free the name
		return -1
	}
	return 0
}

func (t *foundTopic) mergeSnapshot(b *backup.Backup, saved *backup.Topic) {
	t.saved = saved
	t.backup = b
	t.deletedMs, t.empty = 0, false // an earlier snapshot's deletion was undone
	t.seenMs = b.Snapshot.CreatedMs
	t.Name = saved.Name
	t.Partitions = saved.Partitions
	t.Replication = saved.Replication
	t.own = saved.Configs
	t.Skipped = saved.Skipped
	t.ownSource = b.SnapshotKey
	t.TieredByDefault = saved.TieredByDefault
	t.clusterID = b.Snapshot.ClusterID
	t.described = true
}

// mergePartitions updates t from its partitions' manifests and footers. A manifest newer than the snapshot overrides
// the configs.
func (t *foundTopic) mergePartitions(l manifest.Layout, partitions map[int32]*inventory.ScannedPartition) {
	for n, p := range partitions {
		t.Name = cmp.Or(t.Name, p.Name)
		t.Partitions = max(t.Partitions, n+1)
		t.ahead = t.ahead || p.Ahead
		if !t.described {
			t.seenMs = max(t.seenMs, p.UploadedMs)
		}
		if m := p.Final; m != nil {
			t.Name = m.TopicName
			t.Partitions = max(t.Partitions, m.PartitionCount)
			t.deletedMs = max(t.deletedMs, m.CreatedMs)
			t.marked = true
		}
		if m := p.Manifest; m != nil {
			t.Name, t.Partitions = m.TopicName, max(t.Partitions, m.PartitionCount)
			if t.manifest == nil || m.CreatedMs > t.manifest.CreatedMs {
				t.manifest = m
			}
		}
	}
	// The later source of the configs wins. An older retention could delete the records right after their recovery.
	if m := t.manifest; m != nil && (!t.described || m.CreatedMs > t.seenMs) {
		t.own = m.Configs
		t.ownSource = l.ManifestKey(m.Partition, m.Version)
		t.clusterID = m.ClusterID
		t.seenMs = max(t.seenMs, m.CreatedMs)
	}
}

// chooseTopics selects the topics to recover, and says why others are left out.
func (p *planner) chooseTopics() {
	names := map[string]*foundTopic{} // the topic that has each name
	var blocked []*foundTopic
	for _, t := range p.findTopics() {
		holder, chosen := names[t.Name], false
		switch {
		case cluster.IsCoordinatorTopic(t.Name):
		case t.Name == "":
			p.addLoss(newFinding("topic-cannot-be-read"),
				"the topic with the id %s is lost: none of its objects can be read", t.ID)
		case t.existing != nil:
			names[t.Name] = t
			// An existing topic is chosen if an earlier run has left it offline (V2). It is also chosen if the store is ahead
			// of its catalog and the request covers it. Every request covers the schema registry's topic.
			chosen = t.existing.Hold == cluster.HoldOffline ||
				(t.ahead && (len(p.Names) == 0 || p.isRequested(t) || t.Name == cluster.SchemasTopic))
		case !p.shouldRecover(t):
		case holder == nil:
			names[t.Name], chosen = t, true
		case holder.existing != nil && !p.isJustRecovered(holder.existing) && !slices.Contains(p.topics, holder):
			p.reportNameInUse(t)
			blocked = append(blocked, t)
		// The two topics come from different lost clusters, and the older one has objects. So leaving it out counts as a
		// loss, and a warning is not enough.
		case p.recoversAll && t.backup != nil && holder.backup != nil && holder.backup != t.backup &&
			len(p.storeScan.topics[t.ID]) > 0:
			p.addLoss(newFinding("name-is-in-use", t.Name),
				"the records of the old %s do not return, because a later cluster has used the name for another topic. "+
					"Once the name is free, --topic %s brings them back", t.Name, t.ID)
		case t.empty:
			p.warn(newFinding("empty-topic-is-left-out", t.Name),
				"an empty topic named %s, with the id %s, is left out; --topic takes that id too", t.Name, t.ID)
		default:
			p.warn(newFinding("earlier-topic-is-left-out", t.Name),
				"an earlier topic named %s, with the id %s, is left out; --topic takes that id too", t.Name, t.ID)
		}
		// An offline topic is one that an earlier run has begun to undelete.
		if t.marked && t.deletedMs == 0 && (t.existing == nil || t.existing.Hold != cluster.HoldOffline) {
			p.marked = append(p.marked, t)
		}
		if chosen {
			p.topics = append(p.topics, t)
		} else {
			p.noteLeftOut(t)
		}
	}
	for _, name := range p.Names {
		hasID := func(t *foundTopic) bool { return t.ID.String() == name }
		if names[name] == nil && !slices.ContainsFunc(p.topics, hasID) && !slices.ContainsFunc(blocked, hasID) {
			p.addObstacle(newFinding("store-lacks-the-topic", name),
				"the store has no topic %s, or it was deleted longer ago than remote.recovery.window.ms (%v)", name, p.window)
		}
	}
}

// isJustRecovered reports whether a topic's hold shows that a recovery brought it back. A restore holds every topic.
func (p *planner) isJustRecovered(t *image.Topic) bool {
	return t.Hold != cluster.NoHold && (p.inherits || !p.img.RestoreAwaitsResume())
}

// reportNameInUse reports that a topic cannot be recovered because an existing topic has its name. This blocks the
// recovery, except for the schemas topic or when finishing a partial recovery, since the cluster may need the existing
// topic by then.
func (p *planner) reportNameInUse(t *foundTopic) {
	const schemas = "the schemas in the store do not return, because this cluster has registered others under their ids; to get them, recover into an empty cluster"
	switch {
	case t.Name == cluster.SchemasTopic && p.inherits && len(p.storeScan.topics[t.ID]) > 0:
		p.addLoss(newFinding("schemas-do-not-return"), schemas)
	case t.Name == cluster.SchemasTopic:
		p.warn(newFinding("schemas-do-not-return"), schemas)
	case p.isRequested(t), !p.recoversAll, p.plan.TakesOverFrom != "", !p.img.IsPartlyRecovered():
		p.addObstacle(newFinding("name-is-in-use", t.Name),
			"the name %s is in use by another topic. %s", t.Name, p.waysPastNameInUse(t))
	case len(p.storeScan.topics[t.ID]) == 0:
		p.warn(newFinding("topic-stays-as-it-is", t.Name),
			"%s stays as it is in this cluster; the lost cluster's topic of that name had no records in the store", t.Name)
	default:
		p.addLoss(newFinding("name-is-in-use", t.Name),
			"the records of the old %s do not return, because the name is in use by another topic. %s",
			t.Name, p.waysPastNameInUse(t))
	}
}

func (p *planner) isRequested(t *foundTopic) bool { return isNamed(p.Names, t.Name, t.ID) }

func isNamed(names []string, name string, id cluster.TopicID) bool {
	return slices.Contains(names, name) || slices.Contains(names, id.String())
}

// shouldRecover decides whether to recover a topic that this cluster lacks.
func (p *planner) shouldRecover(t *foundTopic) bool {
	stored := len(p.storeScan.topics[t.ID]) > 0
	// The warnings give the id, because the name chooses the latest topic that had it.
	switch {
	case t.deletedMs != 0:
		return p.isRequested(t) && p.now.Sub(time.UnixMilli(t.deletedMs)) < p.window
	case t.Name == cluster.SchemasTopic && stored:
		// any topic may need the schemas, and an empty registry would reuse their ids
		return true
	case p.isRequested(t):
		return stored || p.inEarlierBackup(t)
	case p.inherits && p.isUnrecovered(t):
		if !p.recoversAll {
			p.waiting = append(p.waiting, t.Name)
		}
		return p.recoversAll
	case !stored || len(p.Names) > 0:
	case p.recoversAll:
		p.warn(newFinding("topic-is-left-out", t.Name),
			"%s is left out, because the snapshot is later and lacks its id; to bring it back, use --topic %s",
			t.Name, t.ID)
	default:
		p.warn(newFinding("topic-is-left-out", t.Name),
			"the store has the topic %s, which this cluster lacks; to bring it back, use --topic %s", t.Name, t.ID)
	}
	return false
}
