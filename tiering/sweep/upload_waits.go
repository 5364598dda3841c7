package sweep

import (
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/watch"
)

// UploadWaits returns until when each deleted topic waits for its unfinished uploads (W3), in Unix ms and by topic id.
// It leaves out the topics that have none.
func UploadWaits(c watch.Catalog, deleteDelay time.Duration) map[string]int64 {
	waits := map[string]int64{}
	for _, d := range c.DeletedTopics() {
		var deadlineMs int64
		for n := range d.Partitions {
			deadlineMs = max(deadlineMs, lastUploadDeadlineMs(c, cluster.TopicPartition{Topic: d.Topic, Partition: n}))
		}
		if deadlineMs > 0 {
			waits[d.Topic.String()] = deadlineMs + deleteDelay.Milliseconds()
		}
	}
	return waits
}

// lastUploadDeadlineMs returns the latest deadline of a partition's unfinished uploads, or 0.
func lastUploadDeadlineMs(c watch.Catalog, tp cluster.TopicPartition) (deadlineMs int64) {
	if sum, _ := c.Summary(tp); sum.StartedCount == 0 {
		return 0
	}
	for seg, err := range c.NonLive(tp, cluster.SegmentID{}) {
		if err == nil && seg.State == catalog.Started { // the sweeper reports an unreadable catalog
			deadlineMs = max(deadlineMs, seg.DeadlineMs)
		}
	}
	return deadlineMs
}
