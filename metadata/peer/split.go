package peer

import (
	"bufio"
	"context"
	"errors"
	"net"
	"os"
	"sync/atomic"
	"syscall"
	"time"
)

const (
	// silenceMax is how long a new connection may be silent before it counts as a
	// Kafka client. A node sends its greeting at once.
	silenceMax = 500 * time.Millisecond
	// unservedMax is how long a Kafka client waits for a node that is starting. It is
	// then disconnected, so that it tries another broker.
	unservedMax = time.Second
	// unsortedMax bounds a listener's connections that no server has taken yet. More
	// wait in the listen queue.
	unsortedMax = 256
	acceptPause = 20 * time.Millisecond
)

// Split serves other nodes on l at once, and returns a listener of the remaining
// connections. The mesh owns l: closing the result turns away only those.
func (m *Mesh) Split(l net.Listener, scope Scope) net.Listener {
	s := &split{mesh: m, socket: l, scope: scope, others: make(chan net.Conn), unsorted: make(chan struct{}, unsortedMax)}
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
	mesh     *Mesh
	socket   net.Listener
	scope    Scope
	others   chan net.Conn
	unsorted chan struct{}
	served   atomic.Bool     // Accept has been called
	ctx      context.Context // ends with Close
	cancel   context.CancelFunc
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
		if !s.mesh.spawn(func() { s.sort(c) }) {
			_ = c.Close()
		}
	}
}

// sort passes a connection to the mesh or to Accept, by its first byte.
func (s *split) sort(raw net.Conn) {
	stop := context.AfterFunc(s.mesh.ctx, func() { _ = raw.Close() })
	_ = raw.SetReadDeadline(time.Now().Add(silenceMax))
	c, first, err := peek(raw)
	_ = raw.SetReadDeadline(time.Time{})
	stop()
	if err == nil && first == magic {
		<-s.unsorted
		s.mesh.welcome(c, s.scope)
		return
	}
	if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) || !s.pass(c) {
		_ = c.Close()
	}
	<-s.unsorted
}

// pass waits for Accept to take c. A server at its connection limit may take long.
// A full queue would then lock the other nodes out, so c gives up its place.
func (s *split) pass(c net.Conn) bool {
	for {
		select {
		case s.others <- c:
			return true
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
	raw, err := socket.SyscallConn()
	if err == nil {
		// The next read meets any error other than "not yet" again.
		err = raw.Read(func(fd uintptr) bool {
			_, _, err := syscall.Recvfrom(int(fd), first[:], syscall.MSG_PEEK)
			return !errors.Is(err, syscall.EAGAIN)
		})
	}
	return c, first[0], err
}

type buffered struct {
	net.Conn
	r *bufio.Reader
}

func (b buffered) Read(p []byte) (int, error) { return b.r.Read(p) }
