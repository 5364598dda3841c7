package keystore

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"time"

	"strandline/internal/connlimit"
)

// Bounds on the time and number of unfinished handshakes (K3).
const (
	handshakeTimeout     = 10 * time.Second
	pendingHandshakesMax = 1024 // unfinished handshakes per Store, apart from those that wait for a processor
	// handshakeGrace is the minimum age at which an unfinished handshake may be aborted to make room for a new
	// connection.
	handshakeGrace = time.Second
)

var (
	errBusy       = newFailure(Busy, "more than %d TLS handshakes are unfinished on this listener", pendingHandshakesMax)
	errTimedOut   = newFailure(TimedOut, "the TLS handshake did not finish within %v", handshakeTimeout)
	errClientLeft = newFailure(Closed, "the client closed the connection before this node answered its TLS handshake")
)

// wrongProtocolAlert tells a plaintext client that this port speaks TLS.
const wrongProtocolAlert = "\x15\x03\x03\x00\x02\x02\x0a"

// Accept runs the server's side of a handshake. It closes nc if that fails. Whenever the handshake has to wait for a
// processor, it calls pause, unless that is nil. The caller must bound the number of such connections.
func (s *Store) Accept(ctx context.Context, nc net.Conn, pause connlimit.Pause) (*Conn, error) {
	c, err := s.accept(ctx, nc, pause)
	if err != nil {
		_ = nc.Close()
		if f, ok := errors.AsType[*Failure](err); ok && s.failed != nil {
			s.failed(f.Cause)
		}
		return nil, err
	}
	return c, nil
}

func (s *Store) accept(ctx context.Context, nc net.Conn, pause connlimit.Pause) (*Conn, error) {
	h := &incomingHandshake{Conn: nc, store: s, pauseCaller: pause, priority: fresh}
	h.ctx, h.abort = context.WithCancelCause(ctx)
	defer h.abort(nil)
	h.timeout = connlimit.AfterFunc(handshakeTimeout, func() { h.abort(errTimedOut) })
	defer h.timeout.Stop()
	if err := h.track(); err != nil {
		return nil, err
	}
	defer h.end()
	c := &Conn{socket: &bufferedSocket{Conn: h}}
	c.Conn = tls.Server(c.socket, s.current.Load().server)
	err := c.runHandshake(h.ctx,
		"the client closed the connection during the TLS handshake: it may not trust this listener's certificate")
	if err != nil {
		if f := classifyTLSError(err); f != nil && f.Cause == WrongProtocol {
			writeNonBlocking(nc, []byte(wrongProtocolAlert))
		}
		return nil, err
	}
	c.socket.Conn = nc // only after a success, since crypto/tls may still be closing an aborted handshake's socket
	c.principal, err = s.Principal(c.ConnectionState())
	return c, err
}

// Connect runs the client's side of a handshake with host. It closes nc if that fails.
func (s *Store) Connect(ctx context.Context, nc net.Conn, host string) (*Conn, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, handshakeTimeout, errTimedOut)
	defer cancel()
	c := &Conn{socket: &bufferedSocket{Conn: nc}}
	c.Conn = tls.Client(c.socket, s.ClientConfig(host))
	err := c.runHandshake(ctx,
		"the server closed the connection during the TLS handshake: its listener may not speak TLS, "+
			"so check that the security protocol is the listener's")
	if err != nil {
		_ = nc.Close()
		return nil, err
	}
	return c, nil
}

// runHandshake runs the TLS handshake. It returns ctx's cause if ctx ends first, else a *Failure or nil.
func (c *Conn) runHandshake(ctx context.Context, peerClosedMessage string) error {
	err := c.HandshakeContext(ctx)
	if err == nil {
		return nil
	}
	if f := classifyTLSError(err); f != nil {
		return f
	}
	op, _ := errors.AsType[*net.OpError](err)
	switch {
	case ctx.Err() != nil:
		return context.Cause(ctx)
	case op != nil && op.Timeout():
		return newFailure(TimedOut, "the TLS handshake did not finish in time")
	case op != nil && op.Op != "local error", errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF),
		errors.Is(err, io.ErrClosedPipe):
		return newFailure(Closed, "%s", peerClosedMessage)
	}
	return newFailure(Other, "the TLS handshake failed: %v", err)
}
