package restore

import (
	"maps"
	"math"
	"slices"
	"strconv"
	"time"

	"strandline/metadata/config"
)

const (
	policyKey = "cleanup.policy"
	// longestRun is how much older the records may get before the last one is written.
	longestRun = 24 * time.Hour
)

// acceptingConfigs make a topic take and keep any record, whatever the brokers' defaults. The old topic's limits would
// not do: they may have been lowered after a record was written.
var acceptingConfigs = map[string]string{
	"retention.ms":                    "-1",
	"retention.bytes":                 "-1",
	"message.timestamp.type":          "CreateTime",
	"message.timestamp.before.max.ms": strconv.FormatInt(math.MaxInt64, 10),
	"message.timestamp.after.max.ms":  strconv.FormatInt(math.MaxInt64, 10),
	"compression.type":                "producer",
	"max.message.bytes":               "134217728",
	"max.decompressed.message.bytes":  "2147483639",
	"segment.bytes":                   "1073741824",
}

// targetConfigs returns the configs of a new target.
func (p *Plan) targetConfigs(tiered bool) map[string]string {
	configs := maps.Clone(acceptingConfigs)
	configs[policyKey] = p.topic.Configs[policyKey]
	if p.topic.Compacted() {
		for _, key := range []string{"delete.retention.ms", "min.compaction.lag.ms", "max.compaction.lag.ms"} {
			configs[key] = p.topic.Configs[key]
		}
	}
	if tiered { // as the old topic was, whose records may not fit the disks
		configs["remote.storage.enable"] = "true"
	}
	maps.Copy(configs, p.request.Configs)
	return configs
}

func settingsOf(configs map[string]string) config.Topic {
	return config.EffectiveTopic(config.Layers{Topic: configs})
}

// corrections returns a KEY=VALUE for each config with which a target would refuse, change or delete the records.
func (p *Plan) corrections(configs map[string]string, now time.Time) (pairs []string) {
	have, old := settingsOf(configs), settingsOf(p.topic.Configs)
	batchBytes := min(int64(old.MaxMessageBytes), p.content.largestObjectBytes)
	age := now.Add(longestRun).Sub(time.UnixMilli(min(p.content.oldestMs, now.UnixMilli())))
	codec := configs["compression.type"]
	unfit := map[string]bool{
		"retention.ms":                    have.CleanupPolicy.Delete() && configs["retention.ms"] != "-1",
		"retention.bytes":                 have.CleanupPolicy.Delete() && configs["retention.bytes"] != "-1",
		"message.timestamp.type":          have.TimestampType == config.LogAppendTime,
		"message.timestamp.before.max.ms": have.TimestampBeforeMax < age,
		"message.timestamp.after.max.ms":  have.TimestampAfterMax < time.UnixMilli(p.content.newestMs).Sub(now),
		"compression.type":                codec != "producer" && codec != p.topic.Configs["compression.type"],
		"max.message.bytes":               int64(have.MaxMessageBytes) < batchBytes,
		"max.decompressed.message.bytes":  have.MaxDecompressedBytes < old.MaxDecompressedBytes,
		"segment.bytes":                   have.SegmentBytes < batchBytes,
	}
	for _, key := range slices.Sorted(maps.Keys(unfit)) {
		if unfit[key] {
			pairs = append(pairs, key+"="+acceptingConfigs[key])
		}
	}
	if wanted := p.targetConfigs(false); have.CleanupPolicy.Compact() != settingsOf(wanted).CleanupPolicy.Compact() {
		pairs = append(pairs, policyKey+"="+wanted[policyKey])
	}
	return pairs
}
