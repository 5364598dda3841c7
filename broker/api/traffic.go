package api

import (
	"time"

	"strandline/broker/bucket/traffic"
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// trafficCounter returns the counter for a request's cross-zone traffic. It must be called on the connection's reader
// goroutine, before detachFromRequestBuffer.
func (h *Handler) trafficCounter(c call, zone string) traffic.Client {
	return h.cfg.Traffic.Client(&c.metered, zone, c.ClientID, c.Principal, c.Remote)
}

// countTraffic counts a produced batch's bytes, and whether it would bypass the object store in a bucket topic.
func (p *produceState) countTraffic(
	client traffic.Client, topic *image.Topic, tp cluster.TopicPartition, batch []byte,
) {
	if client == (traffic.Client{}) {
		return
	}
	client.Count(traffic.Produce, topic.ID, len(batch))
	if records, _, idempotent := peekBatch(batch); !topic.Bucket() && p.req.Acks != 0 &&
		p.call.forecast.RecordAndPredictBypass(time.Now(), tp, len(batch), records, idempotent) {
		p.h.cfg.Traffic.CountPredictedStoreBypass(topic.ID, len(batch))
	}
}

// peekBatch reads the header of a batch that is not validated yet. Other formats count as one record.
func peekBatch(b recordbatch.Batch) (records int, timestamp int64, idempotent bool) {
	if len(b) < recordbatch.HeaderBytes || isMessageSet(b) {
		return 1, 0, false
	}
	return max(int(b.RecordCount()), 1), b.MaxTimestamp(), b.HasProducerID()
}
