package controller

import (
	"strandline/metadata/config"
	"strandline/metadata/request"
)

func (c *Controller) topicPolicy() config.TopicPolicy {
	c.policy = c.policy.Under(c.configLayers(nil, false))
	return c.policy
}

// checkTopicPolicy applies the topic.policy.* keys to a new topic that is not internal. Mirror topics are exempt; a
// client cannot set their key. Recovered and attached topics never come here. Counts that are invalid anyway are left
// to newPartitions.
func (c *Controller) checkTopicPolicy(nt request.NewTopic) error {
	partitions, replication := c.partitionCount(nt), int(nt.Replication)
	if len(nt.Assignment) > 0 {
		replication = len(nt.Assignment[0]) // an assignment with unequal lengths is invalid
	} else if nt.Replication == -1 {
		replication = c.topicDefaults().Replication
	}
	if nt.Configs[config.MirrorNameKey] != "" || partitions <= 0 || replication <= 0 {
		return nil
	}
	return wrapConfigError(request.ErrPolicyViolation, c.topicPolicy().CheckNewTopic(nt.Name, partitions, replication))
}
