package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/txn"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// The key types of FindCoordinator.
const (
	coordinatorGroup       int8 = 0
	coordinatorTransaction int8 = 1
	coordinatorShare       int8 = 2
)

// FindCoordinator's error messages, as in Apache Kafka.
const (
	coordinatorNotAvailableText = "The coordinator is not available."
	invalidRequestText          = "This most likely occurs because of a request being malformed by the client library or the message was sent to an " +
		"incompatible broker. See the broker logs for more details."
)

// findCoordinator names the broker that coordinates a group or a transactional id:
// the leader of the partition that keeps it, as clients of the same listener see
// it. The first request of each kind creates its topic.
//
// Versions: 1 asks for a transactional id too, 4 for many keys, 6 for share groups. Keys
// of the share coordinator are refused.
func (h *Handler) findCoordinator(ctx context.Context, c call, req *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
	resp := kmsg.NewPtrFindCoordinatorResponse()
	kind := req.CoordinatorType
	if req.Version < 1 {
		kind = coordinatorGroup
	}
	keys := req.CoordinatorKeys
	if req.Version < 4 {
		keys = []string{req.CoordinatorKey}
	}
	denials := each(keys, func(key string) int16 { return h.checkCoordinator(c, kind, key) })
	var obstacle outcome
	if kind == coordinatorTransaction && slices.Contains(denials, codeNone) {
		if code, text := h.startTransactions(req.Version); code != codeNone {
			obstacle = refused(code, text)
		} else {
			h.awaitInternalTopic(ctx, txn.Topic, transactionsTopicFor)
		}
	}
	img := h.cfg.Cluster.Image()
	for i, key := range keys {
		e, o := nowhere, obstacle
		if denials[i] != codeNone {
			o = denied(denials[i])
		} else if o.code == codeNone {
			e, o.code = h.coordinatorOf(img, c, kind, key)
			if o.text = coordinatorText(o.code); req.Version >= 4 && kind >= coordinatorGroup && kind <= coordinatorShare {
				o.text = kmsg.StringPtr("")
			}
		}
		if req.Version < 4 {
			resp.ErrorCode, resp.ErrorMessage, resp.NodeID, resp.Host, resp.Port = o.code, o.text, e.id, e.host, e.port
			break
		}
		resp.Coordinators = append(resp.Coordinators, kmsg.FindCoordinatorResponseCoordinator{
			Key: key, ErrorCode: o.code, ErrorMessage: o.text, NodeID: e.id, Host: e.host, Port: e.port,
		})
	}
	return resp
}

// checkCoordinator checks the ACLs for a group id or transactional id. Other key types are refused later.
func (h *Handler) checkCoordinator(c call, kind int8, key string) int16 {
	switch kind {
	case coordinatorGroup:
		return h.check(c, access.Describe, access.Group, key)
	case coordinatorTransaction:
		return h.check(c, access.Describe, access.TransactionalID, key)
	}
	return codeNone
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

// nowhere is the endpoint returned when there is no coordinator.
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
	leader, code := h.leaderOn(c.Conn, img, p, p.Leader)
	if code != codeNone {
		return nowhere, codeCoordinatorNotAvailable
	}
	e, ok := endpointOf(img, cluster.BrokerID(leader), c.Listener)
	if !ok {
		return nowhere, codeCoordinatorNotAvailable
	}
	return e, codeNone
}
