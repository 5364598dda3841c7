package status

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"syscall"
	"time"

	"strandline/admin/report"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/image"
)

// How long a status request waits for another node, and for a fenced one.
const (
	answerMax = 2 * time.Second
	// replicasPerSecond extends answerTimeout, because an answer may have a row for each replica.
	replicasPerSecond = 5000
	fencedAnswerMax   = 500 * time.Millisecond
)

// brokerCall is an RPC that returns one broker's part of a status response. A zero topic id means all topics.
type share[T any] struct {
	method string
	local  func(*Reporter, cluster.TopicID) T
}

var (
	tierShare  = share[report.Tier]{"status.tier", (*Reporter).localTier}
	topicShare = share[map[int32]report.PartitionState]{"status.topic", (*Reporter).localPartitions}
	sizesShare = share[map[string]int64]{"status.sizes", (*Reporter).localSizes}
)

type shareRequest struct {
	Topic cluster.TopicID `json:"topic"`
}

var (
	errNotServing = errors.New("it is starting or stopping")
	errUnserved   = errors.New("it is starting or runs an older release")
)

// RegisterPeerHandlers begins to serve the status RPCs of other nodes.
func (r *Reporter) Offer() {
	tierShare.offer(r)
	topicShare.offer(r)
	sizesShare.offer(r)
	replicaSizesShare.offer(r)
	trafficShare.offer(r)
	missingShare.offer(r)
	clientsShare.offer(r)
	localStartsShare.offer(r)
	peer.Handle(r.Mesh, report.ProbeMethod, peer.InterBroker|peer.Controller, func(_ context.Context, _ peer.Identity, p report.Probe) (report.Probed, error) {
		return r.probed(p), nil
	})
	peer.Handle(r.Mesh, logLevelMethod, peer.InterBroker|peer.Controller, r.ownLogLevel)
	peer.Handle(r.Mesh, watermarksMethod, peer.InterBroker, r.ledWatermarks)
	peer.Handle(r.Mesh, queuesMethod, peer.InterBroker, r.ledQueues)
}

func (s share[T]) offer(r *Reporter) {
	peer.Handle(r.Mesh, s.method, peer.InterBroker, func(_ context.Context, _ peer.Identity, req shareRequest) (T, error) {
		return s.of(r, req)
	})
}

func (s share[T]) of(r *Reporter, req shareRequest) (none T, _ error) {
	if !r.Serving() || r.Replicas == nil {
		return none, errNotServing
	}
	return s.local(r, req.Topic), nil
}

// gather calls all brokers concurrently. It returns the answers, and the brokers that gave none.
func (s share[T]) gather(ctx context.Context, r *Reporter, q Query) (map[cluster.BrokerID]T, []report.Unanswered) {
	var req shareRequest
	if q.topic != nil {
		req.Topic = q.topic.ID
	}
	brokers := q.img.Brokers()
	replies, errs := make([]T, len(brokers)), make([]error, len(brokers))
	peer.AskAll(slices.All(brokers), func(i int, b *image.Broker) {
		if b.ID == r.Self {
			replies[i], errs[i] = s.of(r, req)
		} else {
			replies[i], errs[i] = askNode[T](ctx, r, q.img, b.ID, s.method, req)
		}
	})
	answers := map[cluster.BrokerID]T{}
	var unanswered []report.Unanswered
	for i, b := range brokers {
		if errs[i] == nil {
			answers[b.ID] = replies[i]
		} else {
			unanswered = append(unanswered, report.Unanswered{Broker: b.ID, Error: errs[i].Error()})
		}
	}
	return answers, unanswered
}

// askNode calls another node on its inter-broker listener, or on its controller
// listener if it has no other. Its errors are short enough for a table.
func askNode[T any](ctx context.Context, r *Reporter, img *image.Image, id cluster.BrokerID, method string, req any) (reply T, err error) {
	to, err := r.Mesh.Broker(id)
	if err != nil {
		node, _ := img.Node(id)
		to.Address = node.Address
	}
	if to.Address == "" {
		return reply, peer.ErrNoAddress
	}
	limit := answerMax + time.Duration(img.Holding(id).Replicas/replicasPerSecond)*time.Second
	if b, ok := img.Broker(id); ok && b.Fenced {
		limit = fencedAnswerMax
	}
	ctx, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	switch reply, err = peer.Call[T](ctx, r.Mesh, to, method, req); {
	case errors.Is(err, syscall.ECONNREFUSED):
		err = fmt.Errorf("%s refuses connections", to.Address)
	case unserved(err):
		err = errUnserved
	case errors.Is(err, context.DeadlineExceeded):
		err = fmt.Errorf("%s gave no answer within %s", to.Address, limit)
	}
	return reply, err
}

func unserved(err error) bool {
	remote, ok := errors.AsType[*peer.RemoteError](err)
	return ok && remote.Unserved
}
