package metadatarepair

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strconv"

	"strandline/broker/storage/locallog"
	"strandline/internal/cluster"
	"strandline/metadata/config"
)

// repairPlan is the wanted state of the metadata.
type repairPlan struct {
	topics map[string]*checkpointTopic // by name; other topics are deleted
	// local holds the topics that have a folder.
	local map[cluster.TopicID]bool
}

// checkpointIsNewer reports whether the checkpoint in the log directories has a higher index than the metadata had at
// startup.
func (r *Repairer) checkpointIsNewer() bool { return r.saved.Index > r.cfg.FoundIndex }

// checkpointIsLost reports whether the log directories refer to later metadata than any checkpoint describes.
func (r *Repairer) checkpointIsLost() bool {
	return !r.checkpointIsNewer() || highestMetadataIndexInLogDirs(r.saved, r.survey) > r.saved.Index
}

// planTopics merges three sources, oldest first: metadata, checkpoint and folders.
func (r *Repairer) planTopics() *repairPlan {
	p := &repairPlan{topics: map[string]*checkpointTopic{}, local: map[cluster.TopicID]bool{}}
	for tp := range r.survey.Folders {
		p.local[tp.Topic] = true
	}
	for _, t := range checkpointOf(r.cfg.Metadata.Image(), r.self()).Topics {
		// A topic with a folder stays, also if a newer checkpoint lacks it. An interrupted repair may have restored it
		// from that folder. So a topic comes back if the broker stopped between its deletion and its folders' removal.
		if !r.checkpointIsNewer() || p.local[t.ID.TopicID] {
			p.topics[t.Name] = &t
		}
	}
	if r.checkpointIsNewer() {
		for _, t := range r.saved.Topics {
			p.topics[t.Name] = &t
		}
	}
	if !r.logsPredateRepair {
		r.addTopicsFromLogFolders(p)
	}
	return p
}

// addTopicsFromLogFolders adds to the plan the topics and partitions that exist only as log folders.
func (r *Repairer) addTopicsFromLogFolders(p *repairPlan) {
	folders, listedAt := r.survey.Folders, max(r.cfg.FoundIndex, r.saved.Index)
	taken := map[cluster.TopicID]bool{}
	for _, t := range p.topics {
		taken[t.ID.TopicID] = true
	}
	for _, t := range r.cfg.Metadata.Catalog().DeletedTopics() {
		taken[t.Topic] = true
	}
	oldestFirst := func(a, b cluster.TopicPartition) int { return cmp.Compare(folders[a].Index, folders[b].Index) }
	for _, tp := range slices.SortedFunc(maps.Keys(folders), oldestFirst) {
		f := folders[tp]
		t := p.topics[f.Topic]
		if t == nil || t.ID.TopicID != tp.Topic {
			// Skip the folders of deleted topics. Only a newer checkpoint or a newer topic with the same name proves
			// a deletion. The metadata index alone does not, because failed startups raise it too.
			if taken[tp.Topic] || f.Index <= r.saved.Index || (t != nil && f.Index <= listedAt) {
				continue
			}
			t = r.topicWithFallbackConfigs(f.Topic, tp.Topic)
			p.topics[f.Topic], taken[tp.Topic] = t, true
		}
		t.Partitions = max(t.Partitions, tp.Partition+1)
		if !t.guessed {
			continue
		}
		if _, err := r.cfg.FS.Stat(path.Join(f.Path, locallog.CompactionCheckpointName)); err == nil {
			t.Configs["cleanup.policy"] = "compact"
		}
	}
}

// topicWithFallbackConfigs describes a topic whose configs are lost, and gives it unlimited retention.
func (r *Repairer) topicWithFallbackConfigs(name string, id cluster.TopicID) *checkpointTopic {
	t := &checkpointTopic{ID: topicID{id}, Name: name, guessed: true}
	t.Configs = map[string]string{"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1"}
	if name == cluster.SchemasTopic {
		t.Configs = config.SchemasTopicConfigs(false)
	} else if cluster.IsCoordinatorTopic(name) {
		t.Configs = map[string]string{
			"cleanup.policy":   "compact",
			"compression.type": "producer",
			"flush.messages":   "1",
			"segment.bytes":    strconv.Itoa(max(int(r.cfg.Broker.OffsetsTopic.SegmentBytes), 1<<20)),
		}
	}
	return t
}
