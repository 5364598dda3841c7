package config

import (
	"strings"
	"time"
)

// ProtectionKey is the topic key that makes the cluster refuse requests which discard the topic's records. It has no
// broker synonym, so no default can lift it.
const ProtectionKey = "deletion.protection"

// IsProtected reports whether a topic's overrides switch ProtectionKey on.
func IsProtected(overrides map[string]string) bool {
	return Layers{Topic: overrides}.bool(ProtectionKey)
}

// RetentionKeys are the topic keys of DeletingKeys. They decide which records a topic keeps.
var RetentionKeys = func() (names []string) {
	for _, key := range DeletingKeys {
		if key.TopicKey != "" {
			names = append(names, key.TopicKey)
		}
	}
	return names
}()

// Retention holds the effective settings that decide which records a topic keeps. It lacks local retention, which
// removes only copies of uploaded records, and the settings that say how promptly obsolete records go.
type Retention struct {
	policy               CleanupPolicy
	age                  time.Duration
	bytes                int64
	uncompacted          time.Duration
	tombstones           time.Duration
	compacts             bool // false if a tiered topic only inherits the policy
	tiered, tierDeletion bool
}

// EffectiveRetention is the part of EffectiveTopic that decides which records a topic keeps.
func EffectiveRetention(l Layers) Retention {
	r := Retention{
		policy:       cleanupPolicyOf(l),
		age:          l.ms("retention.ms"),
		bytes:        sizeOrUnlimited(l.int("retention.bytes")),
		uncompacted:  l.ms("min.compaction.lag.ms"),
		tombstones:   l.ms("delete.retention.ms"),
		tiered:       l.bool("remote.storage.enable"),
		tierDeletion: l.bool("remote.log.delete.on.disable"),
	}
	r.compacts = r.policy.Compact() && (!r.tiered || l.topicSetsCompact())
	return r
}

// Losses returns a sentence for each way in which after discards records that r keeps.
func (r Retention) Losses(after Retention) (losses []string) {
	if !r.policy.Delete() {
		r.age, r.bytes = Forever, Unlimited
	}
	add := func(happens bool, sentence string) {
		if happens {
			losses = append(losses, sentence)
		}
	}
	add(after.policy.Delete() &&
		after.age < r.age, "Retention gets shorter: records older than retention.ms are deleted.")
	add(after.policy.Delete() &&
		after.bytes < r.bytes, "Retention gets smaller: the oldest records beyond retention.bytes are deleted.")
	add(after.compacts && !r.compacts, "Compaction starts: it keeps only the last record of each key.")
	add(after.compacts && after.uncompacted < r.uncompacted, "Compaction removes the older records of a key sooner.")
	add(after.compacts && after.tombstones < r.tombstones, "Compaction removes tombstones sooner.")
	add(
		r.tiered && !after.tiered,
		"The tier is turned off: its objects are deleted, and only the records on the disks stay.",
	)
	return losses
}

// DeletesSooner reports whether a change from r to after can move the log start offset past records that r keeps.
// Compaction does not move it.
func (r Retention) DeletesSooner(after Retention) bool {
	r.compacts = false
	after.compacts = false
	return len(r.Losses(after)) > 0
}

// ProtectionViolation says why a protected topic may not change from r to after, or returns "". Beyond Losses, it
// covers two changes whose harm depends on more than these settings.
func (r Retention) ProtectionViolation(after Retention) string {
	switch losses := r.Losses(after); {
	case len(losses) > 0:
		return strings.Join(losses, " ")
	case after.policy&^r.policy != 0:
		return "The new cleanup.policy can remove records that the present one keeps."
	case !after.tiered && after.tierDeletion && !r.tierDeletion:
		return "remote.log.delete.on.disable deletes any records that an earlier tier has left only in the bucket."
	}
	return ""
}

// RetentionChange is a difference in one of RetentionKeys.
type RetentionChange struct {
	Key           string
	BrokerKey     string // the broker's key for the default, in the same unit
	Before, After string
}

// RetentionChanges lists the RetentionKeys whose effective values differ.
func RetentionChanges(before, after Layers) (changes []RetentionChange) {
	for _, name := range RetentionKeys {
		k := topicTable.byName[name]
		was, now := before.resolve(k).text, after.resolve(k).text
		if was != now {
			changes = append(changes, RetentionChange{Key: name, BrokerKey: k.Synonyms[0], Before: was, After: now})
		}
	}
	return changes
}

// inherits reports whether broker defaults apply to a topic key. An unclean election discards records, so only a
// protected topic's own key allows one.
func (l Layers) inherits(key string) bool {
	return key != "unclean.leader.election.enable" || !IsProtected(l.Topic)
}

// retentionEntryPrefix begins the entries of SharedDefaults that hold a broker's static defaults for DeletingKeys.
// They are not config keys, since each broker has its own values.
const retentionEntryPrefix = "own:"

// addRetentionEntries adds the static defaults for DeletingKeys to shared. A key that topics do not inherit gets an
// entry even if the file lacks it. That tells its built-in default from release 0.11, which registers no such key.
func (b *Broker) addRetentionEntries(shared map[string]string) {
	if !b.SetsRecoveryWindow() && b.TierRecoveryWindow > 0 {
		shared[retentionEntryPrefix+defaultWindowEntry] = "true"
	}
	for _, key := range DeletingKeys {
		if key.TopicKey == "" {
			shared[retentionEntryPrefix+key.BrokerKey] = Layers{Static: b.Static}.resolveBrokerKey(key.BrokerKey).text
			continue
		}
		for _, name := range topicTable.byName[key.TopicKey].Synonyms {
			if value, set := b.Static[name]; set {
				shared[retentionEntryPrefix+name] = value
			}
		}
	}
}

// StaticRetentionDefaults returns the static defaults for DeletingKeys of the broker that registered these
// SharedDefaults.
func StaticRetentionDefaults(shared map[string]string) map[string]string {
	static := map[string]string{}
	for entry, value := range shared {
		if name, ok := strings.CutPrefix(entry, retentionEntryPrefix); ok {
			static[name] = value
		}
	}
	return static
}
