package metrics

import (
	"cmp"
	"slices"
	"time"

	"github.com/prometheus/client_golang/prometheus"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/tiering/attach"
)

var (
	// An attached broker has no archiver, which reports this metric elsewhere.
	attachedStoreUp = desc("strandline_remote_store_up", "1 if the object store is healthy, else 0.")

	attachedTopics = desc("strandline_attached_topics",
		"Attached topics in the whole cluster, by mode: followed, frozen or branch.", "mode")
	attachedLag = desc(
		"strandline_attached_lag_seconds",
		"Longest time since a followed partition led by this broker was known to match the source's store. The delay of the source's uploads is not included.",
	)
	attachedWaiting = desc(
		"strandline_attached_waiting_partitions",
		"Attached partitions led by this broker that wait, by reason: deleted, differs, damaged, newer-format, store, unfinished, other, "+
			"uploads-off, or growth for a topic that lacks new partitions. Reasons without partitions are absent.",
		"reason",
	)
	attachedTopicInfo = desc("strandline_attached_topic_info",
		"1 for each attached topic, up to metrics.partition.series.max. Topics that wait or lag come first.",
		"topic", "mode")
	attachedTopicLag = desc("strandline_attached_topic_lag_seconds",
		"strandline_attached_lag_seconds of one topic in strandline_attached_topic_info.", "topic")
	attachedTopicWaiting = desc("strandline_attached_topic_waiting_partitions",
		"strandline_attached_waiting_partitions of one topic in strandline_attached_topic_info.", "topic", "reason")
)

// AttachedSource is what a broker knows of its source. *attach.Follower implements it.
type AttachedSource interface {
	State(cluster.TopicPartition) (attach.State, bool)
	GrowthError(cluster.TopicID) error
	StoreError() (probed bool, err error)
}

// AttachmentInputs are the parts of a broker that know about attached topics.
type AttachmentInputs struct {
	Self           cluster.BrokerID
	Image          func() *image.Image
	Source         AttachedSource
	Now            func() time.Time
	MaxTopicSeries int
}

// attachedTopic sums up this broker's share of one topic.
type attachedTopic struct {
	*image.Topic
	follows    bool // this broker steps one of its partitions
	lagSeconds float64
	waiting    map[attach.Reason]int
}

// Attachments reports the mode, lag and reasons for waiting of attached topics. Only an attached broker registers it.
func Attachments(in AttachmentInputs) prometheus.Collector {
	descs := []*prometheus.Desc{
		attachedStoreUp, attachedTopics, attachedLag, attachedWaiting, attachedTopicInfo, attachedTopicLag,
		attachedTopicWaiting,
	}
	return collector{descs, func(out sampleWriter) {
		probed, err := in.Source.StoreError()
		out.gauge(attachedStoreUp, float64(oneIf(probed && err == nil)))
		topics := in.topicsWorstFirst()
		for _, mode := range []config.AttachMode{config.AttachFollowed, config.AttachFrozen, config.AttachBranch} {
			out.gauge(attachedTopics,
				float64(countWhere(topics, func(t attachedTopic) bool { return t.AttachMode() == mode })), string(mode))
		}
		lagSeconds, waiting := 0.0, map[attach.Reason]int{}
		for _, t := range topics {
			lagSeconds = max(lagSeconds, t.lagSeconds)
			for reason, count := range t.waiting {
				waiting[reason] += count
			}
		}
		out.gauge(attachedLag, lagSeconds)
		for reason, count := range waiting {
			out.gauge(attachedWaiting, float64(count), string(reason))
		}
		for _, t := range topics[:min(len(topics), in.MaxTopicSeries)] {
			t.collect(out)
		}
	}}
}

func (t attachedTopic) collect(out sampleWriter) {
	out.gauge(attachedTopicInfo, 1, t.Name, string(t.AttachMode()))
	if t.follows {
		out.gauge(attachedTopicLag, t.lagSeconds, t.Name)
	}
	for reason, count := range t.waiting {
		out.gauge(attachedTopicWaiting, float64(count), t.Name, string(reason))
	}
}

func (in AttachmentInputs) topicsWorstFirst() (topics []attachedTopic) {
	now := in.Now()
	for t := range in.Image().Topics() {
		if t.IsAttached() {
			topics = append(topics, in.sumUp(t, now))
		}
	}
	slices.SortFunc(topics, func(a, b attachedTopic) int {
		return cmp.Or(cmp.Compare(len(b.waiting), len(a.waiting)), cmp.Compare(b.lagSeconds, a.lagSeconds),
			cmp.Compare(a.Name, b.Name))
	})
	return topics
}

func (in AttachmentInputs) sumUp(t *image.Topic, now time.Time) attachedTopic {
	sum := attachedTopic{Topic: t, waiting: map[attach.Reason]int{}}
	if in.Source.GrowthError(t.ID) != nil {
		sum.waiting[attach.ReasonGrowth]++
	}
	for n, p := range t.Partitions {
		if t.Hold == cluster.HoldOffline && p.Replicas[0] == in.Self { // it has no leader yet
			sum.waiting[attach.ReasonUnfinished]++
		}
		state, stepped := in.Source.State(cluster.TopicPartition{Topic: t.ID, Partition: int32(n)})
		if !stepped {
			continue
		}
		sum.follows = true
		sum.lagSeconds = max(sum.lagSeconds, now.Sub(state.CurrentAt).Seconds())
		if reason := state.Reason(); reason != "" {
			sum.waiting[reason]++
		}
	}
	return sum
}
