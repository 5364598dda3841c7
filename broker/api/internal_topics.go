package api

import (
	"context"
	"strconv"
	"time"

	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// groupsTopic is the topic that consumer groups are kept in.
const groupsTopic = "__consumer_offsets"

// segmentBytesMin is the minimum of segment.bytes.
const segmentBytesMin = 1 << 20

// internalTopicCreationTimeout bounds how long a heartbeat waits for the internal topics of a Streams group.
const internalTopicCreationTimeout = 3 * time.Second

// offsetsTopicSpec describes the offsets topic to create.
func offsetsTopicSpec(img *image.Image, b config.Broker) request.NewTopic {
	t := internalTopic(groupsTopic, b.OffsetsTopic.Partitions, b.OffsetsTopic.SegmentBytes)
	t.Replication = internalTopicReplicationFactor(img, b, b.OffsetsTopic.Replication, b.OffsetsTopic.ReplicationSet)
	t.Configs["compression.type"] = "producer"
	return t
}

// transactionsTopicSpec describes the topic of transactional ids to create.
func transactionsTopicSpec(img *image.Image, b config.Broker) request.NewTopic {
	t := internalTopic(txn.Topic, b.Transactions.Partitions, b.Transactions.SegmentBytes)
	t.Replication = internalTopicReplicationFactor(img, b, b.Transactions.Replication, b.Transactions.ReplicationSet)
	t.Configs["compression.type"], t.Configs["unclean.leader.election.enable"] = "uncompressed", "false"
	if b.Transactions.MinISR > 0 {
		t.Configs["min.insync.replicas"] = strconv.Itoa(int(b.Transactions.MinISR))
	}
	return t
}

// SchemasTopicFor describes the topic of the schema registry. It is replicated like the offsets topic.
func SchemasTopicFor(img *image.Image, b config.Broker, tiered bool) request.NewTopic {
	return request.NewTopic{
		Name:        cluster.SchemasTopic,
		Partitions:  1,
		Replication: offsetsTopicSpec(img, b).Replication,
		Internal:    true,
		Configs:     config.SchemasTopicConfigs(tiered),
	}
}

func internalTopic(name string, partitions, segmentBytes int32) request.NewTopic {
	segment := "segment.bytes"
	if segmentBytes < segmentBytesMin {
		segment = "internal.segment.bytes"
	}
	return request.NewTopic{
		Name:       name,
		Partitions: partitions,
		Internal:   true,
		Configs: map[string]string{
			"cleanup.policy": "compact", segment: strconv.Itoa(int(segmentBytes)),
			"flush.messages": "1", // acknowledged commits must survive a power loss
		},
	}
}

// internalTopicReplicationFactor returns factor, capped at the cluster size unless it was configured explicitly. The
// size includes voters that have not started yet, and excludes drained and cordoned brokers.
func internalTopicReplicationFactor(img *image.Image, b config.Broker, factor int16, explicitlyConfigured bool) int16 {
	if explicitlyConfigured {
		return factor
	}
	voters := b.TopicDefaults(img.WithRegisteredTopicDefaults(b.Static)).Voters
	size := max(voters, len(img.Brokers()))
	for _, broker := range img.Brokers() {
		if !img.AcceptsNewReplicas(broker.ID) {
			size--
		}
	}
	return int16(min(int(factor), max(1, size)))
}

// awaitInternalTopic returns an internal topic, creating it if necessary. It waits briefly for the creation, so that
// the client does not have to back off and retry.
func (h *Handler) awaitInternalTopic(
	ctx context.Context, name string, describe func(*image.Image, config.Broker) request.NewTopic,
) (*image.Topic, bool) {
	img := h.cfg.Cluster.Image()
	creation := h.runningCreation(name)
	if _, ok := img.Topic(name); !ok {
		creation = h.createTopicAsync(describe(img, h.cfg.Broker), func() {})
	}
	if creation != nil {
		creation.await(ctx)
	}
	t, ok := h.cfg.Cluster.Image().Topic(name)
	return t, ok && len(t.Partitions) > 0
}

// guardsInternalTopics reports whether the client is the strandline CLI, which itself demands --force before it harms
// a coordinators' topic. Its software name counts, because no request carries that flag.
func (c call) guardsInternalTopics() bool { return c.isCLI }

// explicitReplicationKey returns the key of the broker's file that sets the replication factor of a coordinators'
// topic, or "".
func explicitReplicationKey(b config.Broker, topic string) string {
	switch {
	case topic == groupsTopic && b.OffsetsTopic.ReplicationSet:
		return "offsets.topic.replication.factor"
	case topic == txn.Topic && b.Transactions.ReplicationSet:
		return "transaction.state.log.replication.factor"
	}
	return ""
}
