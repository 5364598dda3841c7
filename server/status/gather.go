package status

import (
	"context"
	"errors"
	"fmt"
	"runtime/debug"
	"slices"
	"syscall"
	"time"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
	"strandline/server/events"
)

// Timeouts for status RPCs to other nodes. A fenced broker gets a shorter timeout.
const (
	answerTimeout = 2 * time.Second
	// replicasPerExtraTimeoutSecond is the number of replicas on a node that adds one second to answerTimeout.
	replicasPerExtraTimeoutSecond = 5000
	fencedAnswerTimeout           = 500 * time.Millisecond
)

// brokerCall is an RPC that returns one broker's part of a status response. A zero topic id means all topics.
type brokerCall[T any] struct {
	method string
	local  func(*Reporter, cluster.TopicID) T
}

var (
	tierCall  = brokerCall[report.Tier]{"status.tier", (*Reporter).localTierStatus}
	topicCall = brokerCall[map[int32]report.PartitionState]{"status.topic", (*Reporter).localPartitions}
	sizesCall = brokerCall[map[string]int64]{"status.sizes", (*Reporter).localBytesByTopic}
)

type brokerCallRequest struct {
	Topic cluster.TopicID `json:"topic"`
}

var (
	errNotServing      = errors.New("it is starting or stopping")
	errMethodNotServed = errors.New("it is starting or runs an older release")
	errNoBrokerRole    = errors.New("it has given up the broker role")
	errPanicked        = errors.New("a bug kept it from answering; its log has the details")
)

// RegisterPeerHandlers begins to serve the status RPCs of other nodes.
func (r *Reporter) RegisterPeerHandlers() {
	tierCall.register(r)
	topicCall.register(r)
	sizesCall.register(r)
	holdsCall.register(r)
	resumeCall.register(r)
	ledOffsetsCall.register(r)
	replicaSizesCall.register(r)
	loadCall.register(r)
	trafficCall.register(r)
	missingRightsCall.register(r)
	clientsCall.register(r)
	connectedClientsCall.register(r)
	localLogStartOffsetsCall.register(r)
	wholeLogsCall.register(r)
	handle(r, report.ProbeMethod, peer.InterBroker|peer.Controller, r.serveProbe)
	handle(r, logLevelMethod, peer.InterBroker|peer.Controller, r.serveLogLevel)
	handle(r, configsMethod, peer.Controller, r.serveConfigs)
	handle(r, eventsMethod, peer.InterBroker|peer.Controller, r.serveEvents)
	handle(r, watermarksMethod, peer.InterBroker, r.serveWatermarks)
	handle(r, historyMethod, peer.InterBroker, r.serveHistory)
	handle(r, expiryMethod, peer.InterBroker, r.serveExpiry)
	handle(r, lagAgesMethod, peer.InterBroker, r.serveLagAges)
	handle(r, sharePartitionStatesMethod, peer.InterBroker, r.serveSharePartitionStates)
}

// handler answers a status RPC.
type handler[Req, Reply any] = func(context.Context, peer.Identity, Req) (Reply, error)

func handle[Req, Reply any](r *Reporter, method string, scope peer.ListenerRoles, serve handler[Req, Reply]) {
	peer.Handle(r.Mesh, method, scope, recovering(r, method, serve))
}

// recovering turns a handler's panic into an error, so that a question about a node does not end it.
func recovering[Req, Reply any](r *Reporter, method string, serve handler[Req, Reply]) handler[Req, Reply] {
	return func(ctx context.Context, from peer.Identity, req Req) (_ Reply, err error) {
		defer func() {
			if cause := recover(); cause != nil {
				err = errPanicked
				if r.panics.Allow(method, time.Minute) {
					r.Logger.Error("a status handler panicked", "method", method, "panic", cause, "stack", string(debug.Stack()))
				}
			}
		}()
		return serve(ctx, from, req)
	}
}

// allNodeIDs returns the brokers and the controllers, in order.
func (r *Reporter) allNodeIDs(img *image.Image) []cluster.BrokerID {
	ids := []cluster.BrokerID{r.Self}
	for _, b := range img.Brokers() {
		ids = append(ids, b.ID)
	}
	for _, n := range img.Nodes() {
		ids = append(ids, n.ID)
	}
	slices.Sort(ids)
	return slices.Compact(ids)
}

// askAnyNode is askNode for a node that may be this one, for which it calls serve.
func askAnyNode[Req, Reply any](
	ctx context.Context, r *Reporter, img *image.Image, id cluster.BrokerID,
	method string, serve handler[Req, Reply], req Req,
) (Reply, error) {
	if id == r.Self {
		return recovering(r, method, serve)(ctx, peer.Identity{}, req)
	}
	return askNode[Reply](ctx, r, img, id, method, req)
}

func (r *Reporter) serveProbe(ctx context.Context, _ peer.Identity, p report.ProbeRequest) (report.ProbeResult, error) {
	return r.answerProbe(ctx, p), nil
}

func (c brokerCall[T]) register(r *Reporter) { handle(r, c.method, peer.InterBroker, c.handlerOf(r)) }

func (c brokerCall[T]) handlerOf(r *Reporter) handler[brokerCallRequest, T] {
	return func(_ context.Context, _ peer.Identity, req brokerCallRequest) (none T, _ error) {
		if !r.Serving() || r.Replicas == nil {
			return none, errNotServing
		}
		return c.local(r, req.Topic), nil
	}
}

// gather calls all brokers concurrently. It returns the answers, and the brokers that gave none.
func (c brokerCall[T]) gather(
	ctx context.Context, r *Reporter, q Query,
) (map[cluster.BrokerID]T, []report.UnansweredBroker) {
	var req brokerCallRequest
	if q.topic != nil {
		req.Topic = q.topic.ID
	}
	brokers := q.img.Brokers()
	replies, errs := make([]T, len(brokers)), make([]error, len(brokers))
	peer.AskAll(slices.All(brokers), func(i int, b *image.Broker) {
		if q.img.IsFormerBroker(b.ID) {
			errs[i] = errNoBrokerRole
			return
		}
		replies[i], errs[i] = askAnyNode(ctx, r, q.img, b.ID, c.method, c.handlerOf(r), req)
	})
	answers := map[cluster.BrokerID]T{}
	var unanswered []report.UnansweredBroker
	for i, b := range brokers {
		if errs[i] == nil {
			answers[b.ID] = replies[i]
		} else {
			unanswered = append(unanswered, report.UnansweredBroker{Broker: b.ID, Error: errs[i].Error()})
		}
	}
	return answers, unanswered
}

// askNode calls another node on its inter-broker listener, or on its controller
// listener if it has no other. Its errors are short enough for a table.
func askNode[T any](
	ctx context.Context, r *Reporter, img *image.Image, id cluster.BrokerID, method string, req any,
) (reply T, err error) {
	to, err := r.Mesh.Broker(id)
	former := img.IsFormerBroker(id)
	if err != nil || former {
		node, _ := img.Node(id)
		to = peer.Endpoint{Node: id, Address: node.Address}
	}
	if to.Address == "" {
		return reply, peer.ErrNoAddress
	}
	limit := answerTimeout + time.Duration(img.ReplicaCounts(id).Replicas/replicasPerExtraTimeoutSecond)*time.Second
	if method == trafficCall.method {
		limit += trafficWindowMin // the broker may measure first
	}
	if b, ok := img.Broker(id); ok && b.Fenced && !former {
		limit = fencedAnswerTimeout
	}
	if method == eventsMethod {
		limit += events.ReadTimeout
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	switch reply, err = peer.Call[T](ctx, r.Mesh, to, method, req); {
	case errors.Is(err, syscall.ECONNREFUSED):
		err = fmt.Errorf("%s refuses connections", to.Address)
	case peer.IsUnserved(err):
		err = errMethodNotServed
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("%s gave no answer within %s", to.Address, limit)
	}
	return reply, err
}
