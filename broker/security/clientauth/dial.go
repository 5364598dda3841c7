package clientauth

import (
	"context"
	"errors"
	"net"
	"strings"

	"strandline/internal/hostdial"
)

// Open connects to a Kafka listener, with TLS if the settings ask for it.
func (c Config) Open(ctx context.Context, address string) (net.Conn, error) {
	socket, err := c.dialSocket(ctx, address)
	if err != nil || !c.TLS {
		return socket, err
	}
	host, _, _ := net.SplitHostPort(address)
	secured, err := c.Stores.Connect(ctx, socket, host)
	if err != nil {
		_ = socket.Close()
		return nil, &handshakeError{err}
	}
	return secured, nil
}

// handshakeError is a TLS handshake that failed on an open socket.
type handshakeError struct{ error }

func (e *handshakeError) Unwrap() error { return e.error }

func (c Config) dialSocket(ctx context.Context, address string) (net.Conn, error) {
	if c.Dial == nil {
		socket, err := hostdial.Dial(ctx, new(net.Dialer), address)
		if err != nil {
			return retryLocalhost(ctx, address, err)
		}
		return socket, nil
	}
	socket, err := c.Dial(ctx, address)
	if err != nil {
		return nil, DialError(address, err)
	}
	return socket, nil
}

// DialHost dials address for an HTTP client. It never uses an earlier lookup, because plain HTTP does not check who
// answers.
func DialHost(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	socket, err := d.DialContext(ctx, network, address)
	if err != nil {
		return retryLocalhost(ctx, address, err)
	}
	return socket, nil
}

// retryLocalhost follows a dial that failed with err. It reaches "localhost" on a file system without /etc/hosts.
func retryLocalhost(ctx context.Context, address string, err error) (net.Conn, error) {
	if port, local := strings.CutPrefix(address, "localhost:"); local && errors.As(err, new(*net.DNSError)) {
		return new(net.Dialer).DialContext(ctx, "tcp", "127.0.0.1:"+port)
	}
	return nil, err
}

// DialError wraps err in the kind of error after which kgo tries another broker.
func DialError(address string, err error) error {
	return &net.OpError{Op: "dial", Net: "tcp", Addr: hostPort(address), Err: err}
}

// hostPort is an address as the user or a broker gave it.
type hostPort string

func (hostPort) Network() string  { return "tcp" }
func (h hostPort) String() string { return string(h) }

// ExplainedError marks an error whose text already names the remedy, so that callers add no advice.
type ExplainedError struct {
	Err      error
	TimedOut bool // no server answered in time
}

func (e *ExplainedError) Error() string { return e.Err.Error() }

func (e *ExplainedError) Unwrap() error { return e.Err }
