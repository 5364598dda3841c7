package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// The authorized operations reported when ACLs are disabled, as bit sets of Kafka's AclOperation.
// operationsNotRequested is sent if the client did not request authorized operations.
const (
	clusterOperations      int32 = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	topicOperations        int32 = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	groupOperations        int32 = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
	operationsNotRequested int32 = -1 << 31
)

// metadata lists brokers and topics.
//
// Versions: an empty topic list requests all topics in v0, and a null list does in later versions. v4 adds the
// auto-create flag, v8-v10 the cluster's authorized operations, v10 topic ids (usable in requests from v12), and v13 a
// top-level error.
func (h *Handler) metadata(ctx context.Context, c call, req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	notCreated := h.createRequestedTopics(ctx, c, req)
	img := h.cfg.Cluster.Image()
	resp := kmsg.NewPtrMetadataResponse()
	for _, b := range img.Brokers() {
		if e, ok := endpointOn(b, c.Listener); ok && h.shouldListBroker(img, b, c.ClientID) {
			m := kmsg.NewMetadataResponseBroker()
			m.NodeID = e.id
			m.Host = e.host
			m.Port = e.port
			m.Rack = e.rack
			resp.Brokers = append(resp.Brokers, m)
		}
	}
	if id := img.ClusterID(); id != "" {
		resp.ClusterID = &id
	}
	resp.ControllerID = h.advertisedControllerID(img, c.Listener)
	resp.AuthorizedOperations = operationsNotRequested
	if req.IncludeClusterAuthorizedOperations && req.Version <= 10 {
		resp.AuthorizedOperations = h.authorizedClusterOperations(c)
	}
	if req.Topics == nil || (req.Version == 0 && len(req.Topics) == 0) {
		resp.Topics = make([]kmsg.MetadataResponseTopic, 0, img.TopicCount())
		for t := range img.Topics() {
			if h.rights(c).MayList(access.Describe, access.Topic, t.Name) {
				resp.Topics = append(resp.Topics, h.describeTopic(img, t, c, req))
			}
		}
		return resp
	}
	if req.Version < 12 && usesTopicIDs(req) {
		return refuseTopicIDs(req)
	}
	h.describeRequestedTopics(img, c, req, notCreated, resp)
	return resp
}

// usesTopicIDs reports whether the request names topics by id.
func usesTopicIDs(req *kmsg.MetadataRequest) bool {
	for i := range req.Topics {
		if req.Topics[i].Topic == nil || req.Topics[i].TopicID != [16]byte{} {
			return true
		}
	}
	return false
}

// refuseTopicIDs refuses topic ids in Metadata 10 and 11, which have the field but may not use it.
func refuseTopicIDs(req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
	resp := kmsg.NewPtrMetadataResponse()
	resp.AuthorizedOperations = operationsNotRequested
	for i := range req.Topics {
		asked := &req.Topics[i]
		name := asked.Topic
		if name == nil {
			name = new("")
		}
		resp.Topics = append(resp.Topics, topicMetadataError(name, asked.TopicID, codeInvalidRequest))
	}
	return resp
}

// describeRequestedTopics describes each requested topic once, in order. notCreated has the error codes of automatic
// creations. If the request has topic ids, names are ignored.
func (h *Handler) describeRequestedTopics(
	img *image.Image, c call, req *kmsg.MetadataRequest, notCreated map[string]int16, resp *kmsg.MetadataResponse,
) {
	seen := make(map[string]struct{}, len(req.Topics))
	ids := usesTopicIDs(req)
	for i := range req.Topics {
		asked := &req.Topics[i]
		key := string(asked.TopicID[:])
		if !ids {
			key = *asked.Topic
		} else if asked.Topic != nil && asked.TopicID == [16]byte{} {
			continue
		}
		if _, twice := seen[key]; twice {
			continue
		}
		seen[key] = struct{}{}
		if ids {
			if t, code := h.permittedTopic(c, access.Describe, img, true, "", asked.TopicID); code == codeNone {
				resp.Topics = append(resp.Topics, h.describeTopic(img, t, c, req))
			} else {
				resp.Topics = append(resp.Topics, topicMetadataError(nil, asked.TopicID, code))
			}
			continue
		}
		t, code := h.permittedTopic(c, access.Describe, img, false, *asked.Topic, [16]byte{})
		if code == codeTopicAuthorizationFailed {
			resp.Topics = append(resp.Topics, topicMetadataError(asked.Topic, [16]byte{}, code))
			continue
		}
		if creationCode, ok := notCreated[*asked.Topic]; ok {
			code = creationCode
		} else if code != codeNone && cluster.TopicNameProblem(*asked.Topic) != "" {
			code = codeInvalidTopic
		}
		if code == codeNone {
			resp.Topics = append(resp.Topics, h.describeTopic(img, t, c, req))
			continue
		}
		m := topicMetadataError(asked.Topic, [16]byte{}, code)
		m.IsInternal = cluster.IsInternalTopic(*asked.Topic)
		if req.IncludeTopicAuthorizedOperations && m.ErrorCode != codeTopicAuthorizationFailed {
			m.AuthorizedOperations = h.authorizedOperations(c, topicOperations, access.Topic, *asked.Topic)
		}
		resp.Topics = append(resp.Topics, m)
	}
}

func topicMetadataError(name *string, id [16]byte, code int16) kmsg.MetadataResponseTopic {
	m := kmsg.NewMetadataResponseTopic()
	m.Topic = name
	m.TopicID = id
	m.ErrorCode = code
	m.AuthorizedOperations = operationsNotRequested
	return m
}

func (h *Handler) describeTopic(
	img *image.Image, t *image.Topic, c call, req *kmsg.MetadataRequest,
) kmsg.MetadataResponseTopic {
	m := kmsg.NewMetadataResponseTopic()
	m.Topic = &t.Name
	m.TopicID = t.ID
	m.IsInternal = t.Internal
	m.AuthorizedOperations = operationsNotRequested
	if req.IncludeTopicAuthorizedOperations {
		m.AuthorizedOperations = h.authorizedOperations(c, topicOperations, access.Topic, t.Name)
	}
	m.Partitions = make([]kmsg.MetadataResponseTopicPartition, len(t.Partitions))
	for i, p := range t.Partitions {
		q := &m.Partitions[i]
		q.Partition, q.LeaderEpoch = int32(i), int32(p.LeaderEpoch)
		q.Leader, q.ErrorCode = h.leaderForConn(c.Conn, img, p, h.advertisedLeader(c, img, t, int32(i)))
		q.Replicas = int32IDs(p.Replicas)
		q.ISR = int32IDs(p.ISR)
		q.OfflineReplicas = offlineReplicas(img, p)
	}
	return m
}

// leaderOnListener returns the leader id and error code to report to clients of the given listener.
func leaderOnListener(img *image.Image, leader cluster.BrokerID, listener string) (int32, int16) {
	if leader == cluster.NoBroker {
		return int32(cluster.NoBroker), codeLeaderNotAvailable
	}
	b, ok := img.Broker(leader)
	if !ok || b.Fenced {
		return int32(cluster.NoBroker), codeLeaderNotAvailable
	}
	if _, ok := endpointOn(b, listener); !ok {
		return int32(cluster.NoBroker), codeListenerNotFound
	}
	return int32(leader), codeNone
}

// offlineReplicas lists the replicas on brokers or directories that are offline.
func offlineReplicas(img *image.Image, p *image.Partition) []int32 {
	var out []int32
	for _, id := range p.Replicas {
		b, ok := img.Broker(id)
		if ok && !b.Fenced && !p.FailedOn(b) {
			continue
		}
		out = append(out, int32(id))
	}
	return out
}
