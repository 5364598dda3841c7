package peer

import (
	"bufio"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// crowdedFirstByteTimeout is how long a new connection may be silent on a crowded listener.
	crowdedSilence = 500 * time.Millisecond
	// startupWaitMax is how long a Kafka client waits for a node that is starting. It is
	// then disconnected, so that it tries another broker.
	unservedMax = time.Second
	// unroutedMax bounds a listener's connections that no server has taken yet. More
	// wait in the listen queue.
	unsortedMax = 256
	// handshakeTimeout bounds a TLS handshake, from the connect on.
	handshakeMax = 10 * time.Second
	// tlsHandshake is the first byte that a TLS client sends.
	tlsHandshake = 0x16
	acceptPause  = 20 * time.Millisecond
)

// Split serves the nodes that g admits on l at once, and returns a listener of the
// remaining (client) connections. The mesh owns l: closing the result turns away only clients.
// With TLS, they have finished their handshake, and have the methods Principal and NetConn.
func (m *Mesh) Split(l net.Listener, scope Scope, g Guard) net.Listener {
	s := &split{mesh: m, guard: g, socket: l, scope: scope, others: make(chan net.Conn), unsorted: make(chan struct{}, unsortedMax)}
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

type split struct {
	mesh      *Mesh
	socket    net.Listener
	scope     Scope
	guard     Guard
	strangers strangers
	others    chan net.Conn
	unsorted  chan struct{}
	served    atomic.Bool     // Accept has been called
	ctx       context.Context // ends with Close
	cancel    context.CancelFunc
}

func (s *split) Addr() net.Addr { return s.socket.Addr() }

func (s *split) Close() error {
	s.cancel()
	return nil
}

func (s *split) Accept() (net.Conn, error) {
	s.served.Store(true)
	select {
	case c := <-s.others:
		return c, nil
	case <-s.ctx.Done():
		return nil, net.ErrClosed
	}
}

func (s *split) run() {
	for s.mesh.ctx.Err() == nil {
		c, err := s.socket.Accept()
		if errors.Is(err, net.ErrClosed) {
			return
		}
		if err != nil { // out of descriptors, for example
			time.Sleep(acceptPause)
			continue
		}
		s.unsorted <- struct{}{}
		ctx, leave := s.strangers.enter(s.mesh.ctx, c, s.mesh.strangersMax())
		if !s.mesh.spawn(func() {
			serve := s.sort(ctx, c)
			if leave(); serve != nil {
				serve()
			}
		}) {
			leave()
			_ = c.Close()
		}
	}
}

// sort passes a connection to the mesh or to Accept, by its first byte. For a node, it
// returns the function that serves its stream.
func (s *split) sort(ctx context.Context, raw net.Conn) (serve func()) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	limit := greetingMax
	if s.guard.TLS != nil || s.guard.NodesOnly {
		limit = crowdedSilence // after this timeout, identify continues to wait for the first byte
	}
	c, first, err := s.firstByte(raw, limit)
	kept := stop()
	silent := errors.Is(err, os.ErrDeadlineExceeded)
	switch {
	case !kept || err != nil && !silent:
		_ = c.Close()
	case first == magic || s.guard.TLS != nil || s.guard.NodesOnly:
		<-s.unsorted
		return s.identify(ctx, c)
	case first == tlsHandshake && s.scope&InterBroker != 0 && (!s.served.Load() || s.ctx.Err() != nil):
		// A starting or stopping broker hangs up on clients. The command line then probes for TLS,
		// which is no sign of a wrong setting.
		_ = c.Close()
	default:
		if first == tlsHandshake {
			s.mesh.logRefusal(c, &s.guard, errNoTLS)
		}
		if !s.pass(ctx, c) {
			_ = c.Close()
		}
	}
	<-s.unsorted
	return nil
}

// identify runs the handshakes of a connection. For a node, it returns the function that
// serves its stream. It passes on or closes any other connection.
func (s *split) identify(ctx context.Context, raw net.Conn) (serve func()) {
	stop := context.AfterFunc(ctx, func() { _ = raw.Close() })
	c, first, err := s.decrypt(ctx, raw)
	switch {
	case !stop():
	case err != nil:
		if !errors.Is(err, io.EOF) { // EOF is only a port check, such as a health probe
			s.mesh.logRefusal(raw, &s.guard, err)
		}
	case first == magic:
		return s.mesh.welcome(ctx, c, s.scope, &s.guard)
	case s.guard.NodesOnly && first == tlsHandshake:
		s.mesh.logRefusal(raw, &s.guard, errNoTLS)
	case s.guard.NodesOnly:
		s.mesh.logRefusal(raw, &s.guard, errNodesOnly)
	case s.pass(ctx, c.conn):
		return nil
	}
	_ = raw.Close()
	return nil
}

// decrypt runs TLS where the listener has it, and returns the first byte inside. That is
// 0 for a client that stays silent. A node in plaintext is returned too, since it gets an answer.
func (s *split) decrypt(ctx context.Context, raw net.Conn) (caller, byte, error) {
	c, first, err := peekWithin(raw, handshakeMax)
	if err != nil || first == magic || s.guard.TLS == nil {
		return caller{conn: c, principal: Anonymous}, first, err
	}
	ctx, cancel := context.WithTimeout(ctx, handshakeMax)
	defer cancel()
	inner, principal, err := s.guard.TLS(ctx, c)
	if err != nil {
		if s.guard.NodesOnly { // on other listeners the caller may be a Kafka client
			s.guard.audit(raw, "", certificate, err)
		}
		return caller{}, 0, err
	}
	if c, first, err = s.firstByte(inner, greetingMax); errors.Is(err, os.ErrDeadlineExceeded) {
		err = nil
	}
	return caller{conn: encrypted{c, raw, principal}, encrypted: true, principal: principal}, first, err
}

// encrypted is a connection whose TLS handshake is complete.
type encrypted struct {
	net.Conn
	socket    net.Conn
	principal string
}

// Principal returns the principal of the other end's certificate.
func (e encrypted) Principal() string { return e.principal }

// NetConn returns the socket under TLS.
func (e encrypted) NetConn() net.Conn { return e.socket }

// firstByte waits for a connection's first byte. A node gives up after greetingTimeout, so only
// a Kafka client is silent for longer. On a crowded listener the wait ends early, so
// that silent clients neither delay other connections nor get evicted.
func (s *split) firstByte(raw net.Conn, limit time.Duration) (c net.Conn, first byte, err error) {
	for range limit / crowdedSilence {
		c, first, err = peekWithin(raw, crowdedSilence)
		if !errors.Is(err, os.ErrDeadlineExceeded) || !s.guard.NodesOnly && s.strangers.Len() > min(s.mesh.strangersMax(), unsortedMax)/2 {
			break
		}
	}
	return c, first, err
}

// LooksLikeNode reports whether a connection's first bytes are those of a node.
func LooksLikeNode(first []byte) bool {
	return len(first) > 2 && first[0] == magic && first[1] == 0 && first[2] == 0
}

func peekWithin(raw net.Conn, limit time.Duration) (net.Conn, byte, error) {
	_ = raw.SetReadDeadline(time.Now().Add(limit))
	c, first, err := peek(raw)
	_ = raw.SetReadDeadline(time.Time{})
	return c, first, err
}

// pass waits for Accept to take c. A server at its connection limit may take long.
// A full queue would then lock the other nodes out, so c is dropped in that case.
func (s *split) pass(ctx context.Context, c net.Conn) bool {
	for {
		select {
		case s.others <- c:
			return true
		case <-ctx.Done():
			return false
		case <-s.ctx.Done():
			return false
		case <-time.After(unservedMax):
			if !s.served.Load() || len(s.unsorted) == unsortedMax {
				return false
			}
		}
	}
}

// peek returns the first byte and a connection that still delivers it. A socket is
// returned unwrapped, since sendfile needs its descriptor.
func peek(c net.Conn) (net.Conn, byte, error) {
	var first [1]byte
	socket, ok := c.(syscall.Conn)
	if !ok {
		r := bufio.NewReaderSize(c, 16)
		b, err := r.Peek(1)
		copy(first[:], b)
		return buffered{c, r}, first[0], err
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

type buffered struct {
	net.Conn
	r *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.r.Read(p) }
