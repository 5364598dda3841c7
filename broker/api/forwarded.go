package api

import (
	"context"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
	"strandline/internal/cluster"
	"strandline/metadata/image"
)

// ForwardMethod names the call between brokers that carries a ForwardedRequest.
const ForwardMethod = "api.forwarded"

// quickForwardTimeout bounds a forwarded request that the leader answers from memory. The
// client's later requests wait behind it, including the one that would find a new leader.
const quickForwardTimeout = 5 * time.Second

// ForwardedRequest is the part of a client's request that a follower of a bucket topic passes to
// the leader. The follower has checked the client's rights, and writes the audit log.
type ForwardedRequest struct {
	Key     int16  `json:"key"`
	Version int16  `json:"version"`
	Body    []byte `json:"body"`
}

// AnswerForwarded returns the body of the response to a request that another broker has
// forwarded. It checks no rights, so only nodes may reach it. It never forwards again.
func (h *Handler) AnswerForwarded(ctx context.Context, f ForwardedRequest) ([]byte, error) {
	c := call{Conn: &Conn{forwarded: true}, Request: wire.Request{Key: f.Key, Version: f.Version, Body: f.Body}}
	switch kmsg.Key(f.Key) {
	case kmsg.ListOffsets:
		return serveForwarded(ctx, h, c, (*Handler).listOffsets)
	case kmsg.DeleteRecords:
		return serveForwarded(ctx, h, c, (*Handler).deleteRecords)
	case kmsg.OffsetForLeaderEpoch:
		return serveForwarded(ctx, h, c, (*Handler).offsetForLeaderEpoch)
	case kmsg.WriteTxnMarkers:
		return serveForwarded(ctx, h, c, (*Handler).writeTxnMarkers)
	case kmsg.DescribeProducers:
		return serveForwarded(ctx, h, c, (*Handler).describeProducers)
	default:
		return nil, fmt.Errorf("%w: key %d is not forwarded", wire.ErrUnsupported, f.Key)
	}
}

func serveForwarded[T any, Q requestPointer[T], R kmsg.Response](ctx context.Context, h *Handler, c call, fn func(*Handler, context.Context, call, Q) R) ([]byte, error) {
	if err := apisByKey[c.Key].CheckShape(&c.Request); err != nil {
		return nil, err
	}
	req := Q(new(T))
	req.Default()
	if err := h.decode(&c.Request, req, false); err != nil {
		return nil, err
	}
	resp := fn(h, ctx, c, req)
	resp.SetVersion(c.Version)
	return resp.AppendTo(nil), nil
}

// isInSyncBucketFollower reports whether this broker answers for the leader of a partition: it is an
// in-sync follower of a bucket topic. The client's zone does not matter, because the broker
// that answered its Metadata request may have seen another address.
func (h *Handler) isInSyncBucketFollower(t *image.Topic, partition int32) bool {
	if h.cfg.AskLeader == nil || partition < 0 || int(partition) >= len(t.Partitions) {
		return false
	}
	p, self := t.Partitions[partition], cluster.BrokerID(h.cfg.Broker.NodeID)
	return p.Leader != self && p.Leader != cluster.NoBroker && slices.Contains(p.ISR, self) && t.Bucket()
}

// shouldForward reports whether a request's item for a partition goes to the leader.
func (h *Handler) shouldForward(c call, t *image.Topic, partition int32) bool {
	return !c.forwarded && h.isInSyncBucketFollower(t, partition)
}

// requestsByLeader collects the items of one request that go to leaders. Q is the request, and P is
// a partition's result in the response. The zero value is empty.
type requestsByLeader[Q, P any] map[cluster.BrokerID]*leaderRequest[Q, P]

type leaderRequest[Q, P any] struct {
	req     Q
	results []*P
}

// add returns the request for a partition's leader, to which the caller appends one item.
// The leader's answer replaces result. Without an answer, result keeps the caller's code.
func (e *requestsByLeader[Q, P]) add(t *image.Topic, partition int32, result *P) *Q {
	if *e == nil {
		*e = requestsByLeader[Q, P]{}
	}
	leader := t.Partitions[partition].Leader
	if (*e)[leader] == nil {
		(*e)[leader] = &leaderRequest[Q, P]{}
	}
	to := (*e)[leader]
	to.results = append(to.results, result)
	return &to.req
}

// forwardToLeaders calls each leader once, all at the same time, and waits for them until ctx
// ends. resultsOf lists a response's results, which are in the order of the items (A2).
func forwardToLeaders[T, P any, Q requestPointer[T], R kmsg.Response](ctx context.Context, h *Handler, version int16, e requestsByLeader[T, P], resultsOf func(R) []P) {
	var calls sync.WaitGroup
	for leader, to := range e {
		calls.Go(func() {
			req := Q(&to.req)
			req.SetVersion(version)
			resp := req.ResponseKind().(R)
			body, err := h.cfg.AskLeader(ctx, leader, ForwardedRequest{Key: req.Key(), Version: version, Body: req.AppendTo(nil)})
			if err == nil {
				err = resp.ReadFrom(body)
			}
			results := resultsOf(resp)
			if err != nil || len(results) != len(to.results) {
				h.cfg.Logger.Debug("a leader did not answer a forwarded request", "api", kmsg.NameForKey(req.Key()), "leader", leader, "error", err)
				return
			}
			for i, result := range results {
				*to.results[i] = result
			}
		})
	}
	calls.Wait()
}

// forwardedTimeout is the timeout for a forwarded request, in milliseconds. It ends before
// ctx, so that one slow partition does not cost the results of the others.
func forwardedTimeout(ctx context.Context) int32 {
	deadline, _ := ctx.Deadline()
	return max(int32(time.Until(deadline).Milliseconds()*9/10), 1)
}
