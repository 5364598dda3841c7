package node

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"strandline/internal/backoff"
	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/request"
)

// The controller's RPC methods. Each has its own connections, so other requests never delay a heartbeat.
const (
	methodSubmit    = "controller.submit"
	methodHeartbeat = "controller.heartbeat"
	methodCatchUp   = "controller.catch-up"
)

const (
	// Backoff between attempts to forward a request. A new controller ends a pause early.
	forwardInitialBackoff = 2 * time.Millisecond
	forwardMaxBackoff     = 250 * time.Millisecond
	// oldControllerGrace is how long a replaced controller may still take to answer.
	oldControllerGrace = 50 * time.Millisecond
)

var (
	// errNoActiveController means that the request was not carried out and may be sent again.
	errNoActiveController = request.Refuse(request.ErrNotController,
		"no active controller is reachable: check that a majority of the voters is running")
	errNodeStopped = request.Refuse(request.ErrNotController, "the node has stopped")
)

// forwardedRequest is a request on its way to the controller. An empty Request asks only for the
// controller's applied index.
type forwardedRequest struct {
	Request json.RawMessage `json:"request,omitempty"`
}

type forwardedReply struct {
	NotActive bool            `json:"notActive,omitempty"`
	Reply     json.RawMessage `json:"reply,omitempty"`
	Index     uint64          `json:"index,omitempty"` // Raft index of an image that includes the request's effect
	// StopNoted answers a heartbeat with a request.StopReport.
	StopNoted bool `json:"stopNoted,omitempty"`
}

// Submit implements watch.Watch by sending req to the active controller, waiting until ctx ends if there is none. On
// success, the local image already includes the change (D3).
func (n *Node) Submit(ctx context.Context, req request.Request) (request.Result, error) {
	if slots := n.slotsFor(req); slots != nil {
		select {
		case slots <- struct{}{}:
			defer func() { <-slots }()
		case <-ctx.Done():
			return nil, fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, ctx.Err())
		}
	}
	var unknown error // the ErrOutcomeUnknown of an earlier attempt, if any
	for failures := 0; ; failures++ {
		leader, changed := n.Controller()
		result, err := n.submitOnce(ctx, leader, req)
		switch {
		case errors.Is(err, request.ErrOutcomeUnknown) && isIdempotent(req):
			// Keep this error for every later way of giving up. ErrNotController would tell the caller that nothing was
			// carried out, but this attempt may have been.
			unknown = err
		case errors.Is(err, errNodeStopped):
			return nil, cmp.Or(unknown, err)
		case !errors.Is(err, errNoActiveController):
			return result, err
		}
		select {
		case <-changed:
			failures = 0
		case <-time.After(backoff.Pause(failures, forwardInitialBackoff, forwardMaxBackoff)):
		case <-ctx.Done():
		case <-n.forwardingStopped:
			return nil, cmp.Or(unknown, errNodeStopped)
		case <-n.failed:
			return nil, cmp.Or(unknown, errNodeStopped)
		}
		if ctx.Err() != nil {
			return nil, fmt.Errorf("%w (%w)", cmp.Or(unknown, err), ctx.Err())
		}
	}
}

// slotsFor returns the semaphore of a request that can take long, and nil for any other.
func (n *Node) slotsFor(req request.Request) chan struct{} {
	if _, ok := req.(request.AdvanceLogStart); ok {
		return n.logStartSlots
	}
	if mayWaitForHandovers(req) {
		return n.handoverSlots
	}
	return nil
}

// CatchUp returns once the local image and catalog hold everything that was
// committed before the call.
func (n *Node) CatchUp(ctx context.Context) error {
	_, err := n.Submit(ctx, nil)
	return err
}

// Controller returns the leader of the quorum, NoBroker if none is known, and a
// channel that is closed when it changes.
func (n *Node) Controller() (cluster.BrokerID, <-chan struct{}) {
	changed := n.quorum.LeaderChanged()
	return nodeIDFromServerID(n.quorum.Leader()), changed
}

// isIdempotent reports whether carrying req out twice has the same effect as once.
func isIdempotent(req request.Request) bool {
	switch req := req.(type) {
	case request.ChangeAccess:
		return req.Seed
	case nil, request.RegisterBroker, request.Heartbeat, request.AllocateProducerIDs, request.AssignDirs,
		request.AdvanceLogStart, request.NoteTrim,
		request.Rebalance, request.RebalanceByLoad, request.Drain, request.DescribeMoves:
		return true
	}
	return false
}

// submitOnce sends req to the given leader, which may be this node. It does not retry.
func (n *Node) submitOnce(ctx context.Context, leader cluster.BrokerID, req request.Request) (request.Result, error) {
	if leader == n.id {
		if _, ok := req.(request.Heartbeat); ok && !n.quorum.HasSingleMember() { // this node's disk may hang
			var cancel context.CancelFunc
			ctx, cancel = n.untilLeaderReplaced(ctx, leader)
			defer cancel()
		}
		return n.handleAsController(ctx, req)
	}
	if leader == cluster.NoBroker || n.cfg.Mesh == nil {
		return nil, errNoActiveController
	}
	answer, err := n.forward(ctx, leader, req)
	if err != nil {
		return nil, err
	}
	reply, err := request.DecodeReply(answer.Reply)
	if err == nil {
		// The controller's image has the change, but this node's may lag. Without the wait, a caller could create a topic
		// and then not find it (D3).
		err = n.awaitApplied(ctx, answer.Index)
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, err)
	}
	return reply.Result, reply.Err
}

func (n *Node) forward(
	ctx context.Context, leader cluster.BrokerID, req request.Request,
) (answer forwardedReply, err error) {
	select {
	case <-n.forwardingStopped:
		return answer, errNodeStopped
	default:
	}
	to, ok := n.endpoint(leader)
	if !ok {
		return answer, errNoActiveController
	}
	method, body := methodCatchUp, forwardedRequest{}
	if req != nil {
		method = methodSubmit
		if body.Request, err = request.Encode(req); err != nil {
			return answer, err
		}
	}
	if _, ok := req.(request.Heartbeat); ok {
		method = methodHeartbeat
	}
	ctx, cancel := n.untilLeaderReplaced(ctx, leader)
	defer cancel()
	answer, err = peer.Call[forwardedReply](ctx, n.cfg.Mesh, to, method, body)
	_, unsent := errors.AsType[*peer.DialError](err)
	remote, refused := errors.AsType[*peer.RemoteError](err)
	switch {
	case unsent, refused && remote.Unserved:
		return answer, fmt.Errorf("%w: %w", errNoActiveController, err)
	case err != nil:
		return answer, request.Refuse(request.ErrOutcomeUnknown, "%v: controller %d did not answer: %v",
			request.ErrOutcomeUnknown, leader, err)
	case answer.NotActive:
		return answer, errNoActiveController
	}
	return answer, nil
}

// untilLeaderReplaced returns a context that ends soon after another controller replaces leader.
func (n *Node) untilLeaderReplaced(ctx context.Context, leader cluster.BrokerID) (context.Context, context.CancelFunc) {
	ctx, cancel := context.WithCancel(ctx)
	go func() {
		defer cancel()
		n.awaitNewController(ctx, leader)
	}()
	return ctx, cancel
}

// awaitNewController returns soon after another controller replaces leader, or when ctx or this node ends.
func (n *Node) awaitNewController(ctx context.Context, leader cluster.BrokerID) {
	var grace <-chan time.Time
	for {
		now, changed := n.Controller()
		if now != leader && now != cluster.NoBroker && grace == nil {
			grace = time.After(oldControllerGrace)
		}
		select {
		case <-changed:
			continue
		case <-grace:
		case <-ctx.Done():
		case <-n.forwardingStopped:
		case <-n.failed:
		}
		return
	}
}

// handleAsController carries out a local or forwarded request on the controller's node.
func (n *Node) handleAsController(ctx context.Context, req request.Request) (request.Result, error) {
	if handled, err := n.handleMembershipRequest(ctx, req); handled {
		return nil, err
	}
	if _, ok := req.(request.DescribeMoves); ok {
		return n.describeMoves(ctx)
	}
	if err := n.checkClockAllows(req); err != nil {
		return nil, err
	}
	return n.submitInSteps(ctx, req)
}

// startForwardingHandlersAndMonitors registers the handlers of forwarded requests, and starts to monitor the other
// nodes.
func (n *Node) startForwardingHandlersAndMonitors() {
	if n.cfg.Mesh == nil {
		return
	}
	for _, method := range []string{methodSubmit, methodHeartbeat, methodCatchUp} {
		peer.Handle(n.cfg.Mesh, method, peer.Controller, n.answerForwarded)
	}
	peer.Handle(n.cfg.Mesh, methodQuorumView, peer.Controller, n.serveQuorumView)
	n.live.wg.Go(n.live.run)
	if n.acceptsPeerConnections() {
		n.live.wg.Go(func() { n.keepQuorumViewConnsOpen(n.live.ctx) })
		n.live.wg.Go(func() { n.resignControllerWhenUnhealthy(n.live.ctx) })
		n.live.wg.Go(func() { n.runDrainedVoterReplacement(n.live.ctx) })
	}
}

func (n *Node) answerForwarded(ctx context.Context, from peer.Identity, f forwardedRequest) (forwardedReply, error) {
	if n.refusesGivenUp(from) { // its heartbeat would unfence a broker whose logs have diverged
		return forwardedReply{NotActive: true}, nil
	}
	var (
		req   request.Request
		reply request.Reply
		err   error
	)
	if f.Request != nil {
		req, err = request.Decode(f.Request)
	}
	if beat, ok := req.(request.Heartbeat); ok && beat.Stop.Reason != "" {
		n.noteStop(from.Node, beat.Stop)
		return forwardedReply{StopNoted: true}, nil
	}
	if err != nil {
		reply.Err = request.Refuse(request.ErrInvalidRequest, "controller %d: %v", n.id, err)
	} else {
		n.live.recordRequest(req)
		reply.Result, reply.Err = n.handleAsController(ctx, req)
	}
	if errors.Is(reply.Err, errNoActiveController) || errors.Is(reply.Err, errNodeStopped) {
		return forwardedReply{NotActive: true}, nil
	}
	data, err := request.EncodeReply(reply)
	return forwardedReply{Reply: data, Index: n.Image().Index()}, err
}
