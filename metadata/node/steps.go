package node

import (
	"context"
	"errors"
	"time"

	"strandline/metadata/controller"
	"strandline/metadata/request"
)

const (
	// concurrentLogStartsMax bounds a node's running AdvanceLogStart requests. They can take long, and must leave some
	// of the connections to the controller for other requests.
	concurrentLogStartsMax = 32
	// stepWaitMax bounds the wait for the brokers before a step, because one of them may hang.
	stepWaitMax = 5 * time.Second
)

var (
	// errStepsInterrupted replaces the errors which would say that nothing of a request was carried out.
	errStepsInterrupted = request.Refuse(request.ErrOutcomeUnknown,
		"the controller changed while the request expired many objects; send it again to continue")
	errStepsContinue = request.Refuse(request.ErrOutcomeUnknown,
		"the request is still expiring objects; send it again to wait for its end")
)

// submitInSteps passes a request to the controller until that has finished it. Other requests run between the steps.
// The steps outlast ctx, so that a client's timeout leaves no change half done.
func (n *Node) submitInSteps(ctx context.Context, req request.Request) (request.Result, error) {
	result, err := n.loop.submit(ctx, req, n.failed)
	if !errors.Is(err, controller.ErrUnfinished) {
		return result, err
	}
	done := make(chan requestOutcome, 1)
	go func() {
		o := requestOutcome{err: controller.ErrUnfinished}
		for errors.Is(o.err, controller.ErrUnfinished) {
			o.result, o.err = n.takeStep(context.WithoutCancel(ctx), req)
		}
		done <- o
	}()
	select {
	case o := <-done:
		return o.result, o.err
	case <-ctx.Done():
		return nil, errStepsContinue
	}
}

// takeStep submits an unfinished request once more. Such requests take turns, so a long one holds up no other.
func (n *Node) takeStep(ctx context.Context, req request.Request) (request.Result, error) {
	n.stepTurn <- struct{}{}
	defer func() { <-n.stepTurn }()
	// A commit does not wait until others have applied it. A slower broker would fall behind and lose its lease.
	waiting, cancel := context.WithTimeout(n.live.ctx, stepWaitMax)
	n.AwaitImagePropagation(waiting)
	cancel()
	result, err := n.loop.submitPending(ctx, &pendingRequest{req: req, nextStep: true}, n.failed)
	if errors.Is(err, errNoActiveController) || errors.Is(err, errNodeStopped) {
		return nil, errStepsInterrupted
	}
	return result, err
}
