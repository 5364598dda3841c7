package api

import (
	"context"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/metadata/access"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// The authorized operations reported when ACLs are disabled, as bit sets of Kafka's AclOperation. operationsNotRequested is
// sent if the client did not request authorized operations.
const (
	clusterOperations      int32 = 1<<5 | 1<<7 | 1<<8 | 1<<9 | 1<<10 | 1<<11 | 1<<12
	topicOperations        int32 = 1<<3 | 1<<4 | 1<<5 | 1<<6 | 1<<7 | 1<<8 | 1<<10 | 1<<11
	groupOperations        int32 = 1<<3 | 1<<6 | 1<<8 | 1<<10 | 1<<11
	operationsNotRequested int32 = -1 << 31
)

// metadata lists brokers and topics.
//
// Versions: an empty topic list requests all topics in v0, and a null list does in later versions. v4 adds the auto-create
// flag, v8-v10 the cluster's authorized operations, v10 topic ids (usable in requests from v12), and v13 a top-level error.
func (h *Handler) metadata(_ context.Context, c call, req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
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
	if req.Topics == nil || req.Version == 0 && len(req.Topics) == 0 {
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
	h.describeRequestedTopics(img, c, req, resp)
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
			name = kmsg.StringPtr("")
		}
		resp.Topics = append(resp.Topics, topicMetadataError(name, asked.TopicID, codeInvalidRequest))
	}
	return resp
}

// describeRequestedTopics describes each requested topic once, in order, and auto-creates missing
// ones if allowed. If the request has topic ids, names are ignored.
func (h *Handler) describeRequestedTopics(img *image.Image, c call, req *kmsg.MetadataRequest, resp *kmsg.MetadataResponse) {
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
		if h.isAutoCreating(*asked.Topic) {
			resp.Topics = append(resp.Topics, topicMetadataError(asked.Topic, [16]byte{}, h.creationPendingCode()))
			continue
		}
		if code == codeNone {
			resp.Topics = append(resp.Topics, h.describeTopic(img, t, c, req))
			continue
		}
		m := topicMetadataError(asked.Topic, [16]byte{}, h.handleMissingTopic(c, *asked.Topic, req))
		m.IsInternal = cluster.IsInternalTopic(*asked.Topic)
		if req.IncludeTopicAuthorizedOperations && m.ErrorCode != codeTopicAuthorizationFailed {
			m.AuthorizedOperations = h.authorizedOperations(c, topicOperations, access.Topic, *asked.Topic)
		}
		resp.Topics = append(resp.Topics, m)
	}
}

// handleMissingTopic returns the error code for an unknown topic, and starts to auto-create it if
// allowed. The client then retries. Internal topics are left to their coordinators, which
// use other settings.
func (h *Handler) handleMissingTopic(c call, name string, req *kmsg.MetadataRequest) int16 {
	create := h.cfg.Broker.AutoCreateTopics && (req.Version < 4 || req.AllowAutoTopicCreation)
	if create && !h.allowedOnClusterOrTopic(c, access.Create, access.Create, name) {
		return codeTopicAuthorizationFailed
	}
	if topicNameProblem(name) != "" {
		return codeInvalidTopic
	}
	if create && !cluster.IsInternalTopic(name) {
		if !h.isAutoCreating(name) {
			if !c.Quota.ChargeMutation(h.partitionsCreated(false)(request.NewTopic{Name: name, Partitions: -1}), true) {
				return h.creationPendingCode() // the client retries after its throttle time
			}
			h.auditCreation(c, name)
		}
		h.autoCreateTopic(name)
		return h.creationPendingCode()
	}
	return codeUnknownTopicOrPartition
}

// creationPendingCode returns the error code for a topic that is still being created. Legacy clients need LEADER_NOT_AVAILABLE,
// because they do not retry UNKNOWN_TOPIC_OR_PARTITION, which Kafka 4 returns.
func (h *Handler) creationPendingCode() int16 {
	if h.cfg.Broker.LegacyClients {
		return codeLeaderNotAvailable
	}
	return codeUnknownTopicOrPartition
}

func topicMetadataError(name *string, id [16]byte, code int16) kmsg.MetadataResponseTopic {
	m := kmsg.NewMetadataResponseTopic()
	m.Topic = name
	m.TopicID = id
	m.ErrorCode = code
	m.AuthorizedOperations = operationsNotRequested
	return m
}

func (h *Handler) describeTopic(img *image.Image, t *image.Topic, c call, req *kmsg.MetadataRequest) kmsg.MetadataResponseTopic {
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

// topicAutoCreations tracks the topics that are being auto-created.
type topicAutoCreations struct {
	mu      sync.Mutex
	names   map[string]chan struct{} // closed when the attempt ends
	refused ratelimit.Log            // limits the log lines about failed creations
}

// autoCreateFailureLogInterval is how often a topic's failed auto-creation is logged. Clients retry five
// times a second for as long as they run.
const autoCreateFailureLogInterval = time.Minute

// autoCreateTopic starts to create a topic with the defaults.
func (h *Handler) autoCreateTopic(name string) {
	h.createTopicAsync(request.NewTopic{Name: name, Partitions: -1, Replication: -1})
}

// createTopicAsync creates a topic in the background, unless its creation is already running.
func (h *Handler) createTopicAsync(topic request.NewTopic) {
	h.create.mu.Lock()
	defer h.create.mu.Unlock()
	if _, under := h.create.names[topic.Name]; under || h.ctx.Err() != nil {
		return
	}
	if len(h.create.names) >= ConcurrentTopicAutoCreationsMax {
		h.cfg.LimitHit(LimitAutoCreate)
		return
	}
	h.create.names[topic.Name] = make(chan struct{})
	h.wg.Add(1)
	go h.createTopicSync(topic)
}

// isAutoCreating reports whether a topic is being created automatically. Metadata names
// no leader until its partitions accept writes, because a client without retries
// would lose its first record.
func (h *Handler) isAutoCreating(name string) bool {
	h.create.mu.Lock()
	defer h.create.mu.Unlock()
	_, under := h.create.names[name]
	return under
}

func (h *Handler) createTopicSync(topic request.NewTopic) {
	name := topic.Name
	defer h.wg.Done()
	defer func() {
		h.create.mu.Lock()
		close(h.create.names[name])
		delete(h.create.names, name)
		h.create.mu.Unlock()
	}()
	ctx, cancel := h.withTimeout(h.ctx, 0)
	defer cancel()
	err := h.submitAutoCreation(ctx, topic)
	switch code := codeOf(err); {
	case code == codeNone:
		h.cfg.Logger.Info("topic created because a client asked for it", "topic", name)
	case code != codeTopicAlreadyExists && h.ctx.Err() == nil && h.create.refused.Allow(name, autoCreateFailureLogInterval):
		h.cfg.Logger.Warn("topic not created although a client asked for it; this is said once a minute", "topic", name, "error", err)
	}
}

func (h *Handler) submitAutoCreation(ctx context.Context, topic request.NewTopic) error {
	if !topic.Internal {
		if err := h.cfg.RefuseAutoCreation(ctx, []string{topic.Name})[topic.Name]; err != nil {
			return err
		}
	}
	res, err := submitToController[request.CreateTopicsResult](ctx, h, request.CreateTopics{Topics: []request.NewTopic{topic}})
	if err == nil && len(res.Topics) == 1 {
		err = res.Topics[0].Err
	}
	return err
}

// topicNameProblem says what is wrong with a topic's name, "" if nothing is.
func topicNameProblem(name string) string {
	const longest = 249
	switch {
	case name == "":
		return "Topic name is invalid: the empty string is not allowed"
	case name == "." || name == "..":
		return "Topic name is invalid: '" + name + "' is not allowed"
	case len(name) > longest:
		return "Topic name is invalid: the length of '" + name + "' is longer than the max allowed length " + itoa(longest)
	}
	for i := range len(name) {
		c := name[i]
		if c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || c == '.' || c == '_' || c == '-' {
			continue
		}
		return "Topic name is invalid: '" + name + "' contains one or more characters other than ASCII alphanumerics, '.', '_' and '-'"
	}
	return ""
}
