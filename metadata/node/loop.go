package node

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/event"
	"strandline/metadata/command"
	"strandline/metadata/controller"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/quorum"
	"strandline/metadata/request"
	"strandline/metadata/state"
)

const (
	// maxInFlightProposals is the number of in-flight items at which the loop accepts only heartbeats. It is enough
	// to fill each sync of the leader and the followers. More would only delay a heartbeat, which waits for them all.
	maxInFlightProposals = 4 * quorum.BatchEntries
	// maxInFlightWithHeartbeats is the number of in-flight items at which heartbeats wait too.
	maxInFlightWithHeartbeats = 4 * maxInFlightProposals
	// proposalQueueCapacity holds maxInFlightWithHeartbeats items, plus those that one more request adds.
	proposalQueueCapacity = 4 * maxInFlightWithHeartbeats
)

// pendingRequest is a request to the controller, with the channel for its reply.
type pendingRequest struct {
	req   request.Request
	reply chan requestOutcome // capacity 1
	// nextStep says that the brokers have had time to apply the earlier steps; see takeStep.
	nextStep bool
	// waited says that the controller has held the request for handovers. The loop sets it before it replies.
	waited bool
}

type requestOutcome struct {
	result request.Result
	err    error
	// If barrier is set, the outcome holds only once that barrier has committed in term.
	barrier *raftBarrier
	term    uint64
}

// inFlightItem is a Raft proposal in flight, or a reply that waits for earlier proposals.
type inFlightItem struct {
	generation uint64
	proposal   *quorum.Proposal // nil: nothing to wait for
	barrier    *raftBarrier     // proves leadership for a request without commands; nil: no proof is needed
	first      bool             // this is the first command of its request
	reply      func(*image.Image) (request.Result, error)
	call       *pendingRequest
	err        error // why the proposal failed, or why the state refused it
}

// controllerLoop makes all calls to the controller from a single goroutine, and proposes its commands to Raft (D4).
type controllerLoop struct {
	ctrl  *controller.Controller
	q     *quorum.Quorum
	state *state.State
	now   func() time.Time
	log   *slog.Logger

	live             *livenessMonitor
	handingOver      atomic.Int32 // positive while the controller's role is passing to another voter
	barriers         *barrierBatcher
	heartbeats       chan *pendingRequest
	requests         chan *pendingRequest // all requests but heartbeats
	queue            chan *inFlightItem   // items for awaitProposals
	done             chan *inFlightItem   // items that awaitProposals has completed
	startBarrierDone chan startBarrierResult
	planned          chan *controller.Plan
	logsDescribed    chan answeredLogQuery
	paused           chan answeredPauseQuery
	stop             chan struct{}
	stopped          chan struct{}
	activated        chan struct{} // closed once this node has become the active controller
	activatedOnce    sync.Once
	wg               sync.WaitGroup
	// indexBeforeStart is the applied Raft index just before this process first became the controller. It is set before
	// the channel activated is closed.
	indexBeforeStart uint64
	indexOnce        sync.Once
	// missesHeartbeats is Controller.AnyHeartbeatOverdue as of the last tick.
	missesHeartbeats atomic.Bool

	// Only the goroutine of run uses the fields below.
	generation          uint64
	inFlight            int
	leadership          quorum.Leadership
	startBarrierPending bool
	activeSince         time.Time
	waiting             map[controller.Ticket]*pendingRequest
}

// startBarrierResult is the outcome of the Raft barrier with which a new leader waits for earlier commands to be
// applied.
type startBarrierResult struct {
	count uint64
	err   error
}

func startControllerLoop(
	ctrl *controller.Controller,
	q *quorum.Quorum,
	barriers *barrierBatcher,
	s *state.State,
	live *livenessMonitor,
	now func() time.Time,
	log *slog.Logger,
) *controllerLoop {
	l := &controllerLoop{
		ctrl:             ctrl,
		q:                q,
		barriers:         barriers,
		state:            s,
		live:             live,
		now:              now,
		log:              log,
		heartbeats:       make(chan *pendingRequest),
		requests:         make(chan *pendingRequest),
		queue:            make(chan *inFlightItem, proposalQueueCapacity),
		done:             make(chan *inFlightItem, proposalQueueCapacity),
		planned:          make(chan *controller.Plan),
		logsDescribed:    make(chan answeredLogQuery),
		paused:           make(chan answeredPauseQuery),
		waiting:          map[controller.Ticket]*pendingRequest{},
		startBarrierDone: make(chan startBarrierResult),
		stop:             make(chan struct{}),
		stopped:          make(chan struct{}),
		activated:        make(chan struct{}),
	}
	l.wg.Go(func() { l.barriers.run(l.stopped) })
	l.wg.Go(l.awaitProposals)
	go l.run()
	return l
}

// awaitProposals waits for the proposals in their order.
func (l *controllerLoop) awaitProposals() {
	for it := range l.queue {
		if it.proposal != nil {
			answer, _, err := it.proposal.Wait()
			it.err = err
			if refused, ok := answer.(error); ok && err == nil {
				it.err = refused
			}
		}
		l.done <- it
	}
}

func (l *controllerLoop) run() {
	defer close(l.stopped)
	ticker := time.NewTicker(controller.TickInterval)
	defer ticker.Stop()
	died := l.live.deaths.next()
	for {
		leadership, changed := l.q.Leadership()
		if leadership.Count != l.leadership.Count {
			l.onLeadershipChange(leadership)
		}
		heartbeats, requests := l.heartbeats, l.requests
		// Only this goroutine empties done. If it took requests until queue and done were full, it would block in push for
		// good.
		if l.inFlight >= maxInFlightProposals {
			requests = nil
		}
		if l.inFlight >= maxInFlightWithHeartbeats {
			heartbeats = nil
		}
		// While Raft's queue is full, a command blocks this goroutine for a sync. Answers and heartbeats go first, or
		// a queue of changes would outlast the brokers' leases.
		select {
		case it := <-l.done:
			l.finishItem(it)
			continue
		case c := <-heartbeats:
			l.handle(c)
			continue
		default:
		}
		ticks := ticker.C
		if !l.leadership.Leader && !l.ctrl.Active() && !l.missesHeartbeats.Load() { // tick has nothing to do
			ticks = nil
		}
		select {
		case c := <-heartbeats:
			l.handle(c)
		case c := <-requests:
			l.handle(c)
		case it := <-l.done:
			l.finishItem(it)
		case b := <-l.startBarrierDone:
			l.activateController(b)
		case p := <-l.planned:
			l.ctrl.SetPlan(p)
		case a := <-l.logsDescribed:
			l.proposeOutput(l.ctrl.OnLogs(a.query, a.answers, l.now()), nil)
		case a := <-l.paused:
			l.onPaused(a)
		case <-ticks:
			l.tick()
		case <-died:
			// Take the next channel before fencing, or a death during the fencing would wait for a tick.
			died = l.live.deaths.next()
			l.fenceDeadBrokers()
		case <-changed:
		case <-l.stop:
			l.drain()
			return
		}
	}
}

// handle passes a request to the controller. A nil request only confirms this node's leadership.
func (l *controllerLoop) handle(c *pendingRequest) {
	switch {
	case !l.ctrl.Active() || l.handingOver.Load() > 0:
		c.reply <- requestOutcome{err: errNoActiveController}
	case c.req == nil:
		l.proposeOutput(controller.Output{Reply: func(*image.Image) (request.Result, error) { return nil, nil }}, c)
	default:
		if c.nextStep {
			l.ctrl.AllowStep()
		}
		l.proposeOutput(l.ctrl.Handle(c.req, l.now()), c)
		if _, ok := c.req.(request.Heartbeat); ok {
			l.fenceDeadBrokers() // fencing may have been waiting for this broker's first heartbeat
		}
	}
}

// drain waits for the proposals in flight, so that Raft may be stopped.
func (l *controllerLoop) drain() {
	for l.inFlight > 0 || l.startBarrierPending {
		select {
		case it := <-l.done:
			l.finishItem(it)
		case <-l.startBarrierDone:
			l.startBarrierPending = false
		}
	}
	l.abandonWaiting()
	close(l.queue)
}

// onLeadershipChange stops the controller, and begins to start it again if this node leads Raft.
func (l *controllerLoop) onLeadershipChange(t quorum.Leadership) {
	l.leadership = t
	// Stop even if this node leads again. Another node may have led in between, and the controller would go on from an
	// image that lacks that node's commands.
	l.ctrl.Stop()
	l.generation++
	l.abandonWaiting()
	if t.Leader {
		l.requestStartBarrier()
	} else {
		l.log.Info("this node is not the active controller")
	}
}

// requestStartBarrier waits, on another goroutine, until the commands of earlier controllers are applied.
func (l *controllerLoop) requestStartBarrier() {
	if l.startBarrierPending {
		return // the tick tries again
	}
	l.startBarrierPending = true
	count := l.leadership.Count
	l.wg.Go(func() { l.startBarrierDone <- startBarrierResult{count: count, err: l.q.Barrier()} })
}

func (l *controllerLoop) activateController(b startBarrierResult) {
	l.startBarrierPending = false
	// A barrier from an earlier leadership proves nothing about the commands that another controller has committed since.
	if b.err != nil || b.count != l.leadership.Count || !l.leadership.Leader {
		return // the next leadership change or tick tries again
	}
	l.log.Info("this node is the active controller", "epoch", l.leadership.Term, event.Key, event.Controller)
	// Read the image before Start's commands are proposed. They raise the index, which would hide that the metadata was
	// restored from a backup. They also replace the previous controller with this node.
	l.indexOnce.Do(func() { l.indexBeforeStart = l.state.Image().Index() })
	previous := l.state.Image().Controller()
	l.activeSince = time.Now()
	l.proposeOutput(l.ctrl.Start(l.state.Image(), cluster.ControllerEpoch(l.leadership.Term), l.now()), nil)
	if heard := l.q.LastLeaderContact(); !heard.IsZero() {
		l.ctrl.BackdateSession(previous, l.activeSince.Sub(heard))
	}
}

func (l *controllerLoop) tick() {
	l.missesHeartbeats.Store(l.ctrl.AnyHeartbeatOverdue(l.now()))
	if l.ctrl.Active() {
		l.fenceDeadBrokers()
		l.proposeOutput(l.ctrl.Tick(l.now()), nil)
	} else if l.leadership.Leader {
		l.requestStartBarrier()
	}
}

// proposeOutput proposes an output's commands to Raft, and queues its reply behind them.
func (l *controllerLoop) proposeOutput(out controller.Output, c *pendingRequest) {
	if out.Plan != nil {
		l.wg.Go(func() {
			select {
			case l.planned <- out.Plan(l.brokers()):
			case <-l.stopped:
			}
		})
	}
	for _, q := range out.LogQueries {
		l.startLogQuery(q)
	}
	for _, q := range out.PauseQueries {
		l.startPauseQuery(q)
	}
	if out.Ticket != 0 {
		c.waited = true
		l.waiting[out.Ticket] = c
		c = nil
	}
	l.proposeCommands(out, c)
	l.answerFinished(out.Finished)
}

// proposeCommands is the part of proposeOutput that concerns Raft.
func (l *controllerLoop) proposeCommands(out controller.Output, c *pendingRequest) {
	last := &inFlightItem{generation: l.generation, reply: out.Reply, call: c, first: len(out.Commands) <= 1}
	for n, cmd := range out.Commands {
		data, err := command.Encode(cmd)
		if err != nil {
			// The controller bounds the size of commands, so this is unexpected. Later commands depend
			// on this one, and are dropped with it.
			l.log.Error("a metadata command cannot be encoded", "err", err)
			last.err = err
			l.discardInFlight()
			l.answer(last)
			return
		}
		p := l.q.Propose(data)
		it := last
		if n < len(out.Commands)-1 {
			it = &inFlightItem{generation: l.generation, first: n == 0}
		}
		it.proposal = &p
		l.push(it)
	}
	if len(out.Commands) > 0 || c == nil {
		return
	}
	// No commit of this request shows that this node still leads, and a deposed controller would answer from stale
	// metadata. So the reply waits for a barrier and for the commands in flight (D3). The barrier starts now, so that the
	// waits overlap.
	if !l.q.HasSingleMember() {
		last.barrier = l.barriers.request(l.barrierDelay(c.req))
	}
	if l.inFlight == 0 {
		l.answer(last)
	} else {
		l.push(last)
	}
}

// barrierDelay returns how long req may wait for other requests to share its barrier.
func (l *controllerLoop) barrierDelay(req request.Request) time.Duration {
	if _, ok := req.(request.Heartbeat); ok && len(l.state.Image().Brokers()) > promptHeartbeatBrokersMax {
		return heartbeatBarrierDelay
	}
	return 0
}

func (l *controllerLoop) brokers() controller.Brokers {
	return controller.Brokers{
		Sizes:   func() request.Sizes { return askBrokers(l, l.live.n.cfg.MoveSizes) },
		Figures: func() moves.Figures { return askBrokers(l, l.live.n.cfg.LoadFigures) },
	}
}

// askBrokers calls ask, if there is one. It runs on its own goroutine, and gives up when the loop stops.
func askBrokers[T any](l *controllerLoop, ask func(context.Context) T) (none T) {
	if ask == nil {
		return none
	}
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	go func() {
		select {
		case <-l.stopped:
			cancel()
		case <-ctx.Done():
		}
	}()
	return ask(ctx)
}

func (l *controllerLoop) push(it *inFlightItem) {
	l.inFlight++
	l.queue <- it
}

// finishItem handles an item whose proposal has committed or failed, and answers its request.
func (l *controllerLoop) finishItem(it *inFlightItem) {
	l.inFlight--
	current := it.generation == l.generation
	switch {
	case !current && it.proposal == nil:
		// This request proposed nothing, but its answer was computed from commands that have since been dropped.
		it.err = errEarlierChangeFailed
	case current && it.err != nil:
		// The controller computed every later command as if this one had succeeded, so they are dropped with it (D4).
		l.logFailedChange(it.err)
		l.discardInFlight()
	case current && it.proposal != nil:
		img := l.state.Image()
		l.proposeOutput(l.ctrl.OnCommitted(img, l.now()), nil)
		if !l.q.HasSingleMember() {
			l.barriers.request(0) // followers learn of the commit at once
		}
		if uint64(img.ControllerEpoch()) == l.leadership.Term {
			l.activatedOnce.Do(func() { close(l.activated) })
		}
	}
	l.answer(it)
}

// logFailedChange warns of a failed proposal, unless this node's own stop has interrupted it.
func (l *controllerLoop) logFailedChange(err error) {
	lostLead := errors.Is(err, quorum.ErrNotLeader) || errors.Is(err, quorum.ErrOutcomeUnknown)
	if lostLead && l.live.n.retiring.Load() {
		l.log.Info("a metadata change is left to the next controller, because this node stops", "err", err)
		return
	}
	l.log.Warn("a metadata change failed", "err", err)
}

// errEarlierChangeFailed is the error for a request whose result depended on earlier commands that failed.
var errEarlierChangeFailed = errors.New("an earlier change failed")

// discardInFlight drops all in-flight commands, and resets the controller to the committed image.
func (l *controllerLoop) discardInFlight() {
	l.generation++
	l.abandonWaiting()
	l.ctrl.Reset(l.state.Image(), l.now())
}

// answer replies to the request of an item.
func (l *controllerLoop) answer(it *inFlightItem) {
	if it.call == nil {
		return
	}
	var o requestOutcome
	switch {
	case it.err == nil:
		o.result, o.err = it.reply(l.state.Image())
		o.barrier = it.barrier
		o.term = l.leadership.Term
	case errors.Is(it.err, errEarlierChangeFailed), errors.Is(it.err, quorum.ErrNotLeader) && it.first:
		// Submit sends the request again after this error, so nothing of it may have been committed. A refusal of a later
		// command does not show that: the commands before it may be in the log.
		o.err = errNoActiveController
	default:
		o.err = fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, it.err)
	}
	it.call.reply <- o
}

// submit passes a request to the loop and waits for the reply. It gives up when nodeFailed is closed.
func (l *controllerLoop) submit(
	ctx context.Context, req request.Request, nodeFailed <-chan struct{},
) (request.Result, error) {
	return l.submitPending(ctx, &pendingRequest{req: req}, nodeFailed)
}

func (l *controllerLoop) submitPending(
	ctx context.Context, c *pendingRequest, nodeFailed <-chan struct{},
) (request.Result, error) {
	c.reply = make(chan requestOutcome, 1)
	inbox := l.requests
	if _, ok := c.req.(request.Heartbeat); ok {
		inbox = l.heartbeats
	}
	select {
	case inbox <- c:
	case <-ctx.Done():
		return nil, errNoActiveController
	case <-l.stopped:
		return nil, errNodeStopped
	case <-nodeFailed:
		return nil, errNodeStopped
	}
	select {
	case o := <-c.reply:
		if o.barrier != nil && !l.confirmLeadership(ctx, o.barrier, o.term, nodeFailed) {
			return nil, c.finalError(errNoActiveController)
		}
		return o.result, c.finalError(o.err)
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, ctx.Err())
	case <-nodeFailed:
		return nil, fmt.Errorf("%w: the node has failed", request.ErrOutcomeUnknown)
	}
}

// confirmLeadership waits for b, and reports whether it has committed in term.
func (l *controllerLoop) confirmLeadership(
	ctx context.Context, b *raftBarrier, term uint64, nodeFailed <-chan struct{},
) bool {
	select {
	case <-b.done:
		return b.term == term
	case <-ctx.Done():
	case <-l.stopped:
	case <-nodeFailed:
	}
	return false
}

// close stops taking requests, waits for those in flight and ends.
func (l *controllerLoop) close() {
	close(l.stop)
	<-l.stopped
	l.wg.Wait()
}
