package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

// trackFinishedThrottledReassignment adds d's topic to throttledTopics if d ends a reassignment and the topic has a
// throttle rate.
func (c *changeSet) trackFinishedThrottledReassignment(d *partitionDraft) {
	ended := !d.Reassigning() && (d.old.Reassigning() || !slices.Equal(d.Replicas, d.old.Replicas))
	if ended && d.topic.Configs[config.ReassignmentRateKey] != "" && !slices.Contains(c.throttledTopics, d.topic) {
		c.throttledTopics = append(c.throttledTopics, d.topic)
	}
}

// throttleRemovalRecords deletes reassignment.throttled.rate from each topic whose last reassignment
// ends in this change set. The client that set the rate may be gone by then.
func (c *changeSet) throttleRemovalRecords() (records []command.Record) {
	for _, t := range c.throttledTopics {
		moving := false
		for n, part := range t.Partitions {
			if changed := c.changed[cluster.TopicPartition{Topic: t.ID, Partition: int32(n)}]; changed != nil {
				part = changed
			}
			moving = moving || part.Reassigning()
		}
		if !moving {
			records = append(records, command.ConfigsChanged{
				Kind:    request.TopicResource,
				Topic:   t.ID,
				Changes: []command.ConfigChange{{Key: config.ReassignmentRateKey, Delete: true}},
			})
		}
	}
	return records
}
