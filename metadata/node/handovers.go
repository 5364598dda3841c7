package node

import (
	"context"
	"errors"

	"strandline/internal/peer"
	"strandline/metadata/controller"
	"strandline/metadata/handover"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

const methodPauseLeaders = "metadata.pause-leaders"

// concurrentWaitingRequestsMax bounds a node's running requests that may wait for handovers. Like those of
// concurrentLogStartsMax, they must leave connections to the controller for the changes of ISRs.
const concurrentWaitingRequestsMax = 16

var errWaitInterrupted = request.Refuse(request.ErrOutcomeUnknown,
	"the controller changed while the request waited for leaders to hand over; send it again")

// PauseFunc pauses the appends to partitions that are to get other leaders. It must not wait for a disk.
type PauseFunc func(context.Context, handover.Query) []handover.Answer

// answeredPauseQuery is the outcome of one query. It has no answers if the call failed.
type answeredPauseQuery struct {
	query      handover.Query
	answers    []handover.Answer
	generation uint64
}

// AnswerPauseQueries makes this node pause for any controller. Call it before the broker registers.
func (n *Node) AnswerPauseQueries(pause PauseFunc) {
	n.pauseLeaders.Store(&pause)
	peer.Handle(n.cfg.Mesh, methodPauseLeaders, peer.Controller,
		func(ctx context.Context, _ peer.Identity, q handover.Query) ([]handover.Answer, error) {
			return pause(ctx, q), nil
		})
}

// queryPause returns a leader's answers, or none if it fails or takes too long. It calls the leader where Raft does,
// because a controller without the broker role may have no way to the inter-broker listener.
func (n *Node) queryPause(ctx context.Context, q handover.Query) []handover.Answer {
	ctx, cancel := context.WithTimeout(ctx, handover.ValidFor)
	defer cancel()
	if pause := n.pauseLeaders.Load(); pause != nil && q.Broker == n.id {
		return (*pause)(ctx, q)
	}
	to, ok := n.endpoint(q.Broker)
	if !ok {
		return nil
	}
	answers, err := peer.Call[[]handover.Answer](ctx, n.cfg.Mesh, to, methodPauseLeaders, q)
	if err != nil {
		n.log.Debug("a leader did not answer a request to pause", "broker", q.Broker, "err", err)
		return nil
	}
	return answers
}

// startPauseQuery asks a leader on another goroutine, and passes the outcome to the loop.
func (l *controllerLoop) startPauseQuery(q handover.Query) {
	generation := l.generation
	l.wg.Go(func() {
		answers := askBrokers(l, func(ctx context.Context) []handover.Answer { return l.live.n.queryPause(ctx, q) })
		select {
		case l.paused <- answeredPauseQuery{q, answers, generation}:
		case <-l.stopped:
		}
	})
}

func (l *controllerLoop) onPaused(a answeredPauseQuery) {
	if a.generation == l.generation {
		l.proposeOutput(l.ctrl.OnPaused(a.query, a.answers, l.now()), nil)
	}
}

// mayWaitForHandovers reports whether the controller may hold a request until leaders have moved.
func mayWaitForHandovers(req request.Request) bool {
	switch req := req.(type) {
	case request.ElectLeaders:
		return req.Kind == request.ElectPreferred
	case request.Reassign:
		return req.Cancels()
	}
	return false
}

// answerFinished queues the replies of the requests that have waited, behind the commands in flight.
func (l *controllerLoop) answerFinished(finished []controller.Finished) {
	for _, f := range finished {
		c, ok := l.waiting[f.Ticket]
		if !ok { // the output's commands have failed, and abandonWaiting has answered
			continue
		}
		delete(l.waiting, f.Ticket)
		l.proposeCommands(controller.Output{Reply: func(*image.Image) (request.Result, error) { return f.Result, nil }}, c)
	}
}

// abandonWaiting answers the requests that wait for handovers, which the controller has just forgotten.
func (l *controllerLoop) abandonWaiting() {
	for _, c := range l.waiting {
		c.reply <- requestOutcome{err: errWaitInterrupted}
	}
	clear(l.waiting)
}

// finalError replaces an error which says that nothing of the request was carried out, if part of it may have been.
// Call it only after the reply has arrived.
func (c *pendingRequest) finalError(err error) error {
	if c.waited && errors.Is(err, errNoActiveController) {
		return errWaitInterrupted
	}
	return err
}
