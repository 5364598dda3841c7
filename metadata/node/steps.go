package node

import (
	"context"
	"errors"
	"time"

	"strandline/internal/chans"
	"strandline/metadata/controller"
	"strandline/metadata/request"
)

const (
	// concurrentLogStartsMax bounds a node's running AdvanceLogStart requests. They can take long, and must leave some
	// of the connections to the controller for other requests.
	concurrentLogStartsMax = 32
	// stepPauseMax bounds the pause after a step.
	stepPauseMax = 100 * time.Millisecond
)

// errStepsInterrupted replaces the errors which would say that nothing of a request was carried out.
var errStepsInterrupted = request.Refuse(request.ErrOutcomeUnknown,
	"the request expires many objects and was interrupted after some of them; send it again to continue")

// submitInSteps passes a request to the controller until that has finished it. Other requests run between the steps.
func (n *Node) submitInSteps(ctx context.Context, req request.Request) (request.Result, error) {
	result, err := n.loop.submit(ctx, req, n.failed)
	for errors.Is(err, controller.ErrUnfinished) {
		result, err = n.takeStep(ctx, req)
	}
	return result, err
}

// takeStep submits an unfinished request once more. Such requests take turns, so a long one holds up no other.
func (n *Node) takeStep(ctx context.Context, req request.Request) (request.Result, error) {
	select {
	case n.stepTurn <- struct{}{}:
		defer func() { <-n.stepTurn }()
	case <-ctx.Done():
		return nil, errStepsInterrupted
	}
	began := time.Now()
	result, err := n.loop.submit(ctx, req, n.failed)
	if errors.Is(err, errNoActiveController) || errors.Is(err, errNodeStopped) {
		return nil, errStepsInterrupted
	}
	// A step waits only until this node has applied it. The pause lets slower nodes keep up, as their leases require.
	chans.Sleep(ctx, min(time.Since(began)/2, stepPauseMax))
	return result, err
}
