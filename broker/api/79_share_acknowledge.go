package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/queue"
	"strandline/broker/queuecoord"
	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// shareSessionMemberIDBytesMax is the length of the longest member id, a UUID.
const shareSessionMemberIDBytesMax = 36

// shareRequest holds the state common to ShareFetch and ShareAcknowledge requests. v2 of both adds lock renewals.
type shareRequest struct {
	h       *Handler
	call    call
	img     *image.Image
	group   string
	outcome outcome // top-level error code and message
	session *queuecoord.Session
	// parts has each partition once, in the order in which the request first names it.
	parts   []*sharePartition
	byName  map[cluster.TopicPartition]*sharePartition
	leaders []endpoint // endpoints of the leaders named in the response
}

// sharePartition is the per-partition state of a ShareFetch or ShareAcknowledge request.
type sharePartition struct {
	queuecoord.FetchPartition
	// topic is nil if the partition cannot be served here. refusal then says why.
	topic   *image.Topic
	refusal int16
	// inRequest is true if the request lists the partition, and false if only the share session does.
	inRequest bool
	acks      []queue.Ack
	pending   *queuecoord.PendingCall
	// code is the error code of the fetch. acked is the result of the acknowledgements.
	code  int16
	acked outcome
}

// initAndValidate initializes s and validates the group and member ids. It reports whether the request may proceed.
func (s *shareRequest) initAndValidate(h *Handler, c call, groupID, member *string) bool {
	*s = shareRequest{h: h, call: c, img: h.cfg.Cluster.Image(), byName: map[cluster.TopicPartition]*sharePartition{}}
	s.call.detachFromRequestBuffer()
	switch {
	case h.cfg.Queues == nil || !h.groupKindEnabled(image.ShareFeature):
		s.outcome = outcome{code: codeUnsupportedVersion}
	case groupID == nil:
		s.outcome = errorOutcome(codeInvalidRequest, "Invalid group id in the request.")
	case h.authorize(c, access.Read, access.Group, *groupID) != codeNone:
		s.outcome = deniedOutcome(codeGroupAuthorizationFailed)
	case member == nil || *member == "" || len(*member) > shareSessionMemberIDBytesMax:
		s.outcome = errorOutcome(codeInvalidRequest, "Invalid member id in the request.")
	default:
		s.group = *groupID
	}
	return s.outcome.code == codeNone
}

// partitionEntry returns the request's entry for a partition. Only the connection's reader may call it.
func (s *shareRequest) partitionEntry(tp cluster.TopicPartition) *sharePartition {
	p := s.byName[tp]
	if p != nil {
		return p
	}
	p = &sharePartition{FetchPartition: queuecoord.FetchPartition{TopicPartition: tp}}
	s.byName[tp], s.parts = p, append(s.parts, p)
	switch topic, code := s.h.permittedTopic(s.call, access.Read, s.img, true, "", tp.Topic); {
	case code != codeNone:
		p.refusal = code
	case tp.Partition < 0 || int(tp.Partition) >= len(topic.Partitions):
		p.refusal = codeUnknownTopicOrPartition
	case topic.Partitions[tp.Partition].Leader != cluster.BrokerID(s.h.cfg.Broker.NodeID) &&
		!s.h.isInSyncBucketFollower(topic, tp.Partition):
		p.refusal = codeNotLeaderOrFollower
	default:
		p.topic = topic
	}
	return p
}

// addAcks adds one range of acknowledgements.
func (p *sharePartition) addAcks(first, last int64, types []int8, mayRenew bool) {
	if p.acked.code != codeNone {
		return
	}
	var err error
	p.acks, err = queue.AppendAcks(p.acks, first, last, types, mayRenew)
	p.acked = outcomeOf(err)
	if p.topic == nil && (err == nil || p.refusal == codeUnknownTopicID) {
		p.acked = outcome{code: p.refusal}
	}
}

// acknowledge passes the acknowledgements to their share partitions, and then closes the share session if epoch is the
// final epoch.
func (s *shareRequest) acknowledge(sessionEpoch int32) {
	closing := sessionEpoch == queuecoord.CloseSessionEpoch
	for _, p := range s.parts {
		if len(p.acks) > 0 && p.acked.code == codeNone {
			p.pending = new(s.session.Acknowledge(p.TopicPartition, p.acks, closing))
		}
	}
	if closing {
		s.session.Close()
	}
}

// awaitAcks waits until the acknowledgements are saved, or have failed.
func (s *shareRequest) awaitAcks(ctx context.Context) {
	for _, p := range s.parts {
		if p.pending != nil {
			p.acked = outcomeOf(p.pending.Wait(ctx))
		}
	}
}

// leaderHint returns the current leader to send with a partition's error, and records its endpoint for the response.
func (s *shareRequest) leaderHint(p *sharePartition) (id, epoch int32) {
	if p.code != codeNotLeaderOrFollower && p.acked.code != codeNotLeaderOrFollower {
		return 0, 0
	}
	img := s.h.cfg.Cluster.Image() // the leader may have changed during the wait
	topic, _, ok := img.Partition(p.TopicPartition)
	if !ok {
		return int32(cluster.NoBroker), int32(cluster.NoLeaderEpoch)
	}
	leader, leaderEpoch := s.h.leaderHint(s.call, img, topic, p.Partition, codeNotLeaderOrFollower)
	if e, ok := endpointOf(img, leader, s.call.Listener); ok &&
		!slices.ContainsFunc(s.leaders, func(o endpoint) bool { return o.id == e.id }) {
		s.leaders = append(s.leaders, e)
	}
	return int32(leader), int32(leaderEpoch)
}

// lockTimeoutMillis is the response's AcquisitionLockTimeoutMs.
func (s *shareRequest) lockTimeoutMillis() int32 {
	if s.outcome.code != codeNone {
		return 0
	}
	return int32(s.h.cfg.Queues.Settings(s.group).LockDuration.Milliseconds())
}

// groupByTopic groups partitions by topic, in order of first appearance.
func groupByTopic(parts []*sharePartition) (topics [][]*sharePartition) {
	at := map[cluster.TopicID]int{}
	for _, p := range parts {
		i, ok := at[p.Topic]
		if !ok {
			i = len(topics)
			at[p.Topic] = len(topics)
			topics = append(topics, nil)
		}
		topics[i] = append(topics[i], p)
	}
	return topics
}

// Abandon does nothing: a request that has not begun to wait holds no regions.
func (*shareRequest) Abandon() {}

// shareAcknowledgeState is a ShareAcknowledge in progress.
type shareAcknowledgeState struct{ shareRequest }

func (h *Handler) shareAcknowledge(_ context.Context, c call, _ *wire.Out) (DeferredResponse, error) {
	var req kmsg.ShareAcknowledgeRequest
	if err := h.decode(&c.Request, &req, false); err != nil {
		return nil, err
	}
	defer c.Quota.ChargeRequestTime()
	a := new(shareAcknowledgeState)
	if !a.initAndValidate(h, c, req.GroupID, req.MemberID) {
		return a, nil
	}
	var err error
	if a.session, err = h.cfg.Queues.ContinueSession(a.group, *req.MemberID, req.ShareSessionEpoch); err != nil {
		a.outcome = outcomeOf(err)
		return a, nil // the response carries the error
	}
	for _, t := range req.Topics {
		for _, asked := range t.Partitions {
			p := a.partitionEntry(cluster.TopicPartition{Topic: t.TopicID, Partition: asked.Partition})
			for _, b := range asked.AcknowledgementBatches {
				p.addAcks(b.FirstOffset, b.LastOffset, b.AcknowledgeTypes, req.IsRenewAck)
			}
			if len(asked.AcknowledgementBatches) == 0 && p.refusal != codeNotLeaderOrFollower && p.acked.code == codeNone {
				p.acked.code = p.refusal
			}
		}
	}
	a.acknowledge(req.ShareSessionEpoch)
	return a, nil
}

// Complete waits until the acknowledgements are saved, and writes the response.
func (a *shareAcknowledgeState) Complete(ctx context.Context, out *wire.Out) error {
	a.awaitAcks(ctx)
	resp := &kmsg.ShareAcknowledgeResponse{
		ThrottleMillis:               a.call.Quota.ThrottleMillis(),
		ErrorCode:                    a.outcome.code,
		ErrorMessage:                 a.outcome.text,
		AcquisitionLockTimeoutMillis: a.lockTimeoutMillis(),
	}
	resp.Topics = mapSlice(groupByTopic(a.parts), func(parts []*sharePartition) kmsg.ShareAcknowledgeResponseTopic {
		return kmsg.ShareAcknowledgeResponseTopic{
			TopicID: parts[0].Topic,
			Partitions: mapSlice(parts, func(p *sharePartition) kmsg.ShareAcknowledgeResponseTopicPartition {
				r := kmsg.ShareAcknowledgeResponseTopicPartition{
					Partition:    p.Partition,
					ErrorCode:    p.acked.code,
					ErrorMessage: p.acked.text,
				}
				r.CurrentLeader.LeaderID, r.CurrentLeader.LeaderEpoch = a.leaderHint(p)
				return r
			}),
		}
	})
	resp.NodeEndpoints = mapSlice(a.leaders, func(e endpoint) kmsg.ShareAcknowledgeResponseNodeEndpoint {
		return kmsg.ShareAcknowledgeResponseNodeEndpoint{NodeID: e.id, Host: e.host, Port: e.port, Rack: e.rack}
	})
	a.h.recordErrors(&a.call, nil, resp)
	respond(out, &a.call.Request, resp)
	return ctx.Err()
}
