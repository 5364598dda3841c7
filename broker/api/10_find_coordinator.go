package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/txn"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// Kinds of keys of FindCoordinator.
const (
	coordinatorGroup       int8 = 0
	coordinatorTransaction int8 = 1
	coordinatorShare       int8 = 2
)

// texts of FindCoordinator, which are Apache Kafka's.
const (
	coordinatorNotAvailableText = "The coordinator is not available."
	invalidRequestText          = "This most likely occurs because of a request being malformed by the client library or the message was sent to an " +
		"incompatible broker. See the broker logs for more details."
)

// findCoordinator names the broker that coordinates a group or a transactional id:
// the leader of the partition that keeps it, as clients of the same listener see
// it. The first request of each kind creates its topic.
//
// Versions: 1 asks for a transactional id too, 4 for many keys, 6 for share
// groups. Share groups are not there yet.
func (h *Handler) findCoordinator(ctx context.Context, c call, req *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	kind := req.CoordinatorType
	if req.Version < 1 {
		kind = coordinatorGroup
	}
	if kind == coordinatorTransaction {
		if code, text := h.startTransactions(req.Version); code != codeNone {
			return noCoordinators(req, code, text)
		}
		h.awaitInternalTopic(ctx, txn.Topic, transactionsTopicFor)
	}
	img := h.cfg.Cluster.Image()
	if req.Version < 4 {
		e, code := h.coordinatorOf(img, c, kind, req.CoordinatorKey)
		resp.ErrorCode, resp.NodeID, resp.Host, resp.Port = code, e.id, e.host, e.port
		resp.ErrorMessage = coordinatorText(code)
		return resp
	}
	resp.Coordinators = make([]kmsg.FindCoordinatorResponseCoordinator, 0, len(req.CoordinatorKeys))
	for _, key := range req.CoordinatorKeys {
		e, code := h.coordinatorOf(img, c, kind, key)
		out := kmsg.NewFindCoordinatorResponseCoordinator()
		out.Key, out.ErrorCode, out.NodeID, out.Host, out.Port = key, code, e.id, e.host, e.port
		out.ErrorMessage = kmsg.StringPtr("")
		if kind < coordinatorGroup || kind > coordinatorShare {
			out.ErrorMessage = coordinatorText(code)
		}
		resp.Coordinators = append(resp.Coordinators, out)
	}
	return resp
}

// noCoordinators refuses every key of a request.
func noCoordinators(req *kmsg.FindCoordinatorRequest, code int16, text string) *kmsg.FindCoordinatorResponse {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	if req.Version < 4 {
		resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Port = code, &text, nowhere.id, nowhere.port
	}
	for _, key := range req.CoordinatorKeys {
		resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
			Key: key, ErrorCode: code, ErrorMessage: &text, NodeID: nowhere.id, Port: nowhere.port,
		})
	}
	return resp
}

func coordinatorText(code int16) *string {
	switch code {
	case codeNone:
		return kmsg.StringPtr("NONE")
	case codeInvalidRequest:
		return kmsg.StringPtr(invalidRequestText)
	}
	return kmsg.StringPtr(coordinatorNotAvailableText)
}

// nowhere is the endpoint of no coordinator.
var nowhere = endpoint{id: int32(cluster.NoBroker), port: -1}

// coordinatorOf finds the coordinator of one key.
func (h *Handler) coordinatorOf(img *image.Image, c call, kind int8, key string) (endpoint, int16) {
	topic := groupsTopic
	switch kind {
	case coordinatorGroup:
	case coordinatorTransaction:
		topic = txn.Topic
	default:
		return nowhere, codeInvalidRequest
	}
	t, ok := img.Topic(topic)
	if !ok && kind == coordinatorGroup {
		h.createSoon(groupsTopicFor(img, h.cfg.Broker))
	}
	if !ok || h.creating(topic) || len(t.Partitions) == 0 {
		return nowhere, codeCoordinatorNotAvailable
	}
	p := t.Partitions[cluster.CoordinatorPartition(key, int32(len(t.Partitions)))]
	leader, code := h.leaderOn(c.Conn, img, p)
	if code != codeNone {
		return nowhere, codeCoordinatorNotAvailable
	}
	e, ok := endpointOf(img, cluster.BrokerID(leader), c.Listener)
	if !ok {
		return nowhere, codeCoordinatorNotAvailable
	}
	return e, codeNone
}
