package config

import "time"

// Cleaner holds the compaction settings of a node.
type Cleaner struct {
	Enabled        bool // log.cleaner.enable
	Threads        int32
	Backoff        time.Duration
	DedupeBytes    int64   // log.cleaner.dedupe.buffer.size, of all threads together
	BufferBytes    int32   // log.cleaner.io.buffer.size, of all threads together
	BytesPerSecond float64 // log.cleaner.io.max.bytes.per.second
}

// cleanerKeys returns the broker keys of the log cleaner.
func cleanerKeys() []Key {
	return []Key{
		defineKey("log.cleaner.enable", Bool, "true", nil, "Whether topics with cleanup.policy=compact are compacted."),
		clusterWide(defineKey("log.cleaner.threads", Int, "1", atLeast(0),
			"Number of partitions that are compacted in parallel. 0 pauses compaction.")),
		clusterWide(defineKey("log.cleaner.backoff.ms", Long, "15000", atLeast(0),
			"How long the cleaner sleeps when no log needs compaction.")),
		clusterWide(defineKey(
			"log.cleaner.dedupe.buffer.size",
			Long,
			"134217728",
			atLeast(1<<20),
			"Memory for collecting keys, shared by all cleaner threads. It does not limit the number of keys: a full buffer is merged into the key index on disk.",
		)),
		clusterWide(defineKey("log.cleaner.io.buffer.size", Int, "524288", atLeast(0),
			"Size of the read and write buffers, shared by all cleaner threads.")),
		clusterWide(defineKey(
			"log.cleaner.io.max.bytes.per.second",
			Double,
			"1.7976931348623157E308",
			nil,
			"Maximum number of bytes per second that all cleaner threads read and write together. Values below 1 count as 1.",
		)),
		clusterWide(defineKey("log.cleaner.io.buffer.load.factor", Double, "0.9", nil,
			"How full the deduplication buffer may be.").
			ignored("log.cleaner.dedupe.buffer.size already includes the buffer's free slots")),
	}
}

func parseCleaner(b *Broker, v values) error {
	b.Cleaner = EffectiveCleaner(Layers{Static: v})
	return nil
}

// EffectiveCleaner returns the compaction settings with dynamic overrides applied.
func EffectiveCleaner(l Layers) Cleaner {
	enabled, _ := l.brokerValue("log.cleaner.enable").(bool)
	rate, _ := l.brokerValue("log.cleaner.io.max.bytes.per.second").(float64)
	return Cleaner{
		Enabled:        enabled,
		Threads:        int32(l.BrokerInt("log.cleaner.threads")),
		Backoff:        min(duration(l.BrokerInt("log.cleaner.backoff.ms")), configuredTimeoutMax),
		DedupeBytes:    l.BrokerInt("log.cleaner.dedupe.buffer.size"),
		BufferBytes:    int32(l.BrokerInt("log.cleaner.io.buffer.size")),
		BytesPerSecond: rate,
	}
}
