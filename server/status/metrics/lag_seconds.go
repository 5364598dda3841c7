package metrics

import (
	"maps"
	"slices"
	"time"

	"strandline/broker/groupcoord"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/server/status"
)

var groupLagSeconds = desc(
	"strandline_group_lag_seconds",
	"Age of a group's oldest uncommitted record, by its timestamp, over the topic's partitions in strandline_group_lag. "+
		"It is 0 without lag. Transaction markers are no lag, but aborted records are. "+
		"An offset only in the tier gets its object's oldest timestamp, so the age can be too high by the time from there to the next object. "+
		"The series is left out if a partition's age is unknown, or if metrics.partition.series.max omits a partition. "+
		"Where transactions are in use, the last 16 offsets that only the tier serves may be markers, so their age can be unknown.",
	"group",
	"topic",
)

type groupTopic struct{ group, topic string }

// groupPositions holds where groups stand in the partitions of each topic.
type groupPositions map[groupTopic][]status.Position

func (g groupPositions) add(o groupcoord.GroupOffset, tp cluster.TopicPartition) {
	key := groupTopic{o.Group, o.Topic}
	g[key] = append(g[key], status.Position{Partition: tp, Offset: o.Offset})
}

// dropPartial removes the topics in which a group may have further offsets.
func (g groupPositions) dropPartial(offsets []groupcoord.GroupOffset) {
	for _, o := range offsets {
		if o.Partial {
			delete(g, groupTopic{o.Group, o.Topic})
		}
	}
}

func (s sampleWriter) collectLagSeconds(r *status.Reporter, img *image.Image, groups groupPositions) {
	ages := r.LagAges(img, slices.Concat(slices.Collect(maps.Values(groups))...))
	for key, positions := range groups {
		if age, known := oldestAge(positions, ages); known {
			s.gauge(groupLagSeconds, age.Seconds(), key.group, key.topic)
		}
	}
}

// oldestAge returns false if any position's age is unknown, because that one may be the oldest.
func oldestAge(positions []status.Position, ages map[status.Position]time.Duration) (oldest time.Duration, _ bool) {
	for _, at := range positions {
		age, known := ages[at]
		if !known {
			return 0, false
		}
		oldest = max(oldest, age)
	}
	return oldest, true
}
