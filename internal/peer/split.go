package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"strandline/internal/connlimit"
)

const (
	// firstByteTimeoutUnderLoad is how long a new connection may be silent on a crowded listener.
	firstByteTimeoutUnderLoad = 500 * time.Millisecond
	// clientWaitAtStartupMax is how long a Kafka client waits for a node that is starting. It is
	// then disconnected, so that it tries another broker.
	clientWaitAtStartupMax = time.Second
	// unroutedConnsMax bounds a listener's connections that no server has taken yet. More
	// wait in the listen queue.
	unroutedConnsMax = 256
	// handshakeTimeout bounds the wait for the first byte of a handshake.
	handshakeTimeout = 10 * time.Second
	// tlsHandshakeByte is the first byte that a TLS client sends.
	tlsHandshakeByte = 0x16
	acceptRetryDelay = 20 * time.Millisecond
)

// Split shares l between nodes and Kafka clients. It immediately starts serving the nodes that g admits, and returns a
// listener for the clients. The mesh owns l, so closing the returned listener rejects only clients. With TLS, client
// connections have finished their handshake, and have the methods Principal and NetConn.
func (m *Mesh) Split(l net.Listener, scope ListenerRoles, g Guard) net.Listener {
	s := &splitListener{
		mesh:     m,
		guard:    g,
		socket:   l,
		scope:    scope,
		clients:  make(chan net.Conn),
		unrouted: make(chan struct{}, unroutedConnsMax),
	}
	s.ctx, s.cancel = context.WithCancel(m.ctx)
	if !m.spawn(func() {
		m.spawn(s.run)
		<-m.ctx.Done()
		_ = l.Close()
	}) {
		_ = l.Close()
	}
	return s
}

type splitListener struct {
	mesh     *Mesh
	socket   net.Listener
	scope    ListenerRoles
	guard    Guard
	pending  pendingConns
	clients  chan net.Conn
	unrouted chan struct{}
	served   atomic.Bool     // Accept has been called
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
}

func (s *splitListener) Addr() net.Addr { return s.socket.Addr() }

func (s *splitListener) Close() error {
	s.cancel()
	return nil
}

func (s *splitListener) Accept() (net.Conn, error) {
	s.served.Store(true)
	select {
	case c := <-s.clients:
		return c, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (s *splitListener) run() {
	for s.mesh.ctx.Err() == nil {
		c, err := s.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors, for example
			time.Sleep(acceptRetryDelay)
			continue
		}
		s.unrouted <- struct{}{}
		ctx, leave := s.pending.track(s.mesh.ctx, c, s.mesh.pendingLimit())
		if !s.mesh.spawn(func() {
			serve := s.routeConn(ctx, c)
			leave()
			if serve != nil {
				serve()
			}
		}) {
			leave()
			Reset(c)
		}
	}
}

// routeConn passes a connection to the mesh or to Accept, by its first byte. For a node, it
// returns the function that serves its stream.
func (s *splitListener) routeConn(ctx context.Context, raw net.Conn) (serve func()) {
	stop := context.AfterFunc(ctx, func() { Reset(raw) })
	limit := ConnectTimeout
	if s.guard.TLS != nil || s.guard.NodesOnly {
		limit = firstByteTimeoutUnderLoad // after this timeout, acceptTLS continues to wait for the first byte
	}
	c, first, err := s.firstByte(raw, limit)
	kept := stop()
	silent := errors.Is(err, os.ErrDeadlineExceeded)
	switch {
	case !kept:
		Reset(raw)
	case err != nil && !silent:
		_ = c.Close()
	case first == tlsHandshakeByte && s.guard.TLS != nil && !s.guard.NodesOnly:
		// The handshake keeps its slot for as long as a silent connection may. That paces a storm of clients, which would
		// otherwise evict each other from s.pending before any handshake ends. Its wait for a processor does not count.
		free := sync.OnceFunc(func() { <-s.unrouted })
		defer free()
		slot := connlimit.AfterFunc(firstByteTimeoutUnderLoad, free)
		defer slot.Stop()
		return s.handshakeAndRoute(ctx, c, slot.Pause)
	case first == nodeMagicByte || s.guard.TLS != nil || s.guard.NodesOnly:
		<-s.unrouted
		return s.handshakeAndRoute(ctx, c, nil)
	case first == tlsHandshakeByte && s.scope&InterBroker != 0 && (!s.served.Load() || s.ctx.Err() != nil):
		// Close without a warning: when a starting or stopping broker hangs up, the command line probes for TLS, and that
		// does not indicate a misconfiguration.
		_ = c.Close()
	default:
		if first == tlsHandshakeByte {
			s.mesh.logRefusal(c, &s.guard, errNoTLS)
		}
		if !s.passToAccept(ctx, c) {
			Reset(raw)
		}
	}
	<-s.unrouted
	return nil
}

// handshakeAndRoute runs the handshakes of a connection. For a node, it returns the function that
// serves its stream. It passes on or closes any other connection.
func (s *splitListener) handshakeAndRoute(ctx context.Context, raw net.Conn, pause connlimit.Pause) (serve func()) {
	stop := context.AfterFunc(ctx, func() { Reset(raw) })
	c, first, err := s.acceptTLS(ctx, raw, pause)
	switch {
	case !stop():
		Reset(raw)
	case err != nil:
		s.mesh.logRefusal(raw, &s.guard, err)
	case first == nodeMagicByte:
		return s.mesh.acceptNode(ctx, c, s.scope, &s.guard)
	case s.guard.NodesOnly && first == tlsHandshakeByte:
		s.mesh.logRefusal(raw, &s.guard, errNoTLS)
	case s.guard.NodesOnly:
		s.mesh.logRefusal(raw, &s.guard, errClientOnControllerListener)
	case s.passToAccept(ctx, c.conn):
		return nil
	default:
		Reset(raw)
	}
	_ = raw.Close()
	return nil
}

// acceptTLS runs the TLS handshake if the listener uses TLS, and returns the first application byte, or 0 if the client
// stays silent. A node that connects in plaintext is returned too, so that it can be answered.
func (s *splitListener) acceptTLS(
	ctx context.Context,
	raw net.Conn,
	pause connlimit.Pause,
) (incomingConn, byte, error) {
	c, first, err := peekFirstByteWithin(raw, handshakeTimeout)
	if err != nil || first == nodeMagicByte || s.guard.TLS == nil {
		return incomingConn{conn: c, principal: Anonymous}, first, err
	}
	inner, principal, err := s.guard.TLS(ctx, c, pause)
	if err != nil {
		if s.guard.NodesOnly { // on other listeners the caller may be a Kafka client
			s.guard.audit(raw, "", certificateMechanism, err)
		}
		return incomingConn{}, 0, err
	}
	if c, first, err = s.firstByte(inner, ConnectTimeout); errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return incomingConn{conn: encryptedConn{c, raw, principal}, encrypted: true, principal: principal}, first, err
}

// encryptedConn is a connection whose TLS handshake is complete.
type encryptedConn struct {
	net.Conn
	socket    net.Conn
	principal string
}

// Principal returns the principal of the other end's certificate.
func (e encryptedConn) Principal() string { return e.principal }

// NetConn returns the socket under TLS.
func (e encryptedConn) NetConn() net.Conn { return e.socket }

// firstByte waits for a connection's first byte. Nodes give up after ConnectTimeout, so a longer silence means a Kafka
// client. If many connections are waiting, the wait ends early, so that silent clients neither delay others nor get
// evicted.
func (s *splitListener) firstByte(raw net.Conn, timeout time.Duration) (c net.Conn, first byte, err error) {
	for range timeout / firstByteTimeoutUnderLoad {
		c, first, err = peekFirstByteWithin(raw, firstByteTimeoutUnderLoad)
		if !errors.Is(err, os.ErrDeadlineExceeded) ||
			(!s.guard.NodesOnly && s.pending.Len() > min(s.mesh.pendingLimit(), unroutedConnsMax)/2) {
			break
		}
	}
	return c, first, err
}

// LooksLikeNode reports whether a connection's first bytes are those of a node.
func LooksLikeNode(firstBytes []byte) bool {
	return len(firstBytes) > 2 && firstBytes[0] == nodeMagicByte && firstBytes[1] == 0 && firstBytes[2] == 0
}

func peekFirstByteWithin(raw net.Conn, timeout time.Duration) (net.Conn, byte, error) {
	_ = raw.SetReadDeadline(time.Now().Add(timeout))
	c, first, err := peekFirstByte(raw)
	_ = raw.SetReadDeadline(time.Time{})
	return c, first, err
}

// passToAccept waits for Accept to take c, which may be slow if the server is at its connection limit. If the queue of
// waiting connections fills up, c is dropped so that other nodes can still connect.
func (s *splitListener) passToAccept(ctx context.Context, c net.Conn) bool {
	for {
		select {
		case s.clients <- c:
			return true
		case <-ctx.Done():
			return false
		case <-s.ctx.Done():
			return false
		case <-time.After(clientWaitAtStartupMax):
			if !s.served.Load() || len(s.unrouted) == unroutedConnsMax {
				return false
			}
		}
	}
}

// peekFirstByte returns the first byte and a connection that still delivers it. A socket is
// returned unwrapped, since sendfile needs its descriptor.
func peekFirstByte(c net.Conn) (net.Conn, byte, error) {
	var first [1]byte
	socket, ok := c.(syscall.Conn)
	if !ok {
		r := bufio.NewReaderSize(c, 16)
		b, err := r.Peek(1)
		copy(first[:], b)
		return bufferedConn{c, r}, first[0], err
	}
	closed := false
	raw, err := socket.SyscallConn()
	if err == nil {
		// Errors other than "would block" can be ignored here: the next read returns them again.
		err = raw.Read(func(fd uintptr) bool {
			n, _, err := syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK)
			closed = n == 0 && err == nil
			return !errors.Is(err, syscall.EAGAIN)
		})
	}
	if closed {
		err = io.EOF
	}
	return c, first[0], err
}

type bufferedConn struct {
	net.Conn
	r *bufio.Reader
}

func (b bufferedConn) Read(p []byte) (int, error) { return b.r.Read(p) }
