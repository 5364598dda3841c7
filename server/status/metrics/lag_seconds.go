package metrics

import (
	"time"

	"strandline/broker/groupcoord"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/server/status"
)

var groupLagSeconds = desc(
	"strandline_group_lag_seconds",
	"Age of a group's oldest uncommitted record, over the topic's partitions in strandline_group_lag. "+
		"It is 0 without lag. Transaction markers are no lag, but aborted records are. "+
		"A local record gets its batch's greatest timestamp, so the age can be too low by the time that the batch spans. "+
		"An offset only in the tier gets its object's oldest timestamp, so the age can be too high by the time from there to the next object. "+
		"If a partition's age is unknown, or metrics.partition.series.max omits a partition, this is the greatest known age, and the series is left out if that is 0. "+
		"Where transactions are in use, the last 16 offsets that only the tier serves may be markers, so their age can be unknown.",
	"group",
	"topic",
)

var groupLagRetention = desc(
	"strandline_group_lag_retention_ratio",
	"strandline_group_lag_seconds as a share of the topic's retention.ms, which includes the tier. From 1 on, unread records can expire. "+
		"It is absent if records do not expire by age, as in a topic that is only compacted. It ignores retention.bytes.",
	"group",
	"topic",
)

type groupTopic struct{ group, topic string }

// topicPositions is where a group stands in the partitions of a topic.
type topicPositions struct {
	listed  []status.Position
	partial bool // the group may have further offsets there
}

type groupPositions map[groupTopic]topicPositions

func (g groupPositions) add(o groupcoord.GroupOffset, tp cluster.TopicPartition) {
	key := groupTopic{o.Group, o.Topic}
	positions := g[key]
	positions.listed = append(positions.listed, status.Position{Partition: tp, Offset: o.Offset})
	g[key] = positions
}

// markPartial notes the topics in which a group may have further offsets.
func (g groupPositions) markPartial(offsets []groupcoord.GroupOffset) {
	for _, o := range offsets {
		key := groupTopic{o.Group, o.Topic}
		if positions, ok := g[key]; ok && o.Partial {
			positions.partial = true
			g[key] = positions
		}
	}
}

func (s sampleWriter) collectLagSeconds(r *status.Reporter, img *image.Image, groups groupPositions) {
	var all []status.Position
	for _, positions := range groups {
		all = append(all, positions.listed...)
	}
	ages := r.LagAges(img, all)
	settings := map[string]config.Topic{}
	for key, positions := range groups {
		age, ok := positions.oldestAge(ages)
		if !ok {
			continue
		}
		s.gauge(groupLagSeconds, age.Seconds(), key.group, key.topic)
		if _, known := settings[key.topic]; !known {
			topic, _ := img.Topic(key.topic) // groups has only topics of img
			settings[key.topic] = r.TopicConfig(topic)
		}
		if share, expires := shareOfRetention(age, settings[key.topic]); expires {
			s.gauge(groupLagRetention, share, key.group, key.topic)
		}
	}
}

// shareOfRetention returns an age as a share of the age at which a topic's records expire, or false if they never do.
// Mirror topics and followed attachments lose records with their source, whose retention.ms they have.
func shareOfRetention(age time.Duration, t config.Topic) (share float64, expires bool) {
	ignoresRetention := t.Attach == config.AttachFrozen || t.Attach == config.AttachBranch
	if ignoresRetention || !t.CleanupPolicy.Delete() || t.RetentionTime == config.Forever {
		return 0, false
	}
	return age.Seconds() / max(t.RetentionTime, time.Millisecond).Seconds(), true // retention.ms may be 0
}

// oldestAge returns the greatest known age, so that an unknown one hides no stuck partition from an alert. It returns
// false if that is 0 while some age is unknown, because 0 would claim that the group has caught up.
func (t topicPositions) oldestAge(ages map[status.Position]time.Duration) (oldest time.Duration, _ bool) {
	allKnown := !t.partial
	for _, at := range t.listed {
		age, known := ages[at]
		allKnown = allKnown && known
		oldest = max(oldest, age)
	}
	return oldest, oldest > 0 || allKnown
}
