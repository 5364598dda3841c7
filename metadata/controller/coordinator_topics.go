package controller

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/request"
)

const cleanupPolicyKey = "cleanup.policy"

// holdsCoordinatorState reports whether a topic is that of groups or of transactions.
func holdsCoordinatorState(topic string) bool {
	return topic == cluster.OffsetsTopic || topic == cluster.TransactionsTopic
}

// setsOnlyCompact ignores the brokers' default, because that can change later.
func setsOnlyCompact(overrides map[string]string) bool {
	own := map[string]string{cleanupPolicyKey: overrides[cleanupPolicyKey]}
	return config.EffectiveTopic(config.Layers{Topic: own}).CleanupPolicy == config.CleanupCompact
}

// coordinatorPartitionsError refuses more partitions for a coordinators' topic. The number of partitions decides
// where a coordinator looks for the state of a group or of a transactional id.
func coordinatorPartitionsError(topic string) error {
	return request.Refuse(request.ErrInvalidRequest, "%s cannot get more partitions, because its coordinators would "+
		"lose their state. To spread their load, reassign the partitions that it has.", topic)
}

// checkCoordinatorsStayCompacted refuses a change of cleanup.policy after which retention could delete the
// coordinators' state. Other keys may change even if the topic is not compacted.
func checkCoordinatorsStayCompacted(topic string, after map[string]string, diff []command.ConfigChange) error {
	changesPolicy := slices.ContainsFunc(diff, func(c command.ConfigChange) bool { return c.Key == cleanupPolicyKey })
	if !holdsCoordinatorState(topic) || !changesPolicy || setsOnlyCompact(after) {
		return nil
	}
	return request.Refuse(request.ErrInvalidConfig, "%s must have cleanup.policy=compact, or its coordinators would "+
		"lose their state. Include that setting in the request, or change other keys with IncrementalAlterConfigs.", topic)
}

// checkCoordinatorsInheritCompaction refuses new overrides of a broker, or of all brokers, that end the compaction of a
// coordinators' topic. Such a topic may lack its own policy if a client created it under release 0.14 or earlier.
func (c *Controller) checkCoordinatorsInheritCompaction(
	id cluster.BrokerID, overrides map[string]string, batch *configBatch,
) error {
	changes := c.retentionDefaults(batch.brokers, map[cluster.BrokerID]map[string]string{id: overrides})
	for _, name := range []string{cluster.OffsetsTopic, cluster.TransactionsTopic} {
		t, exists := c.img.Topic(name)
		if !exists {
			continue
		}
		own, changed := batch.topics[t.ID]
		if !changed {
			own = t.Configs
		}
		for _, d := range changes {
			before := config.EffectiveTopic(layersUnder(d.before, t, own)).CleanupPolicy
			after := config.EffectiveTopic(layersUnder(d.after, t, own)).CleanupPolicy
			if after != before && after != config.CleanupCompact {
				return request.Refuse(
					request.ErrInvalidConfig,
					"%[1]s inherits log.cleanup.policy, and its coordinators would "+
						"lose their state. First run `strandline topic alter %[1]s --config cleanup.policy=compact`.",
					name,
				)
			}
		}
	}
	return nil
}

// compactedForCoordinators returns the configs of a new topic. A client may create a coordinators' topic too, which is
// then compacted even if the client names no policy.
func compactedForCoordinators(nt request.NewTopic) (map[string]string, error) {
	if !holdsCoordinatorState(nt.Name) {
		return nt.Configs, nil
	}
	configs := mergeMaps(nt.Configs, map[string]string{cleanupPolicyKey: "compact"})
	if !setsOnlyCompact(configs) {
		return nil, request.Refuse(request.ErrInvalidConfig, "%s must have cleanup.policy=compact, or its coordinators "+
			"would lose their state. Leave its creation to the brokers, or omit the key.", nt.Name)
	}
	return configs, nil
}
