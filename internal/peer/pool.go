package peer

import (
	"context"
	"fmt"
	"net"
	"time"
)

const (
	// concurrentCallsMax bounds the calls of one method in flight to one node. More wait.
	concurrentCallsMax = 64
	// idleConnsMax bounds the connections that a pool keeps between calls.
	idleConnsMax = 8
	// idleConnTimeout is how long it keeps them. Many methods are called on every node, but only at a start.
	idleConnTimeout = 45 * time.Second
	// KeepOpenInterval is how often a method must be called to keep its connection open.
	KeepOpenInterval = idleConnTimeout / 3
	// lateDialsMax bounds the dials of a pool that continue after their callers have left.
	lateDialsMax = 4
	// lateReplyTimeout is how long the connection of a Query waits for its reply after the caller has left.
	lateReplyTimeout = 5 * time.Second
)

type poolKey struct {
	to     Endpoint
	method string
}

// connPool holds the connections of one method to one node, each with at most one call.
type connPool struct {
	mesh      *Mesh
	to        Endpoint
	slots     chan struct{}
	idle      chan *callConn
	lateDials chan struct{}
}

func (m *Mesh) pool(key poolKey) *connPool {
	m.mu.Lock()
	defer m.mu.Unlock()
	p := m.pools[key]
	if p == nil {
		p = &connPool{
			mesh:      m,
			to:        key.to,
			slots:     make(chan struct{}, concurrentCallsMax),
			idle:      make(chan *callConn, idleConnsMax),
			lateDials: make(chan struct{}, lateDialsMax),
		}
		m.pools[key] = p
	}
	return p
}

// exchange sends one call and waits for its reply. If none comes, it passes the connection to abandon.
func (p *connPool) exchange(ctx context.Context, msg callFrame, abandon func(*connPool, *callConn)) (callFrame, error) {
	select {
	case p.slots <- struct{}{}:
		defer func() { <-p.slots }()
	case <-ctx.Done():
		return callFrame{}, &DialError{To: p.to, Err: ctx.Err()}
	}
	l, err := p.acquireConn(ctx)
	if err != nil {
		return callFrame{}, err
	}
	stop := context.AfterFunc(ctx, func() { l.end(ctx.Err()) })
	if err := writeFrame(l.conn, msg); err != nil {
		l.end(err)
	}
	stop()
	select {
	case answer := <-l.frames:
		p.releaseConn(l)
		return answer, nil
	case <-l.ctx.Done():
		err = context.Cause(l.ctx)
	case <-ctx.Done():
		err = ctx.Err()
	}
	// A network failure silently breaks the idle connections too.
	for idle := p.nextIdle(); idle != nil; idle = p.nextIdle() {
		idle.end(net.ErrClosed)
	}
	abandon(p, l)
	return callFrame{}, fmt.Errorf("calling %s: %w", p.to.Address, err)
}

// closeConn closes the connection of an unanswered call, which ends its handler.
func (*connPool) closeConn(l *callConn) { l.end(net.ErrClosed) }

// keepConn returns the connection of an unanswered call to the pool, if the reply comes within lateReplyTimeout.
func (p *connPool) keepConn(l *callConn) {
	p.mesh.spawn(func() {
		select {
		case <-l.frames:
			p.releaseConn(l)
		case <-time.After(lateReplyTimeout):
			l.end(net.ErrClosed)
		case <-l.ctx.Done():
		}
	})
}

// acquireConn returns an idle connection. If there is none, it dials, and takes the first connection that becomes free.
func (p *connPool) acquireConn(ctx context.Context) (*callConn, error) {
	if ctx.Err() != nil {
		return nil, &DialError{To: p.to, Err: ctx.Err()}
	}
	for l := p.nextIdle(); l != nil; l = p.nextIdle() {
		if p.reuse(l) {
			return l, nil
		}
	}
	dialled, left := make(chan dialResult), make(chan struct{})
	defer close(left)
	if !p.mesh.spawn(func() { p.dialFor(dialled, left) }) {
		return nil, &DialError{To: p.to, Err: context.Canceled}
	}
	for {
		select {
		case d := <-dialled:
			return d.conn, d.err
		case l := <-p.idle:
			if p.reuse(l) {
				return l, nil
			}
		case <-ctx.Done():
			return nil, &DialError{To: p.to, Err: ctx.Err()}
		}
	}
}

// reuse reports whether a connection that has left the idle ones can carry a call. If not, it closes the connection.
func (p *connPool) reuse(l *callConn) bool {
	if l.expiry.Stop() && l.ctx.Err() == nil && l.self == p.mesh.Self() {
		return true
	}
	l.end(net.ErrClosed)
	return false
}

type dialResult struct {
	conn *callConn
	err  error
}

// dialFor makes a connection for a caller. If the caller leaves first, the dial continues for the pool. Otherwise a
// method whose timeout is shorter than a dial would never get a connection.
func (p *connPool) dialFor(caller chan<- dialResult, left <-chan struct{}) {
	ctx, cancel := context.WithCancel(p.mesh.ctx)
	defer cancel()
	p.mesh.spawn(func() { p.limitLateDial(ctx, cancel, left) })
	l, err := p.dial(ctx)
	select {
	case caller <- dialResult{l, err}:
	case <-left:
		if err == nil {
			p.releaseConn(l)
		}
	}
}

// limitLateDial cancels a dial whose caller leaves while lateDialsMax others continue without one. ctx ends with the
// dial.
func (p *connPool) limitLateDial(ctx context.Context, cancel context.CancelFunc, left <-chan struct{}) {
	select {
	case <-ctx.Done():
		return
	case <-left:
	}
	select {
	case p.lateDials <- struct{}{}:
		<-ctx.Done()
		<-p.lateDials
	default:
		cancel()
	}
}

func (p *connPool) dial(ctx context.Context) (*callConn, error) {
	self := p.mesh.Self()
	c, _, err := p.mesh.Open(ctx, p.to, callStream)
	if err != nil {
		return nil, err
	}
	l := p.mesh.newCallConn(c)
	l.self = self
	return l, nil
}

// nextIdle returns an idle connection, or nil.
func (p *connPool) nextIdle() *callConn {
	select {
	case l := <-p.idle:
		return l
	default:
		return nil
	}
}

func (p *connPool) releaseConn(l *callConn) {
	l.expiry = time.AfterFunc(idleConnTimeout, func() { l.end(net.ErrClosed) })
	select {
	case p.idle <- l:
	default:
		l.end(net.ErrClosed)
	}
}
