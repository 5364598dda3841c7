package replicas

import (
	"strandline/broker/storage/cleaner"
	"strandline/internal/cluster"
)

// planUnderOwnLimits returns a plan under the limits of this broker's file, if another broker's longer retention would
// otherwise fill a disk: uploads fail, and a replica is short of room (cleaner R11). present are the topic's limits.
func (re *Retention) planUnderOwnLimits(
	r *replica, s cleaner.RetentionState, present cleaner.RetentionLimits,
) (_ expiryPlan, applies bool) {
	if !s.Leading || !re.uploads.failing() || re.uploads.shortage(r) == "" {
		return expiryPlan{}, false
	}
	img := re.settings.image()
	topic, exists := img.TopicByID(r.Meta.Topic)
	if !exists {
		return expiryPlan{}, false
	}
	own := RetentionLimits(re.settings.topicByOwnFile(img, topic))
	if own.Age >= present.Age && own.Bytes >= present.Bytes {
		return expiryPlan{}, false
	}
	plan, frees := cleaner.PlanWithoutUploads(s, own, re.tierMaxTimestamp(r.TopicPartition()))
	return expiryPlan{
		RetentionPlan: plan,
		unsavedFrom:   max(s.LogStart, s.RemoteEnd),
		unsavedReason: "the object store fails and " + re.uploads.shortage(r) +
			", so this broker's retention applies, although another broker's is longer",
	}, frees
}

// tierMaxTimestamp returns the highest timestamp that a partition has uploaded, or -1.
func (re *Retention) tierMaxTimestamp(tp cluster.TopicPartition) int64 {
	if summary, known := re.catalog().Summary(tp); known {
		return summary.MaxTimestamp
	}
	return -1
}
