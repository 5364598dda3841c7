package groupcoord

import (
	"context"
	"slices"
	"time"

	"strandline/broker/coordruntime"
	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
)

// Unless offsets.retention.minutes is set, an offset outlasts that default by its topic's retention. It is dormant in
// that extra time: it has no metrics, or every throw-away group would raise alerts for up to a year.

// offsetRetentions tells how long offsets are kept under one image. It remembers each topic's answer.
type offsetRetentions struct {
	g       *Groups
	img     *image.Image
	byTopic map[string]time.Duration
}

func (g *Groups) offsetRetentions(img *image.Image) offsetRetentions {
	return offsetRetentions{g, img, map[string]time.Duration{}}
}

// configOf returns the rules for the offsets of a topic.
func (r offsetRetentions) configOf(topic string) group.OffsetConfig {
	cfg := r.g.offsets
	if _, known := r.byTopic[topic]; !known {
		r.byTopic[topic] = r.img.OffsetsRetention(cfg.Retention + r.extra(topic))
	}
	cfg.Retention = r.byTopic[topic]
	return cfg
}

func (r offsetRetentions) extra(topic string) time.Duration {
	t, exists := r.img.Topic(topic)
	if !exists || !r.g.cfg.Groups.OffsetsFollowTopics {
		return 0
	}
	layers := r.img.LimitLayers(r.g.cfg.Node, r.g.cfg.Static)
	layers.Topic = t.Configs
	applied := func(key config.DeletingKey) config.Limit {
		return r.img.Limits().Applied(layers.Limit(key, cluster.NoBroker))
	}
	policy := applied(config.PolicyLimit).Policy()
	return group.ExtraOffsetRetention(policy.Delete(), policy.Compact(), applied(config.AgeLimit).Duration())
}

// dormantBefore returns the time before which a commit is old enough to be dormant. It is zero if none can be.
func (g *Groups) dormantBefore() time.Time {
	if !g.cfg.Groups.OffsetsFollowTopics {
		return time.Time{}
	}
	return g.cfg.Expiry.Now().Add(-g.cfg.Watch.Image().OffsetsRetention(g.offsets.Retention))
}

// changedSince reports whether a group's metadata record was written at or after a time, or cannot be read.
func changedSince(r coordruntime.Reader, id string, since time.Time) bool {
	return slices.ContainsFunc(groupKinds, func(kind groupKind) bool {
		head, found, err := kind.readGroupMetadataRecord(r, id)
		return err != nil || (found && head.Timestamp >= since.UnixMilli())
	})
}

// withoutDroppedTopics removes the old offsets of topics that their running groups no longer read. The groups belong to
// one partition of Topic. A rebalance does not wake such an offset, as it does for a group without members.
func (g *Groups) withoutDroppedTopics(ctx context.Context, partition int32, offsets []GroupOffset) []GroupOffset {
	if !slices.ContainsFunc(offsets, func(o GroupOffset) bool { return o.old }) {
		return offsets
	}
	kept := slices.Clone(offsets) // the shard may get to it after ctx has ended
	_, err := g.runOnPartition(
		ctx,
		partition,
		0,
		func(s *shard, _ time.Time, _ *coordruntime.Tx, token group.RequestToken) {
			kept = slices.DeleteFunc(kept, func(o GroupOffset) bool {
				e := s.groups[o.Group]
				return o.old && e != nil && e.group.OffsetsMayExpire() && !e.group.Subscribed(o.Topic)
			})
			s.deliverReply(group.Reply{Token: token})
		},
	)
	if err != nil {
		return offsets
	}
	return kept
}
