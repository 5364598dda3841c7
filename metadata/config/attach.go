package config

// AttachURLKey names the object store of another cluster, which this one only reads.
const AttachURLKey = "remote.attach.url"

// The topic keys that hold the state of an attached topic. Only the controller sets them.
const (
	AttachModeKey = "attach.mode"
	AttachAsOfKey = "attach.as.of.ms"
)

// AttachMode says how a topic serves the objects of another cluster, its source. It never changes.
type AttachMode string

// The values of attach.mode.
const (
	NotAttached AttachMode = ""
	// AttachFollowed is a read-only topic that follows the source's uploads, compaction and retention.
	AttachFollowed AttachMode = "followed"
	// AttachFrozen is a read-only topic that shows what the source had uploaded by attach.as.of.ms.
	AttachFrozen AttachMode = "frozen"
	// AttachBranch is a topic that continues the source's records with its own, which stay on this cluster's disks.
	AttachBranch AttachMode = "branch"
)

// ReadOnly reports whether nothing may take an offset in the topic.
func (m AttachMode) ReadOnly() bool { return m == AttachFollowed || m == AttachFrozen }

// IsAttachStateKey reports whether key holds the state of an attached topic.
func IsAttachStateKey(key string) bool { return key == AttachModeKey || key == AttachAsOfKey }

// AttachedConfigs returns the configs that an attached topic takes from its layers at the source. They are the keys
// that mirrors copy. A value that does not parse counts as unset.
func AttachedConfigs(source Layers) map[string]string {
	configs := map[string]string{}
	for _, key := range mirroredKeys {
		configs[key] = source.resolve(topicTable.byName[key]).text
	}
	return configs
}
