package status

import (
	"context"

	"strandline/admin/report"
	"strandline/broker/mirror"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// traits reads the traits of topics from the metadata.
func (r *Reporter) traits(_ context.Context, q Query) (map[string]report.TopicTraits, error) {
	all := map[string]report.TopicTraits{}
	isCompacted := r.compactionTest()
	seesCluster := q.caller.MayList(access.Describe, access.Cluster, access.ClusterName)
	for t := range q.img.Topics() {
		if !q.includesTopic(t) {
			continue
		}
		traits := report.TopicTraits{ReadOnly: t.ReadOnly(), OwnRetention: t.HasOwnRetention()}
		if q.topic != nil {
			traits.Gaps = mirror.GapsOf(q.img.SkippedOffsetsOfTopic(t))
			if traits.Gaps == nil && traits.OwnRetention { // this tells "none" from the silence of release 0.17
				traits.Gaps = mirror.Gaps{}
			}
		}
		if q.showsConfigs(t) {
			traits.Compacted = isCompacted(t)
			traits.Bucket = t.Configs[config.WritePathKey] == config.WritePathBucket
		}
		if seesCluster || q.showsConfigs(t) {
			traits.Mirror = t.Mirror()
			traits.Protected = t.Protected()
			traits.Attached, traits.AsOfMs = t.AttachMode(), t.AttachedAsOfMs()
		}
		all[t.Name] = traits
	}
	return all, nil
}

// compactionTest returns a function for one request that reports whether a topic is compacted. Resolving all settings
// of each topic would be most of the cost of a list, so the function does that once for each cleanup.policy.
func (r *Reporter) compactionTest() func(*image.Topic) bool {
	type override struct {
		value string
		isSet bool // an empty policy is valid
	}
	compacts := map[override]bool{}
	return func(t *image.Topic) bool {
		var policy override
		policy.value, policy.isSet = t.Configs["cleanup.policy"]
		if _, known := compacts[policy]; !known {
			compacts[policy] = r.TopicConfig(t).CleanupPolicy.Compact()
		}
		return compacts[policy]
	}
}

// showsConfigs reports whether the caller may see a topic's configs.
func (q Query) showsConfigs(t *image.Topic) bool {
	return q.caller.MayList(access.DescribeConfigs, access.Topic, t.Name)
}

// ledOffsets sums the readable offsets of some partitions of one topic.
type ledOffsets struct {
	Partitions int            `json:"partitions"`
	Offsets    cluster.Offset `json:"offsets"`
}

var ledOffsetsCall = brokerCall[map[string]ledOffsets]{"status.led-offsets", (*Reporter).ledOffsetsByTopic}

// ledOffsetsByTopic sums the partitions that this broker leads, by topic id. It reads only memory.
func (r *Reporter) ledOffsetsByTopic(topic cluster.TopicID) map[string]ledOffsets {
	sums := map[string]ledOffsets{}
	for p := range r.Replicas.All() {
		id, log := p.TopicPartition().Topic, p.LogState()
		if log.Leading && (topic.IsZero() || id == topic) {
			sum := sums[id.String()]
			sum.Partitions++
			sum.Offsets += log.HighWatermark - log.LogStartOffset
			sums[id.String()] = sum
		}
	}
	return sums
}

// recordCounts counts the offsets of topics, with one call to each broker.
func (r *Reporter) recordCounts(ctx context.Context, q Query) (map[string]report.RecordCount, error) {
	answers, _ := ledOffsetsCall.gather(ctx, r, q) // a silent leader's topics are left out
	// No log remembers for good whether it holds a marker, so the cluster's first transactional id puts all topics in
	// doubt.
	_, transactions := q.img.Topic(cluster.TransactionsTopic)
	isCompacted := r.compactionTest()
	counts := map[string]report.RecordCount{}
	for t := range q.img.Topics() {
		if !q.includesTopic(t) {
			continue
		}
		var sum ledOffsets
		id := t.ID.String()
		for _, answer := range answers {
			sum.Partitions += answer[id].Partitions
			sum.Offsets += answer[id].Offsets
		}
		if sum.Partitions != len(t.Partitions) {
			continue
		}
		mayBeCompacted := !q.showsConfigs(t) || isCompacted(t)
		counts[t.Name] = report.RecordCount{
			Offsets: sum.Offsets,
			Sparse:  transactions || mayBeCompacted || t.IsMirror() || t.IsAttached() || r.hasRewrittenObjects(t),
		}
	}
	return counts, nil
}

// hasRewrittenObjects reports whether an erasure, or earlier compaction, may have left gaps among a topic's offsets.
func (r *Reporter) hasRewrittenObjects(t *image.Topic) bool {
	for i := range t.Partitions {
		sum, _ := r.Meta.Catalog().Summary(cluster.TopicPartition{Topic: t.ID, Partition: int32(i)})
		if sum.Floor > sum.LogStart {
			return true
		}
	}
	return false
}
