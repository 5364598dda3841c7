package config

// OffsetsTopic holds the settings that __consumer_offsets is created with. After
// that, the topic's own configuration applies.
type OffsetsTopic struct {
	Partitions  int32
	Replication int16
	// ReplicationSet is true if offsets.topic.replication.factor was set. Otherwise
	// Replication is capped at the size of the cluster.
	ReplicationSet bool
	SegmentBytes   int32
	// Codec is the id of the codec that batches of groups are compressed with.
	Codec int8
}

// offsetsTopicKeys returns the broker keys that configure __consumer_offsets.
func offsetsTopicKeys() []Key {
	return []Key{
		defineKey("offsets.topic.num.partitions", Int, "50", atLeast(1),
			"Number of partitions that __consumer_offsets is created with."),
		defineKey(
			"offsets.topic.replication.factor",
			Short,
			"3",
			atLeast(1),
			"Number of replicas of __consumer_offsets. If not set, a smaller cluster starts with fewer. The topic grows to it as brokers join.",
		),
		defineKey("offsets.topic.segment.bytes", Int, "104857600", atLeast(1),
			"The segment.bytes that __consumer_offsets is created with."),
		defineKey("offsets.topic.compression.codec", Int, "0", rangeRule{0, 4},
			"Compression of the batches in __consumer_offsets: 0 none, 1 gzip, 2 snappy, 3 lz4, 4 zstd."),
	}
}

func parseOffsetsTopic(b *Broker, v values) error {
	_, set := v["offsets.topic.replication.factor"]
	b.OffsetsTopic = OffsetsTopic{
		Partitions:     v.int32("offsets.topic.num.partitions"),
		Replication:    int16(v.int64("offsets.topic.replication.factor")),
		ReplicationSet: set,
		SegmentBytes:   v.int32("offsets.topic.segment.bytes"),
		Codec:          int8(v.int64("offsets.topic.compression.codec")),
	}
	return nil
}
