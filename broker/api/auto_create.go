package api

import (
	"context"
	"errors"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
	"strandline/internal/ratelimit"
	"strandline/metadata/access"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

// autoCreationWait is how long requests wait for an automatic creation, counted from its start. A creation that takes
// longer, as without a controller, thus holds a connection up once and not at every retry.
const autoCreationWait = 3 * time.Second

// autoCreateFailureLogInterval is how often a topic's failed auto-creation is logged. Clients retry five
// times a second for as long as they run.
const autoCreateFailureLogInterval = time.Minute

// topicAutoCreations tracks the topics that are being auto-created.
type topicAutoCreations struct {
	mu      sync.Mutex
	names   map[string]*autoCreation
	refused ratelimit.Log // limits the log lines about failed creations
}

// autoCreation is one attempt to create a topic. It ends once the topic's partitions accept writes, or with a failure.
type autoCreation struct {
	waitUntil time.Time
	ended     chan struct{}
	code      int16 // the outcome, once ended is closed
}

// await waits briefly for the creation, and returns the topic's error code for Metadata.
//
// Clients differ in what they retry. kafka-go's writer retries no error, so the response waits for the topic. The
// others retry LEADER_NOT_AVAILABLE. UNKNOWN_TOPIC_OR_PARTITION ends kafkajs at once and franz-go soon, so it is kept
// for a refusal.
func (a *autoCreation) await(ctx context.Context) int16 {
	ctx, cancel := context.WithDeadline(ctx, a.waitUntil)
	defer cancel()
	select {
	case <-a.ended:
	case <-ctx.Done():
	}
	select {
	case <-a.ended: // preferred if both are ready
		return a.code
	default:
		return codeLeaderNotAvailable
	}
}

// createRequestedTopics creates the missing topics of a Metadata request where that is allowed, and waits briefly for
// all at once. It returns the error codes of the topics that are not ready.
func (h *Handler) createRequestedTopics(ctx context.Context, c call, req *kmsg.MetadataRequest) map[string]int16 {
	if usesTopicIDs(req) {
		return nil
	}
	img := h.cfg.Cluster.Image()
	create := h.cfg.Broker.AutoCreateTopics && (req.Version < 4 || req.AllowAutoTopicCreation)
	codes := map[string]int16{}
	running := map[string]*autoCreation{}
	for i := range req.Topics {
		name := *req.Topics[i].Topic
		if codes[name] != codeNone || running[name] != nil {
			continue
		}
		// A topic that exists is awaited too. It has leaders in the image before they accept writes, and a client without
		// retries would lose its first record.
		creation := h.runningCreation(name)
		_, exists := img.Topic(name)
		missing := create && !exists
		if (!missing && (!exists || creation == nil)) || !h.rights(c).MayList(access.Describe, access.Topic, name) {
			continue
		}
		code := codeNone
		if missing {
			creation, code = h.createMissingTopic(c, name)
		}
		if missing && creation != nil {
			code = h.codeInsteadOfWaiting(c, img, name)
		}
		if code != codeNone {
			codes[name] = code
		} else if creation != nil {
			running[name] = creation
		}
	}
	for name, creation := range running {
		if code := creation.await(ctx); code != codeNone {
			codes[name] = code
		}
	}
	return codes
}

// codeInsteadOfWaiting returns Kafka's error code for a topic that is being created, where programs rely on getting
// it. Otherwise it returns codeNone, and the response waits for the topic. There are two such cases:
//
//   - A program confirms a deletion by asking for the topic, and kafka-go's ReadPartitions always allows creation.
//   - A kafka-python 3.0 consumer misses a subscription made during its first metadata refresh. A producer that was
//     made with it finishes its first write at just that time, unless it has to ask twice.
func (h *Handler) codeInsteadOfWaiting(c call, img *image.Image, name string) int16 {
	switch {
	case !h.deleted.includes(img, name) && c.Client.Identity().Library != kafkaPythonLibrary:
		return codeNone
	case h.cfg.Broker.LegacyClients: // they do not retry UNKNOWN_TOPIC_OR_PARTITION
		return codeLeaderNotAvailable
	}
	return codeUnknownTopicOrPartition
}

// createMissingTopic starts to create a topic with the defaults, or joins its running creation. Otherwise it returns
// nil, with an error code unless the topic is simply not one to create. Internal topics are left to their coordinators,
// which use other settings.
func (h *Handler) createMissingTopic(c call, name string) (*autoCreation, int16) {
	if !h.allowedOnClusterOrTopic(c, access.Create, access.Create, name) {
		return nil, codeTopicAuthorizationFailed
	}
	if cluster.TopicNameProblem(name) != "" || cluster.IsInternalTopic(name) {
		return nil, codeNone
	}
	if creation := h.runningCreation(name); creation != nil {
		return creation, codeNone
	}
	topic := request.NewTopic{Name: name, Partitions: -1, Replication: -1}
	if !c.Quota.ChargeMutation(h.partitionsCreated(false)(topic), true) {
		return nil, codeLeaderNotAvailable // the client retries after its throttle time
	}
	if creation := h.createTopicAsync(topic, h.creationAuditor(c, name)); creation != nil {
		return creation, codeNone
	}
	return nil, codeLeaderNotAvailable
}

// runningCreation returns a topic's automatic creation, or nil if none is running.
func (h *Handler) runningCreation(name string) *autoCreation {
	h.create.mu.Lock()
	defer h.create.mu.Unlock()
	return h.create.names[name]
}

// createTopicAsync creates a topic in the background, unless its creation is already running. It returns nil if too
// many are running, or the handler is closed. The few internal topics are exempt from that limit, because creations
// that wait for a mirror's silent source could keep groups and transactions from starting.
//
// audit is called at the end, unless the creation was refused. Clients repeat a refused one several times a second.
func (h *Handler) createTopicAsync(topic request.NewTopic, audit func()) *autoCreation {
	h.create.mu.Lock()
	defer h.create.mu.Unlock()
	if running := h.create.names[topic.Name]; running != nil || h.ctx.Err() != nil {
		return running
	}
	if !topic.Internal && len(h.create.names) >= ConcurrentTopicAutoCreationsMax {
		h.cfg.LimitHit(LimitAutoCreate)
		return nil
	}
	creation := &autoCreation{waitUntil: time.Now().Add(autoCreationWait), ended: make(chan struct{})}
	h.create.names[topic.Name] = creation
	h.wg.Go(func() {
		creation.code = h.createTopicSync(topic)
		if creation.code != codeUnknownTopicOrPartition {
			audit()
		}
		h.create.mu.Lock()
		defer h.create.mu.Unlock()
		delete(h.create.names, topic.Name)
		close(creation.ended)
	})
	return creation
}

// createTopicSync creates a topic, and returns its error code for Metadata.
func (h *Handler) createTopicSync(topic request.NewTopic) int16 {
	ctx, cancel := h.withTimeout(h.ctx, 0)
	defer cancel()
	err := h.submitAutoCreation(ctx, topic)
	code := codeOf(err)
	switch {
	case code == codeNone:
		h.cfg.Logger.Info("topic created because a client asked for it", "topic", topic.Name)
		return codeNone
	case code == codeTopicAlreadyExists:
		return codeNone
	case h.ctx.Err() != nil:
		return codeLeaderNotAvailable
	case h.create.refused.Allow(topic.Name, autoCreateFailureLogInterval):
		h.logFailedCreation(topic, err)
	}
	if code == codeNotController || code == codeRequestTimedOut || errors.Is(err, request.ErrBrokersPending) {
		return codeLeaderNotAvailable
	}
	return codeUnknownTopicOrPartition
}

func (h *Handler) logFailedCreation(topic request.NewTopic, err error) {
	key := explicitReplicationKey(h.cfg.Broker, topic.Name)
	if key == "" || !errors.Is(err, request.ErrInvalidReplicas) {
		h.cfg.Logger.Warn("topic not created although a client asked for it; this is said once a minute",
			"topic", topic.Name, "error", err)
		return
	}
	h.cfg.Logger.Warn("groups or transactions cannot work, because a key asks for too many replicas of their topic",
		"topic", topic.Name, "key", key, "error", err,
		"remedy", "remove the key from every broker's file and restart them, or add brokers")
}

func (h *Handler) submitAutoCreation(ctx context.Context, topic request.NewTopic) error {
	if !topic.Internal {
		if err := h.cfg.RefuseAutoCreation(ctx, []string{topic.Name})[topic.Name]; err != nil {
			return err
		}
	}
	res, err := submitToController[request.CreateTopicsResult](ctx, h,
		request.CreateTopics{Topics: []request.NewTopic{topic}})
	if err == nil && len(res.Topics) == 1 {
		err = res.Topics[0].Err
	}
	return err
}
