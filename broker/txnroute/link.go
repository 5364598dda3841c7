package txnroute

import (
	"context"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/varint"
)

// A link with unanswered calls sends a ping after each silent beat. It ends after
// silentMax such beats. So a slow call needs no timeout of its own.
const (
	beat      = time.Second
	silentMax = 4
)

// link is the calling end of a stream. Router.mu guards its fields.
type link struct {
	*stream
	lastID uint64
	calls  map[uint64]caller
	silent int // beats since the last frame
}

// caller waits for the reply to a call.
type caller struct {
	partitions int
	answer     func(reply) // does not block
}

func (c caller) fail(err error) { c.answer(all(c.partitions, err)) }

// call sends a call to another broker, at most once. It does not block.
func (r *Router) call(ctx context.Context, to cluster.BrokerID, b body, c caller) {
	if err := r.enqueue(ctx, to, b, c); err != nil {
		c.fail(err)
	}
}

func (r *Router) enqueue(ctx context.Context, to cluster.BrokerID, b body, c caller) error {
	r.mu.Lock()
	defer r.mu.Unlock()
	// Checked under the lock, so a cancelled call cannot follow the one that replaces it.
	if ctx.Err() != nil || r.ctx.Err() != nil {
		return errUnreachable
	}
	l := r.outgoing[to]
	if l == nil || l.ctx.Err() != nil {
		l = &link{stream: newStream(r.ctx), calls: map[uint64]caller{}}
		r.outgoing[to] = l
		r.workers.Go(func() { r.connect(l, to) })
	}
	if len(l.calls) >= callsMax {
		r.cfg.LimitHit(LimitCalls)
		return errBusy
	}
	l.lastID++
	l.calls[l.lastID] = c
	l.send(l.lastID, b)
	return nil
}

// connect opens a link and reads its replies until it ends.
func (r *Router) connect(l *link, to cluster.BrokerID) {
	defer r.disconnect(l)
	endpoint, ok := r.cfg.Endpoint(to)
	if !ok {
		return
	}
	conn, _, err := r.cfg.Mesh.Open(l.ctx, endpoint, streamKind)
	if err != nil {
		r.cfg.Logger.Debug("no stream for transactions", "broker", to, "err", err)
		return
	}
	r.workers.Go(func() { r.watch(l) })
	taken := false
	l.read(conn, func(id uint64, in *varint.Reader) {
		if !taken { // the broker has closed our older streams (R3)
			taken = true
			r.workers.Go(func() { l.write(conn) })
		}
		r.replied(l, id, readReply(in))
	})
}

func (r *Router) replied(l *link, id uint64, answer reply) {
	r.mu.Lock()
	c, ok := l.calls[id]
	if len(answer) != c.partitions {
		answer = all(c.partitions, errFailed)
	}
	if !answer.has(errPending) {
		delete(l.calls, id)
	}
	l.silent = 0
	r.mu.Unlock()
	if ok {
		c.answer(answer)
	}
}

// disconnect ends a link and fails its calls. They may have been carried out.
func (r *Router) disconnect(l *link) {
	l.end()
	r.mu.Lock()
	calls := l.calls
	l.calls = nil
	r.mu.Unlock()
	for _, c := range calls {
		c.fail(errUnreachable)
	}
}

// watch closes a link when the other broker stops responding.
func (r *Router) watch(l *link) {
	tick := time.NewTicker(beat)
	defer tick.Stop()
	for {
		select {
		case <-tick.C:
		case <-l.ctx.Done():
			return
		}
		r.mu.Lock()
		if len(l.calls) > 0 {
			l.silent++
		}
		silent := l.silent
		r.mu.Unlock()
		if silent > silentMax {
			l.end()
		} else if silent > 0 {
			l.send(0, ping{})
		}
	}
}
