package keystore

import (
	"crypto/tls"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"syscall"
	"time"
)

// writeBatchBytes is the most plaintext that goes into one write to the socket.
const writeBatchBytes = 256 << 10

// bufferPool pools space for writeBatchBytes plus TLS record overhead. An idle connection holds no buffer.
var bufferPool = sync.Pool{New: func() any { return new([writeBatchBytes + writeBatchBytes/64]byte) }}

type buffer = *[writeBatchBytes + writeBatchBytes/64]byte

// Conn is a TLS connection whose handshake is complete. crypto/tls makes a system call
// for each record of 16 KiB; Conn makes one for many.
type Conn struct {
	*tls.Conn
	socket    *bufferedSocket
	principal string
	writing   sync.Mutex
}

// Principal is the client's principal, on the server's side.
func (c *Conn) Principal() string { return c.principal }

// NetConn returns the socket.
func (c *Conn) NetConn() net.Conn { return c.socket.Conn }

// Read reads plaintext, and turns a TLS alert from the peer into a *Failure.
func (c *Conn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err != nil {
		err = ExplainTLSError(err)
	}
	return n, err
}

func (c *Conn) Write(b []byte) (written int, err error) {
	const recordBytes = 16 << 10
	c.writing.Lock()
	defer c.writing.Unlock()
	if len(b) <= recordBytes {
		return c.Conn.Write(b)
	}
	space := bufferPool.Get().(buffer)
	defer bufferPool.Put(space)
	for chunk := range slices.Chunk(b, writeBatchBytes) {
		c.socket.startBuffering(space[:0])
		_, err := c.Conn.Write(chunk)
		if failed := c.socket.flush(); failed != nil {
			err = failed
		}
		if err != nil {
			return written, err
		}
		written += len(chunk)
	}
	return written, nil
}

// Close closes the connection without blocking: it sends TLS's closing alert only if the socket accepts it at once
// (K4).
func (c *Conn) Close() error {
	c.socket.closing.Store(true)
	_ = c.socket.Conn.SetWriteDeadline(time.Unix(1, 0))
	_ = c.Conn.CloseWrite()
	return c.socket.Close()
}

// bufferedSocket wraps the network connection underneath crypto/tls, and buffers its reads and writes.
type bufferedSocket struct {
	net.Conn
	closing atomic.Bool

	// mu orders writes, since a Read may write too.
	mu       sync.Mutex
	gathered []byte // TLS records buffered until flush; nil if writes are not buffered
	failed   error  // the first write error; part of a record may have been sent, so nothing may follow

	// The read state below is guarded by the read lock of crypto/tls.
	streaming bool // the last read filled its buffer
	space     buffer
	ahead     []byte
}

// Read reads from the socket, through a read-ahead buffer while data arrives faster than crypto/tls consumes it.
func (s *bufferedSocket) Read(b []byte) (int, error) {
	if s.space == nil {
		if !s.streaming || len(b) < 4<<10 {
			n, err := s.Conn.Read(b)
			s.streaming = n == len(b)
			return n, err
		}
		space := bufferPool.Get().(buffer)
		n, err := s.Conn.Read(space[:])
		s.streaming = n == len(space)
		if n == 0 {
			bufferPool.Put(space)
			return 0, err
		}
		s.space, s.ahead = space, space[:n]
	}
	n := copy(b, s.ahead)
	if s.ahead = s.ahead[n:]; len(s.ahead) == 0 {
		bufferPool.Put(s.space)
		s.space, s.ahead = nil, nil
	}
	return n, nil
}

func (s *bufferedSocket) Write(b []byte) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	switch {
	case s.failed != nil:
		return 0, s.failed
	case s.gathered != nil:
		s.gathered = append(s.gathered, b...)
		return len(b), nil
	case s.closing.Load():
		writeNonBlocking(s.Conn, b)
		s.failed = net.ErrClosed
		return 0, s.failed
	}
	n, s.failed = s.Conn.Write(b)
	return n, s.failed
}

// writeNonBlocking writes what the socket takes without waiting.
func writeNonBlocking(socket net.Conn, b []byte) {
	if tcp, ok := socket.(syscall.Conn); ok {
		if raw, err := tcp.SyscallConn(); err == nil {
			_ = raw.Control(func(fd uintptr) { _, _ = syscall.Write(int(fd), b) })
		}
	}
}

// SetWriteDeadline keeps crypto/tls from extending the deadline that Close has set.
func (s *bufferedSocket) SetWriteDeadline(t time.Time) error {
	if s.closing.Load() {
		return nil
	}
	return s.Conn.SetWriteDeadline(t)
}

func (s *bufferedSocket) startBuffering(space []byte) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.gathered = space
}

func (s *bufferedSocket) flush() error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.failed == nil {
		_, s.failed = s.Conn.Write(s.gathered)
	}
	s.gathered = nil
	return s.failed
}
