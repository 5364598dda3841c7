package config

import "time"

// The topic key write.path and its values. It selects how records travel between brokers.
const (
	WritePathKey    = "write.path"
	WritePathDirect = "direct"
	WritePathBucket = "bucket"
)

const defaultWritePathKey = "log.write.path"

// Bucket holds a broker's settings for topics with write.path=bucket.
type Bucket struct {
	Linger      time.Duration // bucket.write.linger.ms
	MaxBytes    int           // bucket.write.max.bytes
	MinBytes    int           // bucket.write.min.bytes
	Timeout     time.Duration // bucket.write.timeout.ms
	BufferBytes int           // bucket.write.buffer.bytes
	Retention   time.Duration // bucket.write.retention.ms
	Adaptive    bool          // bucket.write.adaptive.enable
}

func bucketKeys() []Key {
	return []Key{
		defineKey(
			defaultWritePathKey,
			String,
			WritePathDirect,
			oneOf{WritePathDirect, WritePathBucket},
			"The write.path that a new topic gets if it sets none. bucket applies once every node supports it and the brokers share a store, and never to internal topics.",
		).
			notInKafka(),
		defineKey(
			"bucket.write.adaptive.enable",
			Bool,
			"true",
			nil,
			"Whether a connection goes direct while the store's latency holds it back. With false, a producer with small batches stays slow, and its records can expire.",
		).
			notInKafka(),
		defineKey("bucket.write.linger.ms", Int, "250", rangeRule{0, 10_000},
			"Age at which a bundle of bucket topics is closed and written.").notInKafka(),
		defineKey("bucket.write.max.bytes", Int, "8388608", rangeRule{1, 256 << 20},
			"Size at which a bundle is closed and written.").notInKafka(),
		defineKey("bucket.write.min.bytes", Int, "131072", atLeast(0),
			"A smaller bundle goes direct, because its requests would cost more than its traffic. 0 writes every bundle.").
			notInKafka(),
		defineKey("bucket.write.timeout.ms", Int, "2000", rangeRule{1, 20_000},
			"How long a broker waits for the store to take or return a bundle. Records then go direct.").notInKafka(),
		defineKey(
			"bucket.write.buffer.bytes",
			Long,
			"268435456",
			atLeast(1<<20),
			"Memory for the records of bucket topics. Half is for unanswered writes, and producers pause when it is full. Half is for downloads.",
		).
			notInKafka(),
		defineKey("bucket.write.retention.ms", Long, "300000", atLeast(1000),
			"Age at which a bundle is deleted. No acknowledged record depends on a bundle.").notInKafka(),
	}
}

func (v values) bucket() Bucket {
	return Bucket{
		Linger:      v.ms("bucket.write.linger.ms"),
		MaxBytes:    int(v.int64("bucket.write.max.bytes")),
		MinBytes:    int(v.int64("bucket.write.min.bytes")),
		Timeout:     v.ms("bucket.write.timeout.ms"),
		BufferBytes: int(v.bytes("bucket.write.buffer.bytes")),
		Retention:   v.timeout("bucket.write.retention.ms"),
		Adaptive:    v.bool("bucket.write.adaptive.enable"),
	}
}
