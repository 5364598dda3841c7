package api

import (
	"time"

	"strandline/broker/partition"
)

const (
	// expiredWarnInterval is how often a topic's expired records are logged. A replay sends them on purpose, for hours.
	expiredWarnInterval = time.Hour
	// expiredWarningsMax bounds the topics that are logged in that time.
	expiredWarningsMax = 10_000
)

const expiredRemedy = "to keep a backfill, raise the topic's retention.ms; " +
	"or set its message.timestamp.type=LogAppendTime to stamp records on arrival, " +
	"or its message.timestamp.before.max.ms to refuse old ones"

// warnIfExpired logs a batch that was accepted although retention will soon delete it.
func (p *produceState) warnIfExpired(topic string, batch partition.ExpiredBatch) {
	if batch.Timestamp.IsZero() || !p.h.expiredWarnings.Allow(topic, expiredWarnInterval) {
		return
	}
	const message = "records arrived with timestamps older than the topic's retention, which deletes them in about a day or less"
	p.h.cfg.Logger.Warn(message,
		"topic", topic, "client", p.call.Remote, p.call.Client.Identity().LogAttr(),
		"timestamp", batch.Timestamp.UTC().Format(time.RFC3339), "timestamp_ms", batch.Timestamp.UnixMilli(),
		"retention.ms", batch.Retention.Milliseconds(), "remedy", expiredRemedy)
}
