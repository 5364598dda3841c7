package peer

import (
	"context"
	"maps"
	"net"
	"time"

	"strandline/internal/chans"
	"strandline/internal/cluster"
)

// reverseStream is the stream kind of a reverse connection, which a broker opens for a controller to use instead of
// dialling. A broker without a controller listener receives Raft traffic on its inter-broker listener, for which
// Kafka's settings give controllers no credentials. The broker therefore keeps one spare connection open to each
// controller, made with its own credentials, and opens another whenever the controller uses it.
const reverseStream = "reverse"

const (
	// reverseConnIdleTimeout is how long a reverse connection waits for the controller to use it.
	reverseConnIdleTimeout = 30 * time.Second
	// reverseConnRetryDelay is the wait after a reverse connection fails, and reverseConnAttemptsMax bounds such failures
	// in a row.
	reverseConnRetryDelay  = 250 * time.Millisecond
	reverseConnAttemptsMax = 240
)

// runReverseConns starts a loop that keeps a spare connection open for a controller to use. The loop stops after
// repeated failures, and restarts when this node next opens a stream to that controller.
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
	c, first, err := peekFirstByteWithin(raw, reverseConnIdleTimeout+ConnectTimeout)
	stop()
	if err != nil || first != nodeMagicByte || !m.spawn(func() {
		if serve := m.acceptNode(m.ctx, incomingConn{conn: c}, Controller, &Guard{}); serve != nil {
			serve()
		}
	}) {
		_ = raw.Close()
		return false
	}
	return true
}

// expectReverseConns records whether a node opens connections for this controller to use instead of dialling it. An
// empty from.Address means that it does not.
func (m *Mesh) expectReverseConns(from Endpoint) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if from.Address == "" {
		maps.DeleteFunc(m.offers, func(e Endpoint, _ chan net.Conn) bool { return e.Node == from.Node })
	} else if m.offers[from] == nil {
		m.offers[from] = make(chan net.Conn)
	}
}

// reverseConnsOf returns the channel of connections that a node opens for this controller to use, or nil if it must be
// dialled.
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

// holdReverseConn keeps a connection that another node opened until this controller uses it. It closes the connection
// after reverseConnIdleTimeout, in case a network failure has silently broken it.
func (m *Mesh) holdReverseConn(c net.Conn, from Endpoint) {
	select {
	case m.reverseConnsOf(from) <- c:
		return
	case <-time.After(reverseConnIdleTimeout):
	case <-m.ctx.Done():
	}
	_ = c.Close()
}

// takeReverseConn waits for a connection that the other node opens for this controller to use. If none is ready, it
// first dials the node's port, to detect a dead process at once.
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
