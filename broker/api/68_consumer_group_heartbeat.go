package api

import (
	"context"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// consumerProtocolEnabled reports whether groups may use the protocol of KIP-848: group.version
// is finalised, and group.coordinator.rebalance.protocols has it.
func (h *Handler) consumerProtocolEnabled() bool {
	return h.cfg.Broker.Groups.ConsumerEnabled && h.cfg.Cluster.Image().Features()[image.GroupFeature] > 0
}

// consumerGroupHeartbeat joins a KIP-848 group, renews a membership or ends it.
//
// Versions: in v0 the coordinator assigns an id to a member that joins without one. In v1 the client generates the id,
// and may subscribe by regular expression.
func (h *Handler) consumerGroupHeartbeat(
	ctx context.Context, c call, req *kmsg.ConsumerGroupHeartbeatRequest,
) *kmsg.ConsumerGroupHeartbeatResponse {
	beat := group.ConsumerHeartbeatRequest{
		MemberID:         req.MemberID,
		InstanceID:       stringOrEmpty(req.InstanceID),
		MemberEpoch:      req.MemberEpoch,
		Client:           c.client(),
		RackID:           req.RackID,
		RebalanceTimeout: -1,
		SubscribedTopics: req.SubscribedTopicNames,
		SubscribedRegex:  req.SubscribedTopicRegex,
		Assignor:         req.ServerAssignor,
	}
	if req.RebalanceTimeoutMillis >= 0 {
		beat.RebalanceTimeout = time.Duration(req.RebalanceTimeoutMillis) * time.Millisecond
	}
	if req.Version < 1 && beat.MemberID == "" && beat.MemberEpoch == group.JoinEpoch {
		beat.MemberID = cluster.NewUUID().String()
	}
	if req.Topics != nil {
		beat.Owned = []group.TopicPartitions{}
	}
	for i := range req.Topics {
		beat.Owned = append(beat.Owned, group.TopicPartitions{
			Topic:      req.Topics[i].TopicID,
			Partitions: req.Topics[i].Partitions,
		})
	}
	resp := kmsg.NewPtrConsumerGroupHeartbeatResponse()
	if !h.consumerProtocolEnabled() {
		resp.ErrorCode = codeUnsupportedVersion
		return resp
	}
	rights := h.rights(c)
	for _, topic := range req.SubscribedTopicNames {
		if !rights.May(access.Describe, access.Topic, topic) {
			resp.ErrorCode = codeTopicAuthorizationFailed
		}
	}
	switch {
	case resp.ErrorCode != codeNone:
		return resp
	case req.Version >= 1 && req.MemberID == "":
		resp.ErrorCode, resp.ErrorMessage = codeInvalidRequest, new("MemberId can't be empty.")
		return resp
	case req.InstanceID != nil && *req.InstanceID == "":
		resp.ErrorCode, resp.ErrorMessage = codeInvalidRequest, new("InstanceId can't be empty.")
		return resp
	}
	if h.cfg.Authorizer != nil {
		beat.Hidden = func(topic string) bool { return !rights.MayList(access.Describe, access.Topic, topic) }
	}
	res, err := h.cfg.Groups.ConsumerHeartbeat(ctx, req.Group, beat)
	if err != nil {
		resp.ErrorCode, resp.ErrorMessage = h.groupErrorCode(req.Key(), req.Group, err), new(messageOf(err))
		return resp
	}
	resp.MemberID = &res.MemberID
	resp.MemberEpoch = res.MemberEpoch
	resp.HeartbeatIntervalMillis = int32(res.HeartbeatInterval.Milliseconds())
	if res.HasAssignment {
		a := kmsg.NewConsumerGroupHeartbeatResponseAssignment()
		for _, t := range res.Assignment {
			out := kmsg.NewConsumerGroupHeartbeatResponseAssignmentTopic()
			out.TopicID, out.Partitions = t.Topic, t.Partitions
			a.Topics = append(a.Topics, out)
		}
		resp.Assignment = &a
	}
	return resp
}
