package image

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strconv"
	"strings"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

const (
	partlyRecoveredConfigKey = "rest"
	schemaIDKey              = "id"
	// maxRememberedDeletedTopics limits how many deleted topics' settings are kept, since each deletion rewrites them
	// all.
	maxRememberedDeletedTopics = 5000
	maxDeletedTopicBytes       = 4<<10 + 260 // the settings, and the longest name
	// maxExclusionBytes fits a filter with the longest name, principal and host that an ACL can have.
	maxExclusionBytes = 100_000
	// configRecordSplitBytes is the size at which a record is split. It leaves room for one more config change.
	configRecordSplitBytes = command.RecordsMaxBytes / 2
)

// RecoveryExclusion identifies a topic, group, user or setting that the recovery of a lost cluster must
// leave out. It is a hash, because names may be long. Only an ACL filter with open fields is kept as text.
type RecoveryExclusion string

func hashExclusion(parts ...string) RecoveryExclusion {
	sum := sha256.Sum256(fmt.Appendf(nil, "%x", parts))
	return RecoveryExclusion(base64.RawURLEncoding.EncodeToString(sum[:12]))
}

// TopicExclusion excludes a topic from a recovery.
func TopicExclusion(id cluster.TopicID) RecoveryExclusion {
	return hashExclusion("topic", string(id[:]))
}

// GroupExclusion excludes a group and all its offsets from a recovery.
func GroupExclusion(id string) RecoveryExclusion { return hashExclusion("group", id) }

// UserExclusion excludes all credentials of a user from a recovery.
func UserExclusion(name string) RecoveryExclusion { return hashExclusion("user", name) }

// AccessRowExclusion excludes an ACL, a quota, or the user of a credential from a recovery.
func AccessRowExclusion(r access.Row) RecoveryExclusion {
	if name, ok := r.User(); ok {
		return UserExclusion(name)
	}
	return hashExclusion("row", r.Key)
}

const aclFilterExclusionPrefix = "acls "

// ACLFilterExclusion excludes all ACLs that a filter selects from a recovery.
func ACLFilterExclusion(f access.Filter) RecoveryExclusion {
	if f.Exact() {
		return AccessRowExclusion(f.Row())
	}
	text, _ := json.Marshal(f) // the type always encodes
	return RecoveryExclusion(aclFilterExclusionPrefix + string(text))
}

// filter returns the filter of an exclusion that is kept as text.
func (r RecoveryExclusion) filter() (f access.Filter, ok bool) {
	text, ok := strings.CutPrefix(string(r), aclFilterExclusionPrefix)
	return f, ok && json.Unmarshal([]byte(text), &f) == nil
}

// WithoutExcludedRows returns the saved ACLs, credentials and quotas that none of the exclusions covers.
func WithoutExcludedRows(saved []access.Row, exclusions iter.Seq[RecoveryExclusion]) []access.Row {
	tables, _ := access.Tables{}.Apply(saved) // rows that cannot be read are refused when they are stored
	excluded := map[RecoveryExclusion]bool{}
	for m := range exclusions {
		excluded[m] = true
		if f, ok := m.filter(); ok {
			for _, a := range tables.Find(f) {
				excluded[AccessRowExclusion(a.Row())] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(saved), func(r access.Row) bool { return excluded[AccessRowExclusion(r)] })
}

// ConfigExclusion excludes a group's config key from a recovery, or a cluster-wide one if group is "".
func ConfigExclusion(group, key string) RecoveryExclusion { return hashExclusion("config", group, key) }

// IsPartlyRecovered reports whether a lost cluster is partly recovered: selected topics have been
// recovered, and the rest of its state has been neither recovered nor abandoned.
func (i *Image) IsPartlyRecovered() bool {
	_, waits := i.configs[partialRecoveryPseudoBroker][partlyRecoveredConfigKey]
	return waits
}

// RecoveryUnfinished reports whether a further recovery may still bring back the state of a lost cluster. The last one
// was of chosen topics, is running, or was interrupted.
func (i *Image) RecoveryUnfinished() bool { return i.Recovering() || i.IsPartlyRecovered() }

// RecoveryExclusions returns the sorted list of items to skip when an unfinished recovery is continued: the topics
// already recovered, and the groups and settings that were deleted in this cluster since then.
func (i *Image) RecoveryExclusions() (exclusions []RecoveryExclusion) {
	for _, key := range slices.Sorted(maps.Keys(i.configs[partialRecoveryPseudoBroker])) {
		if key != partlyRecoveredConfigKey {
			exclusions = append(exclusions, RecoveryExclusion(key))
		}
	}
	return exclusions
}

// PartlyRecoveredRecords returns the records that set or clear the flag reported by IsPartlyRecovered.
// Clearing it also deletes the exclusions.
func (i *Image) PartlyRecoveredRecords(partlyRecovered bool) []command.Record {
	var changes []command.ConfigChange
	if partlyRecovered != i.IsPartlyRecovered() {
		changes = append(changes, command.ConfigChange{Key: partlyRecoveredConfigKey, Delete: !partlyRecovered})
	}
	if partlyRecovered {
		return pseudoBrokerConfigRecords(partialRecoveryPseudoBroker, changes)
	}
	// Deleting the exclusions may take several commands, so the flag is cleared first.
	for _, m := range i.RecoveryExclusions() {
		changes = append(changes, command.ConfigChange{Key: string(m), Delete: true})
	}
	return pseudoBrokerConfigRecords(partialRecoveryPseudoBroker, changes)
}

// RecoveryExclusionRecordsFor returns records that stop a later recovery from undoing the given records, for example by
// restoring a deleted ACL. Propose them before the given records. It returns nil unless a recovery is unfinished.
func (i *Image) RecoveryExclusionRecordsFor(records []command.Record) []command.Record {
	if !i.RecoveryUnfinished() {
		return nil
	}
	var marks []RecoveryExclusion
	for _, r := range records {
		marks = append(marks, recoveryExclusionsForRecord(r)...)
	}
	return i.ExcludeFromRecovery(marks...)
}

// ExcludeACLsFromRecovery returns the records that keep a recovery from restoring the ACLs that the filters select.
// It refuses a filter that cannot be stored, and returns nil unless a recovery is unfinished.
func (i *Image) ExcludeACLsFromRecovery(filters []access.Filter) ([]command.Record, error) {
	if !i.RecoveryUnfinished() {
		return nil, nil
	}
	var exclusions []RecoveryExclusion
	for _, f := range filters {
		m := ACLFilterExclusion(f)
		stored, isText := m.filter()
		if isText && (stored != f || len(m) > maxExclusionBytes) {
			return nil, request.Refuse(request.ErrInvalidRequest,
				"A filter is too long or not UTF-8, so the unfinished recovery "+
					"would bring its ACLs back. Name each ACL in full, or run `strandline tier recover --execute` first.")
		}
		exclusions = append(exclusions, m)
	}
	return i.ExcludeFromRecovery(exclusions...), nil
}

// ExcludeFromRecovery returns the records that store the exclusions. It returns nil unless a recovery is unfinished.
func (i *Image) ExcludeFromRecovery(exclusions ...RecoveryExclusion) []command.Record {
	if !i.RecoveryUnfinished() {
		return nil
	}
	var changes []command.ConfigChange
	for _, m := range exclusions {
		if _, noted := i.configs[partialRecoveryPseudoBroker][string(m)]; !noted {
			changes = append(changes, command.ConfigChange{Key: string(m)})
		}
	}
	return pseudoBrokerConfigRecords(partialRecoveryPseudoBroker, changes)
}

func recoveryExclusionsForRecord(record command.Record) (exclusions []RecoveryExclusion) {
	deleted := func(group string, changes []command.ConfigChange) {
		for _, c := range changes {
			if c.Delete {
				exclusions = append(exclusions, ConfigExclusion(group, c.Key))
			}
		}
	}
	switch r := record.(type) {
	case command.TopicHeld:
		// An offline topic needs no exclusion: it cannot be deleted, and its unfinished recovery must be planned again.
		if r.Hold != cluster.HoldOffline {
			exclusions = append(exclusions, TopicExclusion(r.Topic))
		}
	case command.AccessChanged:
		for _, row := range r.Rows {
			if row == row.Deletion() {
				exclusions = append(exclusions, AccessRowExclusion(row))
			}
		}
	case command.GroupConfigsChanged:
		deleted(r.Group, r.Changes)
	case command.ConfigsChanged:
		if r.Kind == request.BrokerResource && r.Broker == cluster.NoBroker {
			deleted("", r.Changes)
		}
	}
	return exclusions
}

// DeletedTopic holds a tiered topic's settings at its deletion, for a later recovery. The manifests in
// the object store are not enough: they lack the replication factor, and their configs may be stale.
type DeletedTopic struct {
	DeletedMs       int64             `json:"deletedMs"`
	Replication     int               `json:"replication"`
	TieredByDefault bool              `json:"tieredByDefault,omitempty"`
	Configs         map[string]string `json:"configs,omitempty"`
	// LeaderEpoch is the highest leader epoch of the topic's partitions. Share groups may have seen it.
	LeaderEpoch cluster.LeaderEpoch `json:"leaderEpoch,omitempty"`
	// Name is empty if a release up to 0.7 wrote the entry.
	Name string `json:"name,omitempty"`
	// EmptyPartitions is the partition count of a topic that had uploaded nothing, and so has left no tombstone in the
	// catalog. It is 0 for any other topic, and if a release up to 0.13 wrote the entry.
	EmptyPartitions int32 `json:"emptyPartitions,omitempty"`
	// Skipped holds, by partition, the offsets that a mirror never copied. DeletedTopics always fills it, because the
	// partitions keep their SkippedOffsets. The stored entry has a copy if there is room, which release 0.17 reads.
	Skipped map[int32]request.SkippedOffsets `json:"skipped,omitempty"`
}

// ExistsOrRecoverable reports whether a topic exists, or was deleted and may still be recovered.
func (i *Image) ExistsOrRecoverable(id cluster.TopicID) bool {
	_, exists := i.TopicByID(id)
	return exists || i.RemembersDeletion(id)
}

// RemembersDeletion reports whether a topic's settings were saved at a deletion. They stay after its recovery, until
// the next deletion of any topic.
func (i *Image) RemembersDeletion(id cluster.TopicID) bool {
	return i.configs[deletedTopicsPseudoBroker][cluster.UUID(id).String()] != ""
}

// DeletedTopics yields the remembered deleted topics that have not been recovered, in a stable order.
func (i *Image) DeletedTopics() iter.Seq2[cluster.TopicID, DeletedTopic] {
	return func(yield func(cluster.TopicID, DeletedTopic) bool) {
		skipped := i.skippedOffsetsOfDeletedTopics()
		for _, key := range slices.Sorted(maps.Keys(i.configs[deletedTopicsPseudoBroker])) {
			var t DeletedTopic
			id, err := cluster.ParseUUID(key)
			if _, exists := i.TopicByID(cluster.TopicID(id)); exists || err != nil ||
				json.Unmarshal([]byte(i.configs[deletedTopicsPseudoBroker][key]), &t) != nil {
				continue
			}
			if t.Skipped == nil {
				t.Skipped = skipped[cluster.TopicID(id)]
			}
			if !yield(cluster.TopicID(id), t) {
				return
			}
		}
	}
}

// DeletedTopicRecords returns records that save the settings of topics that are about to be deleted; propose them
// before the deletion. They also drop the saved settings of topics that have been recovered or are past the recovery
// window. hasUploads reports whether the catalog knows any of a topic's partitions.
func (i *Image) DeletedTopicRecords(
	topics []*Topic, nowMs, windowMs int64, hasUploads func(*Topic) bool,
) []command.Record {
	notes := map[string]string{}
	for id, t := range i.DeletedTopics() {
		key := cluster.UUID(id).String()
		if nowMs-t.DeletedMs < windowMs {
			notes[key] = i.configs[deletedTopicsPseudoBroker][key]
		}
	}
	for _, t := range topics {
		var epoch cluster.LeaderEpoch
		for _, p := range t.Partitions {
			epoch = max(epoch, p.LeaderEpoch)
		}
		deleted := DeletedTopic{
			DeletedMs:       nowMs,
			Replication:     t.Replication(),
			TieredByDefault: t.TieredByDefault,
			Configs:         t.Configs,
			LeaderEpoch:     epoch,
			Name:            t.Name,
			Skipped:         i.SkippedOffsetsOfTopic(t),
		}
		if windowMs > 0 && t.Tiered && !hasUploads(t) {
			deleted.EmptyPartitions = int32(len(t.Partitions))
		}
		hasGaps := deleted.Skipped != nil
		text, _ := json.Marshal(deleted) // the type always encodes
		if len(text) > maxDeletedTopicBytes {
			deleted.Skipped = nil
			text, _ = json.Marshal(deleted)
		}
		fits := len(notes) < maxRememberedDeletedTopics && len(text) <= maxDeletedTopicBytes
		if hasGaps { // without its entry, the topic would return as a complete one
			fits = len(text) <= configRecordSplitBytes/2
		}
		if windowMs > 0 && t.Tiered && fits {
			notes[cluster.UUID(t.ID).String()] = string(text)
		}
	}
	return pseudoBrokerConfigRecords(deletedTopicsPseudoBroker,
		command.ChangesBetween(i.configs[deletedTopicsPseudoBroker], notes))
}

// LastSchemaID returns the highest id that the schema registry may have used, or 0.
func (i *Image) LastSchemaID() int {
	id, _ := strconv.Atoi(i.configs[lastSchemaIDPseudoBroker][schemaIDKey])
	return id
}

// LastSchemaIDRecords returns the records that raise LastSchemaID.
func (i *Image) LastSchemaIDRecords(id int) []command.Record {
	if id <= i.LastSchemaID() {
		return nil
	}
	return pseudoBrokerConfigRecords(lastSchemaIDPseudoBroker,
		[]command.ConfigChange{{Key: schemaIDKey, Value: strconv.Itoa(id)}})
}

// BrokerConfigsChanged reports whether the configs of real brokers changed. It ignores pseudo-brokers that store
// recovery data.
func (d *Delta) BrokerConfigsChanged() bool {
	return slices.ContainsFunc(d.Configs, func(id cluster.BrokerID) bool { return id >= cluster.NoBroker })
}

func pseudoBrokerConfigRecords(id cluster.BrokerID, changes []command.ConfigChange) (records []command.Record) {
	for len(changes) > 0 {
		n := 0
		for size := 0; n < len(changes) && size < configRecordSplitBytes; n++ {
			size += len(changes[n].Key) + len(changes[n].Value)
		}
		records, changes = append(records,
			command.ConfigsChanged{Kind: request.BrokerResource, Broker: id, Changes: changes[:n:n]}), changes[n:]
	}
	return records
}
