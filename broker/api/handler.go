package api

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"runtime/debug"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/fetchsession"
	"strandline/broker/wire"
	"strandline/metadata/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/throttle"
)

// ErrNoAnswer means that a request failed that expects no answer: closing the
// connection is the only way to tell the client.
var ErrNoAnswer = errors.New("request failed and expects no answer")

// Limit names passed to LimitHit.
const (
	LimitAutoCreate    = "auto_create_topics"
	LimitFetchSessions = "fetch.sessions"
)

// AutoCreateMax bounds the topics being created because a client asked for them.
const AutoCreateMax = 256

// Config configures a Handler.
type Config struct {
	Cluster  Cluster
	Replicas Replicas
	LogDirs  LogDirs
	// Verifier is asked about transactional batches.
	Verifier Verifier
	// Leadership is nil for a lone broker.
	Leadership Leadership
	// Transactions coordinates transactional ids; nil: none.
	Transactions Transactions
	// Groups and GroupAdmin serve consumer groups; nil: none are available.
	Groups     Groups
	GroupAdmin GroupAdmin
	// Broker is this node's configuration as it was started.
	Broker config.Broker
	// Refusals counts refused writes. It may be nil.
	Refusals *Refusals
	// BrokerEpoch is the present registration's epoch, for requests to the
	// controller that carry it.
	BrokerEpoch func() cluster.BrokerEpoch
	// CatchUp, if set, returns once the image holds all that the controller has committed.
	CatchUp func(ctx context.Context) error
	// Page, if set, returns the status page at a path, or nil if there is none.
	Page func(ctx context.Context, path string) []byte
	// Conversions, if set, counts converted records.
	Conversions *Conversions
	// Errors counts the error codes in responses. It may be nil.
	Errors *ErrorCounts
	// RemoteFetchLimit bounds the bytes that fetches get from the remote tier; nil: no limit.
	RemoteFetchLimit *throttle.Limiter
	// LimitHit, if set, is called when a limit is reached.
	LimitHit func(limit string)
	Logger   *slog.Logger
}

// Handler answers requests. Its methods may be called from several goroutines.
type Handler struct {
	cfg        Config
	ids        producerIDs
	fetches    *fetchsession.Cache
	create     creations
	fenced     fencings
	downgrades *downgrades
	// badBatchMinute is when a malformed batch was last logged, in Unix minutes.
	badBatchMinute atomic.Int64

	ctx    context.Context
	cancel context.CancelFunc
	wg     sync.WaitGroup
}

// New returns a handler; Close ends its goroutines.
func New(cfg Config) *Handler {
	if cfg.LogDirs == nil {
		cfg.LogDirs = noLogDirs{}
	}
	if cfg.Transactions == nil {
		cfg.Transactions = noTransactions{}
	}
	if cfg.Groups == nil {
		cfg.Groups = noGroups{}
	}
	if cfg.GroupAdmin == nil {
		cfg.GroupAdmin = noGroups{}
	}
	if cfg.CatchUp == nil {
		cfg.CatchUp = func(context.Context) error { return nil }
	}
	if cfg.RemoteFetchLimit == nil {
		cfg.RemoteFetchLimit = new(throttle.Limiter)
	}
	if cfg.LimitHit == nil {
		cfg.LimitHit = func(string) {}
	}
	if cfg.Logger == nil {
		cfg.Logger = slog.New(slog.DiscardHandler)
	}
	if cfg.BrokerEpoch == nil {
		cfg.BrokerEpoch = func() cluster.BrokerEpoch { return cluster.NoBrokerEpoch }
	}
	h := &Handler{cfg: cfg, fetches: fetchsession.New(fetchsession.Config{
		Slots: int(cfg.Broker.FetchSessionSlots), LimitHit: func() { cfg.LimitHit(LimitFetchSessions) },
	})}
	h.ctx, h.cancel = context.WithCancel(context.Background())
	h.ids.turn = make(chan struct{}, 1)
	h.create.names, h.create.refused = map[string]chan struct{}{}, map[string]time.Time{}
	h.downgrades = newDowngrades()
	return h
}

// Close ends topic creations that are under way. It may be called more than once.
func (h *Handler) Close() error {
	h.create.mu.Lock() // none starts from here on
	h.cancel()
	h.create.mu.Unlock()
	h.wg.Wait()
	return nil
}

// FetchSessions tells how many fetch sessions there are.
func (h *Handler) FetchSessions() fetchsession.Stats { return h.fetches.Stats() }

// Serve answers a request: by a frame in out, by a Deferred, or by neither where
// none is expected. An error closes the connection.
func (h *Handler) Serve(ctx context.Context, c *Conn, q *wire.Request, out *wire.Out) (Deferred, error) {
	if q.Key == wire.KeyAPIVersions {
		return nil, h.apiVersions(q, out)
	}
	if api, ok := wire.Lookup(q.Key); ok && q.Version < api.Min && !h.cfg.Broker.LegacyClients {
		return nil, fmt.Errorf("%w: key %d version %d, compat.legacy.clients is off", wire.ErrUnsupported, q.Key, q.Version)
	}
	if err := wire.CheckShape(q); err != nil {
		return nil, err
	}
	switch q.Key {
	case wire.KeyProduce:
		return h.produce(ctx, c, q, out)
	case wire.KeyFetch:
		return h.fetch(c, q, out)
	case wire.KeyListOffsets:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrListOffsetsRequest(), h.listOffsets)
	case wire.KeyMetadata:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrMetadataRequest(), func(_ context.Context, req *kmsg.MetadataRequest) *kmsg.MetadataResponse {
			return h.metadata(c, q.ClientID, req)
		})
	case wire.KeyOffsetCommit:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrOffsetCommitRequest(), h.offsetCommit)
	case wire.KeyTxnOffsetCommit:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrTxnOffsetCommitRequest(), h.txnOffsetCommit)
	case wire.KeyOffsetFetch:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrOffsetFetchRequest(), h.offsetFetch)
	case wire.KeyFindCoordinator:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrFindCoordinatorRequest(), func(ctx context.Context, req *kmsg.FindCoordinatorRequest) *kmsg.FindCoordinatorResponse {
			return h.findCoordinator(ctx, c, req)
		})
	case wire.KeyJoinGroup:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrJoinGroupRequest(), func(ctx context.Context, req *kmsg.JoinGroupRequest) *kmsg.JoinGroupResponse {
			return h.joinGroup(ctx, clientOf(c, q), req)
		})
	case wire.KeyHeartbeat:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrHeartbeatRequest(), h.heartbeat)
	case wire.KeyLeaveGroup:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrLeaveGroupRequest(), h.leaveGroup)
	case wire.KeySyncGroup:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrSyncGroupRequest(), h.syncGroup)
	case wire.KeyDescribeGroups:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeGroupsRequest(), h.describeGroups)
	case wire.KeyListGroups:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrListGroupsRequest(), h.listGroups)
	case wire.KeyCreateTopics:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrCreateTopicsRequest(), h.createTopics)
	case wire.KeyDeleteTopics:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDeleteTopicsRequest(), h.deleteTopics)
	case wire.KeyDeleteRecords:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDeleteRecordsRequest(), h.deleteRecords)
	case wire.KeyInitProducerID:
		if q.Version == twoPhaseVersion {
			return nil, h.initTwoPhase(ctx, q, out)
		}
		return nil, serve(ctx, h, q, out, kmsg.NewPtrInitProducerIDRequest(), h.initProducerID)
	case wire.KeyOffsetForLeaderEpoch:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrOffsetForLeaderEpochRequest(), h.offsetForLeaderEpoch)
	case wire.KeyAddPartitionsToTxn:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrAddPartitionsToTxnRequest(), h.addPartitionsToTxn)
	case wire.KeyAddOffsetsToTxn:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrAddOffsetsToTxnRequest(), h.addOffsetsToTxn)
	case wire.KeyEndTxn:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrEndTxnRequest(), h.endTxn)
	case wire.KeyDescribeConfigs:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeConfigsRequest(), h.describeConfigs)
	case wire.KeyAlterConfigs:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrAlterConfigsRequest(), h.alterConfigs)
	case wire.KeyAlterReplicaLogDirs:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrAlterReplicaLogDirsRequest(), h.alterReplicaLogDirs)
	case wire.KeyDescribeLogDirs:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeLogDirsRequest(), h.describeLogDirs)
	case wire.KeyCreatePartitions:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrCreatePartitionsRequest(), h.createPartitions)
	case wire.KeyDeleteGroups:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDeleteGroupsRequest(), h.deleteGroups)
	case wire.KeyElectLeaders:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrElectLeadersRequest(), h.electLeaders)
	case wire.KeyIncrementalAlterConfigs:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrIncrementalAlterConfigsRequest(), h.incrementalAlterConfigs)
	case wire.KeyAlterReassignments:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrAlterPartitionAssignmentsRequest(), h.alterReassignments)
	case wire.KeyListReassignments:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrListPartitionReassignmentsRequest(), h.listReassignments)
	case wire.KeyOffsetDelete:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrOffsetDeleteRequest(), h.offsetDelete)
	case wire.KeyDescribeQuorum:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeQuorumRequest(), h.describeQuorum)
	case wire.KeyAddRaftVoter:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrAddRaftVoterRequest(), h.addRaftVoter)
	case wire.KeyRemoveRaftVoter:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrRemoveRaftVoterRequest(), h.removeRaftVoter)
	case wire.KeyUpdateFeatures:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrUpdateFeaturesRequest(), h.updateFeatures)
	case wire.KeyWriteTxnMarkers:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrWriteTxnMarkersRequest(), h.writeTxnMarkers)
	case wire.KeyDescribeProducers:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeProducersRequest(), h.describeProducers)
	case wire.KeyUnregisterBroker:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrUnregisterBrokerRequest(), h.unregisterBroker)
	case wire.KeyDescribeTransactions:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeTransactionsRequest(), h.describeTransactions)
	case wire.KeyListTransactions:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrListTransactionsRequest(), h.listTransactions)
	case wire.KeyConsumerGroupHeartbeat:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrConsumerGroupHeartbeatRequest(), func(ctx context.Context, req *kmsg.ConsumerGroupHeartbeatRequest) *kmsg.ConsumerGroupHeartbeatResponse {
			return h.consumerGroupHeartbeat(ctx, clientOf(c, q), req)
		})
	case wire.KeyConsumerGroupDescribe:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrConsumerGroupDescribeRequest(), h.consumerGroupDescribe)
	case wire.KeyListConfigResources:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrListConfigResourcesRequest(), h.listConfigResources)
	case wire.KeyDescribeCluster:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeClusterRequest(), func(ctx context.Context, req *kmsg.DescribeClusterRequest) *kmsg.DescribeClusterResponse {
			return h.withPage(ctx, req, h.describeCluster(c, req))
		})
	case wire.KeyDescribeTopicPartitions:
		return nil, serve(ctx, h, q, out, kmsg.NewPtrDescribeTopicPartitionsRequest(), h.describeTopicPartitions)
	}
	return nil, fmt.Errorf("%w: key %d", wire.ErrUnsupported, q.Key)
}

// serve decodes, calls the handler and encodes, for a request that is answered
// at once.
func serve[Q kmsg.Request, R kmsg.Response](ctx context.Context, h *Handler, q *wire.Request, out *wire.Out, req Q, fn func(context.Context, Q) R) error {
	if err := h.decode(q, req, false); err != nil {
		return err
	}
	resp := fn(ctx, req)
	h.cfg.Errors.addResponse(resp)
	respond(out, q, resp)
	return nil
}

// decode reads the body of a request. With views the result's strings are views
// of the frame. A panic of the decoder counts as a malformed request.
func (h *Handler) decode(q *wire.Request, req kmsg.Request, views bool) (err error) {
	defer func() {
		if p := recover(); p != nil {
			h.cfg.Logger.Error("decoder failed", "key", q.Key, "version", q.Version, "panic", p, "stack", string(debug.Stack()))
			err = fmt.Errorf("%w: key %d version %d: decoder failed", wire.ErrMalformed, q.Key, q.Version)
		}
	}()
	req.SetVersion(q.Version)
	if u, ok := req.(interface{ UnsafeReadFrom([]byte) error }); ok && views {
		err = u.UnsafeReadFrom(q.Body)
	} else {
		err = req.ReadFrom(q.Body)
	}
	if err != nil {
		return fmt.Errorf("%w: key %d version %d: %w", wire.ErrMalformed, q.Key, q.Version, err)
	}
	return nil
}

// respond encodes a response as one frame.
func respond(out *wire.Out, q *wire.Request, resp kmsg.Response) {
	resp.SetVersion(q.Version)
	out.Begin(q.CorrelationID, resp.IsFlexible() && q.Key != wire.KeyAPIVersions)
	out.Buf = resp.AppendTo(out.Buf)
	out.End()
}

// withTimeout bounds a request by the time that its client gives it, else by
// request.timeout.ms.
func (h *Handler) withTimeout(ctx context.Context, ms int32) (context.Context, context.CancelFunc) {
	return timeoutOr(ctx, ms, h.cfg.Broker.RequestTimeout)
}

func timeoutOr(ctx context.Context, ms int32, otherwise time.Duration) (context.Context, context.CancelFunc) {
	const longest = 10 * time.Minute
	d := time.Duration(ms) * time.Millisecond
	if d <= 0 || d > longest {
		d = otherwise
	}
	if d <= 0 {
		d = 30 * time.Second
	}
	return context.WithTimeout(ctx, d)
}

// submit asks the controller; a result of another type than R is a bug that is
// answered as an unknown server error.
func submit[R any](ctx context.Context, h *Handler, req request.Request) (R, error) {
	var none R
	res, err := h.cfg.Cluster.Submit(ctx, req)
	if err != nil {
		return none, err
	}
	r, ok := res.(R)
	if !ok {
		return none, fmt.Errorf("controller answered %T to %T", res, req)
	}
	return r, nil
}

// outcomes asks the controller for a change of n things and returns their
// outcomes, all the same where the request as a whole failed.
func (h *Handler) outcomes(ctx context.Context, req request.Request, n int) []error {
	errs, _ := h.outcomesOrFailure(ctx, req, n)
	return errs
}

// outcomesOrFailure is outcomes that also returns the failure of the whole request.
func (h *Handler) outcomesOrFailure(ctx context.Context, req request.Request, n int) ([]error, error) {
	res, err := submit[request.Outcomes](ctx, h, req)
	if err == nil && len(res.Errs) != n {
		err = fmt.Errorf("controller answered %d outcomes for %d", len(res.Errs), n)
	}
	if err != nil {
		return slices.Repeat([]error{err}, n), err
	}
	return res.Errs, nil
}

// replica finds the hosted replica of a partition of the image.
func (h *Handler) replica(t *image.Topic, partition int32) (Partition, int16) {
	if partition < 0 || int(partition) >= len(t.Partitions) {
		return nil, codeUnknownTopicOrPartition
	}
	p, err := h.cfg.Replicas.Get(cluster.TopicPartition{Topic: t.ID, Partition: partition})
	if err == nil {
		return p, codeNone
	}
	if code := codeOf(err); code == codeKafkaStorageError {
		return nil, code
	}
	return nil, codeNotLeaderOrFollower
}

// topicFor finds a topic by id where the request has one, else by name.
func topicFor(img *image.Image, byID bool, name string, id [16]byte) (*image.Topic, int16) {
	if byID {
		if t, ok := img.TopicByID(cluster.TopicID(id)); ok {
			return t, codeNone
		}
		return nil, codeUnknownTopicID
	}
	if t, ok := img.Topic(name); ok {
		return t, codeNone
	}
	return nil, codeUnknownTopicOrPartition
}
