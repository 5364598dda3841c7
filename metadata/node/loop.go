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
	"strandline/metadata/command"
	"strandline/metadata/controller"
	"strandline/metadata/image"
	"strandline/metadata/quorum"
	"strandline/metadata/request"
	"strandline/metadata/state"
)

const (
	// inFlightMax is the number of in-flight items at which the loop stops accepting requests.
	inFlightMax = 1024
	// queueItems holds inFlightMax items, plus those that one more request adds.
	queueItems = 4 * inFlightMax
)

// call is a request to the controller, with the channel for its reply.
type call struct {
	req   request.Request
	reply chan outcome // capacity 1
}

type outcome struct {
	result request.Result
	err    error
	// unconfirmed is the Raft term in which leadership must still be confirmed, or 0 if that is not needed.
	unconfirmed uint64
}

// item is a Raft proposal in flight, or a reply that waits for earlier proposals.
type item struct {
	generation uint64
	proposal   *quorum.Proposal // nil: nothing to wait for
	first      bool             // this is the first command of its request
	reply      func(*image.Image) (request.Result, error)
	call       *call
	err        error // why the proposal failed, or why the state refused it
}

// loop drives the controller on one goroutine (D4).
type loop struct {
	ctrl  *controller.Controller
	q     *quorum.Quorum
	state *state.State
	now   func() time.Time
	log   *slog.Logger

	live     *liveness
	yielding atomic.Bool // the controller's role is passing to another voter
	barriers *barriers
	requests chan *call
	queue    chan *item // items for awaitProposals
	done     chan *item // items that awaitProposals has completed
	began    chan begin
	planned  chan *controller.Plan
	stop     chan struct{}
	stopped  chan struct{}
	led      chan struct{} // closed once this node has become the active controller
	ledOnce  sync.Once
	wg       sync.WaitGroup
	// indexBeforeStart is the image index before this process first led. It is set before activated is closed.
	foundIndex uint64
	foundOnce  sync.Once
	// missesHeartbeats is Controller.MissesHeartbeats as of the last tick.
	missesHeartbeats atomic.Bool

	// Only the goroutine of run uses the fields below.
	generation  uint64
	inFlight    int
	tenure      quorum.Tenure
	beginning   bool
	activeSince time.Time
}

// begin reports whether all commands of earlier controllers are applied.
type begin struct {
	count uint64
	err   error
}

func startLoop(
	ctrl *controller.Controller, q *quorum.Quorum, s *state.State, live *liveness, now func() time.Time, log *slog.Logger,
) *loop {
	l := &loop{
		ctrl: ctrl, q: q, state: s, live: live, now: now, log: log,
		requests: make(chan *call), queue: make(chan *item, queueItems), done: make(chan *item, queueItems),
		planned: make(chan *controller.Plan),
		began:   make(chan begin), stop: make(chan struct{}), stopped: make(chan struct{}), led: make(chan struct{}),
	}
	l.barriers = &barriers{q: q, wanted: make(chan struct{}, 1), slowAfter: live.n.cfg.Broker.SessionTimeout / 4}
	l.wg.Go(func() { l.barriers.run(l.stopped) })
	l.wg.Go(l.wait)
	go l.run()
	return l
}

// wait waits for the proposals in their order.
func (l *loop) wait() {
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

func (l *loop) run() {
	defer close(l.stopped)
	ticker := time.NewTicker(controller.TickInterval)
	defer ticker.Stop()
	died := l.live.deaths.next()
	for {
		tenure, changed := l.q.Tenure()
		if tenure.Count != l.tenure.Count {
			l.follow(tenure)
		}
		requests := l.requests
		if l.inFlight >= inFlightMax {
			requests = nil
		}
		ticks := ticker.C
		if !l.tenure.Leader && !l.ctrl.Active() && !l.missesHeartbeats.Load() { // tick has nothing to do
			ticks = nil
		}
		select {
		case c := <-requests:
			l.handle(c)
		case it := <-l.done:
			l.finish(it)
		case b := <-l.began:
			l.start(b)
		case p := <-l.planned:
			l.ctrl.Planned(p)
		case <-ticks:
			l.tick()
		case <-died:
			died = l.live.deaths.next()
			l.fenceDead()
		case <-changed:
		case <-l.stop:
			l.drain()
			return
		}
	}
}

// handle passes a request to the controller. A nil request only confirms this node's leadership.
func (l *loop) handle(c *call) {
	switch {
	case !l.ctrl.Active() || l.yielding.Load():
		c.reply <- outcome{err: errNotActive}
	case c.req == nil:
		l.emit(controller.Output{Reply: func(*image.Image) (request.Result, error) { return nil, nil }}, c)
	default:
		l.emit(l.ctrl.Handle(c.req, l.now()), c)
		if _, ok := c.req.(request.Heartbeat); ok {
			l.fenceDead() // every live broker may have sent its first heartbeat now
		}
	}
}

// drain waits for the proposals in flight, so that Raft may be stopped.
func (l *loop) drain() {
	for l.inFlight > 0 || l.beginning {
		select {
		case it := <-l.done:
			l.finish(it)
		case <-l.began:
			l.beginning = false
		}
	}
	close(l.queue)
}

// follow stops the controller, and begins to start it again if this node leads Raft.
func (l *loop) follow(t quorum.Tenure) {
	l.tenure = t
	l.ctrl.Stop()
	l.generation++
	if t.Leader {
		l.prepare()
	} else {
		l.log.Info("this node is not the active controller")
	}
}

// prepare waits, on another goroutine, until the commands of earlier controllers are applied.
func (l *loop) prepare() {
	if l.beginning {
		return // the tick tries again
	}
	l.beginning = true
	count := l.tenure.Count
	l.wg.Go(func() { l.began <- begin{count: count, err: l.q.Barrier()} })
}

func (l *loop) start(b begin) {
	l.beginning = false
	if b.err != nil || b.count != l.tenure.Count || !l.tenure.Leader {
		return // the next leadership change or tick tries again
	}
	l.log.Info("this node is the active controller", "epoch", l.tenure.Term)
	l.foundOnce.Do(func() { l.foundIndex = l.state.Image().Index() })
	previous := l.state.Image().Controller()
	l.activeSince = time.Now()
	l.emit(l.ctrl.Start(l.state.Image(), cluster.ControllerEpoch(l.tenure.Term), l.now()), nil)
	if heard := l.q.LeaderHeard(); !heard.IsZero() {
		l.ctrl.Backdate(previous, l.activeSince.Sub(heard))
	}
}

func (l *loop) tick() {
	l.missesHeartbeats.Store(l.ctrl.MissesHeartbeats(l.now()))
	if l.ctrl.Active() {
		l.fenceDead()
		l.emit(l.ctrl.Tick(l.now()), nil)
	} else if l.tenure.Leader {
		l.prepare()
	}
}

// emit proposes an output's commands to Raft, and queues its reply behind them.
func (l *loop) emit(out controller.Output, c *call) {
	if out.Plan != nil {
		l.wg.Go(func() {
			select {
			case l.planned <- out.Plan(l.askSizes):
			case <-l.stopped:
			}
		})
	}
	last := &item{generation: l.generation, reply: out.Reply, call: c, first: len(out.Commands) <= 1}
	for n, cmd := range out.Commands {
		data, err := command.Encode(cmd)
		if err != nil {
			// The controller bounds the size of commands, so this is unexpected. Later commands depend
			// on this one, and are dropped with it.
			l.log.Error("a metadata command cannot be encoded", "err", err)
			last.err = err
			l.fail()
			l.answer(last)
			return
		}
		p := l.q.Propose(data)
		it := last
		if n < len(out.Commands)-1 {
			it = &item{generation: l.generation, first: n == 0}
		}
		it.proposal = &p
		l.push(it)
	}
	switch {
	case len(out.Commands) > 0 || c == nil:
	case l.inFlight == 0:
		l.answer(last)
	default:
		l.push(last) // the reply waits for the commands in flight (D3)
	}
}

// askSizes runs beside the loop, and gives up when the loop stops.
func (l *loop) askSizes() request.Sizes {
	ask := l.live.n.cfg.MoveSizes
	if ask == nil {
		return nil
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

func (l *loop) push(it *item) {
	l.inFlight++
	l.queue <- it
}

// finish handles an item whose proposal has committed or failed, and answers its request.
func (l *loop) finish(it *item) {
	l.inFlight--
	current := it.generation == l.generation
	switch {
	case !current && it.proposal == nil:
		it.err = errForgotten
	case current && it.err != nil:
		l.log.Warn("a metadata change failed", "err", it.err)
		l.fail()
	case current && it.proposal != nil:
		img := l.state.Image()
		l.emit(l.ctrl.Committed(img, l.now()), nil)
		if !l.q.Lone() {
			l.barriers.request() // followers learn of the commit at once
		}
		if uint64(img.ControllerEpoch()) == l.tenure.Term {
			l.ledOnce.Do(func() { close(l.led) })
		}
	}
	l.answer(it)
}

// errForgotten voids an answer that relied on commands which failed.
var errForgotten = errors.New("an earlier change failed")

// fail drops all in-flight commands, and resets the controller to the committed image.
func (l *loop) fail() {
	l.generation++
	l.ctrl.Reset(l.state.Image(), l.now())
}

// answer replies to the request of an item.
func (l *loop) answer(it *item) {
	if it.call == nil {
		return
	}
	var o outcome
	switch {
	case it.err == nil:
		o.result, o.err = it.reply(l.state.Image())
		if it.proposal == nil && !l.q.Lone() {
			o.unconfirmed = l.tenure.Term
		}
	case errors.Is(it.err, errForgotten), errors.Is(it.err, quorum.ErrNotLeader) && it.first:
		o.err = errNotActive
	default:
		o.err = fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, it.err)
	}
	it.call.reply <- o
}

// submit passes a request to the loop and waits for the reply. gone is closed if the node fails.
func (l *loop) submit(ctx context.Context, req request.Request, gone <-chan struct{}) (request.Result, error) {
	c := &call{req: req, reply: make(chan outcome, 1)}
	select {
	case l.requests <- c:
	case <-ctx.Done():
		return nil, errNotActive
	case <-l.stopped:
		return nil, errNodeStopped
	case <-gone:
		return nil, errNodeStopped
	}
	select {
	case o := <-c.reply:
		if o.unconfirmed != 0 && !l.confirm(ctx, o.unconfirmed, gone) {
			return nil, errNotActive
		}
		return o.result, o.err
	case <-ctx.Done():
		return nil, fmt.Errorf("%w: %w", request.ErrOutcomeUnknown, ctx.Err())
	case <-gone:
		return nil, fmt.Errorf("%w: the node has failed", request.ErrOutcomeUnknown)
	}
}

// confirm reports whether this node still leads in term.
func (l *loop) confirm(ctx context.Context, term uint64, gone <-chan struct{}) bool {
	b := l.barriers.request()
	select {
	case <-b.done:
		return b.term == term
	case <-ctx.Done():
	case <-l.stopped:
	case <-gone:
	}
	return false
}

// close stops taking requests, waits for those in flight and ends.
func (l *loop) close() {
	close(l.stop)
	<-l.stopped
	l.wg.Wait()
}
