package peer

import (
	"context"
	"maps"
	"net"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// A broker without a controller listener takes Raft on its inter-broker listener. But in
// Kafka's settings, a controller has no credentials for that listener. So such a broker
// keeps one unused connection open to each controller, made with its own credentials.
// The controller takes that connection in place of dialling, and the broker offers the next.
const reverseStream = "reverse"

const (
	// reverseConnIdleTimeout is how long a reverse connection waits for the controller to use it.
	reverseConnIdleTimeout = 30 * time.Second
	// reverseConnRetryDelay is the wait after a reverse connection fails, and reverseConnAttemptsMax bounds such failures in a row.
	reverseConnRetryDelay  = 250 * time.Millisecond
	reverseConnAttemptsMax = 240
)

// runReverseConns offers reverse connections to a controller until that has failed for a while. The
// next stream that this node opens to the controller starts it again.
func (m *Mesh) runReverseConns(to Endpoint) {
	if _, running := m.offering.LoadOrStore(to, true); running {
		return
	}
	m.spawn(func() {
		defer m.offering.Delete(to)
		for failed := 0; failed < reverseConnAttemptsMax; {
			if m.offerReverseConn(to) {
				failed = 0
				continue
			}
			failed++
			if !chans.Sleep(m.ctx, reverseConnRetryDelay) {
				return
			}
		}
	})
}

// offerReverseConn makes one connection to a controller, and reports whether the controller took it.
func (m *Mesh) offerReverseConn(to Endpoint) bool {
	raw, _, err := m.Open(m.ctx, to, reverseStream)
	if err != nil {
		return false
	}
	stop := context.AfterFunc(m.ctx, func() { _ = raw.Close() })
	c, first, err := peekWithin(raw, reverseConnIdleTimeout+greetingTimeout)
	stop()
	if err != nil || first != magic || !m.spawn(func() {
		if serve := m.acceptNode(m.ctx, incomingConn{conn: c}, Controller, &Guard{}); serve != nil {
			serve()
		}
	}) {
		_ = raw.Close()
		return false
	}
	return true
}

// expectReverseConns records whether a node opens connections for this controller to use instead of dialling it. An empty
// from.Address means that it does not.
func (m *Mesh) expectReverseConns(from Endpoint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if from.Address == "" {
		maps.DeleteFunc(m.offers, func(e Endpoint, _ chan net.Conn) bool { return e.Node == from.Node })
	} else if m.offers[from] == nil {
		m.offers[from] = make(chan net.Conn)
	}
}

// reverseConnsOf returns the connections that are offered for an endpoint, or nil if it has to be dialled.
func (m *Mesh) reverseConnsOf(to Endpoint) chan net.Conn {
	m.mu.Lock()
	defer m.mu.Unlock()
	if to.Node == cluster.NoBroker {
		for from, offers := range m.offers {
			if from.Address == to.Address {
				return offers
			}
		}
	}
	return m.offers[to]
}

// holdReverseConn keeps an offered connection until it is taken. It closes one that has waited
// for reverseConnIdleTimeout, so that a network failure does not leave a dead connection behind.
func (m *Mesh) holdReverseConn(c net.Conn, from Endpoint) {
	select {
	case m.reverseConnsOf(from) <- c:
		return
	case <-time.After(reverseConnIdleTimeout):
	case <-m.ctx.Done():
	}
	_ = c.Close()
}

// takeReverseConn waits for a connection that the other node opens for this controller to use. If none is ready, it first
// dials the node's port, to detect a dead process at once.
func (m *Mesh) takeReverseConn(ctx context.Context, to Endpoint, offers chan net.Conn) (net.Conn, error) {
	select {
	case c := <-offers:
		return c, nil
	default:
	}
	probe, err := m.network.Dial(ctx, to.Address)
	if err != nil {
		return nil, err
	}
	_ = probe.Close()
	select {
	case c := <-offers:
		return c, nil
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}
