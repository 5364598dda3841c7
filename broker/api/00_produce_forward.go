package api

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/bucket/forward"
	"strandline/broker/bucket/traffic"
	"strandline/broker/partition"
	"strandline/broker/wire"
	"strandline/internal/chans"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// outboundProduce is the part of a client's request that goes to the leaders of bucket topics.
type outboundProduce struct {
	batches []forward.Batch
	places  []partitionAck // each batch's position in the response
	pending *forward.PendingWrite
}

// shouldForward reports whether a batch goes through the forwarder of bucket topics.
func (p *produceState) shouldForward(img *image.Image, topic *image.Topic, index int32) bool {
	return p.isFromClient() && p.h.forwards(img, topic, index)
}

func (h *Handler) forwards(img *image.Image, topic *image.Topic, index int32) bool {
	return h.cfg.Forwarder != nil && forward.ShouldForward(img, topic, index, cluster.BrokerID(h.cfg.Broker.NodeID))
}

// prepareForward validates a batch on this broker's replica and queues it for forwarding. Validating here charges the
// work to the client's quota, and lets the leader append exactly the bytes that were written to the object store.
func (p *produceState) prepareForward(topic *image.Topic, at partitionAck, records []byte, diskFullErr error) {
	result := p.partitionResult(at)
	replica, code := p.h.replica(topic, result.Partition)
	hosted, ok := replica.(HostedPartition)
	set, out := p.checkRecordFormat(records)
	switch {
	case !ok:
		out = outcome{code: cmp.Or(code, codeNotLeaderOrFollower)}
	case diskFullErr != nil: // do not overtake batches that have waited for disk space since before write.path changed
		out = errorOutcome(codeNotEnoughReplicas, diskFullErr.Error())
	case out.code == codeNone && !p.hasValidAcks():
		out = outcome{code: codeInvalidRequiredAcks}
	}
	result.ErrorCode, result.ErrorMessage = out.code, out.text
	if out.code != codeNone || len(records) == 0 {
		return
	}
	prepared, err := hosted.Prepare(partition.AppendRequest{
		Records:    records,
		MessageSet: set,
		Origin:     partition.FromClient,
	})
	if err != nil {
		p.refuseBatch(at, err)
		return
	}
	p.h.cfg.Conversions.add(conversionFromLegacyFormat, prepared.Upgraded)
	p.h.cfg.Conversions.add(conversionCodec, prepared.Recompressed)
	p.warnIfExpired(topic.Name, prepared.Expired)
	// Under transaction version 2, the leader need not check for a transaction marker written since the batch arrived.
	// The producer epoch already fences batches of a finished transaction, and a valid batch of the next transaction may
	// arrive before the previous transaction's marker.
	if p.req.Version >= produceAddsPartitionsVersion {
		prepared.Arrival.End = cluster.NoOffset
	}
	batch := forward.Batch{
		TP:        cluster.TopicPartition{Topic: topic.ID, Partition: result.Partition},
		Records:   prepared.Records,
		Forwarded: partition.Forwarded{Arrival: prepared.Arrival},
	}
	if sequenced, ok := p.identifyBatch(at, records); ok {
		batch.Order = forwardedOrder{&p.call.refused, sequenced}
	}
	p.outbound.places = append(p.outbound.places, at)
	p.outbound.batches = append(p.outbound.batches, batch)
}

// submitForward passes the outbound batches to the forwarder. It blocks the connection while the forwarder's buffer is
// full.
func (p *produceState) submitForward(ctx context.Context) (err error) {
	if len(p.outbound.batches) == 0 {
		if p.call.forwardStream != nil {
			p.call.forwardStream.CountUnforwarded(p.requestSize())
		}
		return nil
	}
	if p.call.forwardStream == nil {
		p.call.forwardStream = p.h.cfg.Forwarder.Open(ctx, p.call.Number)
	}
	w := forward.Write{
		Version:        p.req.Version,
		Acks:           p.req.Acks,
		Timeout:        p.timeout(),
		Batches:        p.outbound.batches,
		TrustSequences: p.trustsSequences(),
	}
	if id := p.req.TransactionID; id != nil {
		w.TransactionalID = new(strings.Clone(*id))
	}
	p.outbound.batches = nil
	if p.outbound.pending, err = p.call.forwardStream.Submit(w, p.requestSize()); err != nil {
		return err
	}
	p.h.cfg.Traffic.CountLatencyBypass(&p.call.metered, p.call.ClientID, p.call.Principal, p.call.Remote,
		p.outbound.pending.LatencyBypassBytes())
	p.failed = p.failed || (p.req.Acks == 0 && p.call.forwardStream.AcksZeroFailed())
	return nil
}

func (p *produceState) requestSize() (s forward.RequestSize) {
	for i := range p.req.Topics {
		for _, part := range p.req.Topics[i].Partitions {
			bytes := len(part.Records)
			records, timestamp, _ := peekBatch(part.Records)
			s.Records, s.Bytes = s.Records+records, s.Bytes+bytes
			if bytes > s.LargestBatch {
				s.LargestBatch, s.Timestamp = bytes, time.UnixMilli(timestamp)
			}
			s.Large = s.Large || traffic.IsLargeBatch(bytes, records)
		}
	}
	return s
}

func (o *outboundProduce) done() bool { return o.pending == nil || chans.Closed(o.pending.Done()) }

// awaitForwardedResults waits for the leaders' results of the forwarded batches, and copies them into the response.
func (p *produceState) awaitForwardedResults(ctx context.Context) error {
	if p.outbound.pending == nil {
		return nil
	}
	select {
	case <-p.outbound.pending.Done():
	case <-ctx.Done():
		return ctx.Err()
	}
	for i, at := range p.outbound.places {
		switch r, result := p.outbound.pending.Result(i), p.partitionResult(at); {
		case errors.Is(r.Err, forward.ErrTimedOut):
			setTimedOut(result)
		case r.Err != nil: // NOT_LEADER_OR_FOLLOWER makes every client refresh its metadata
			p.h.setProduceError(result, partition.ErrNotLeader)
		default:
			result.ErrorCode, result.ErrorMessage = r.Code, r.Message
			result.BaseOffset = r.BaseOffset
			result.LogAppendTime = r.LogAppendTime
			result.LogStartOffset = r.LogStartOffset
		}
	}
	return nil
}

// inboundProduce is a write that another broker has authorized, validated and forwarded. Each
// batch is one topic entry of the request.
type inboundProduce struct {
	receiver       cluster.BrokerID
	origin         forward.Origin
	batches        []forward.Batch
	trustSequences bool
}

// topicOfBatch returns the topic of a forwarded batch, or an error code if the forwarding broker has left the ISR
// (forward B11). Such a write may be so delayed that the client has already retried it and sent newer batches.
func (in *inboundProduce) topicOfBatch(img *image.Image, batch int) (*image.Topic, int16) {
	if t, p, ok := img.Partition(in.batches[batch].TP); ok && slices.Contains(p.ISR, in.receiver) {
		return t, codeNone
	}
	return nil, codeNotLeaderOrFollower
}

// forwardSession represents, on the leader, a client connection whose writes another broker forwards.
type forwardSession struct {
	h    *Handler
	conn Conn
}

// NewSession returns a session that appends the writes forwarded by another broker. Like direct client writes, they go
// through transaction verification and wait for disk space.
func (h *Handler) NewSession() forward.Session { return &forwardSession{h: h} }

func (s *forwardSession) Append(
	ctx context.Context, receiver cluster.BrokerID, w forward.Write,
) func() []forward.Result {
	if s.conn.holds.waitWhileOverLimit(ctx) != nil {
		return func() []forward.Result { return nil }
	}
	img := s.h.cfg.Cluster.Image()
	p := &produceState{
		h:       s.h,
		call:    call{Conn: &s.conn, Request: wire.Request{Version: w.Version}},
		inbound: &inboundProduce{receiver, w.Origin, w.Batches, w.TrustSequences},
	}
	p.req = kmsg.ProduceRequest{
		Version:       w.Version,
		Acks:          w.Acks,
		TimeoutMillis: int32(w.Timeout / time.Millisecond),
		TransactionID: w.TransactionalID,
		Topics:        make([]kmsg.ProduceRequestTopic, len(w.Batches)),
	}
	for i, b := range w.Batches {
		p.req.Topics[i] = kmsg.ProduceRequestTopic{
			TopicID:    b.TP.Topic,
			Partitions: []kmsg.ProduceRequestTopicPartition{{Partition: b.TP.Partition, Records: b.Records}},
		}
		if t, ok := img.TopicByID(b.TP.Topic); ok {
			p.req.Topics[i].Topic = t.Name
		}
	}
	if w.TransactionalID != nil {
		s.h.verifyTxn(ctx, p, img)
	}
	held := s.h.appendAllBatches(p, img, s.conn.holds.retryAppends())
	for i := range w.Batches {
		w.Batches[i].Records = nil
	}
	p.detachFromRequestBuffer()
	p.queueForDiskSpace(held, memoryWait{})
	if w.Acks == 0 { // with acks=0, batches do not wait for disk space
		s.conn.holds.refuseAll()
		s.conn.Relay.Send(ctx)
	}
	return func() (results []forward.Result) {
		if p.awaitResults(ctx) != nil {
			return nil
		}
		for _, t := range p.resp.Topics {
			r := t.Partitions[0]
			results = append(results, forward.Result{
				Code:           r.ErrorCode,
				Message:        r.ErrorMessage,
				BaseOffset:     r.BaseOffset,
				LogAppendTime:  r.LogAppendTime,
				LogStartOffset: r.LogStartOffset,
			})
		}
		return results
	}
}
