package client

import (
	"context"
	"errors"
	"io"
	"net"
	"strings"
	"time"
)

// Dialer connects to the broker that advertises an address. The connection needs no TLS
// and no login.
type Dialer func(ctx context.Context, address string) (net.Conn, error)

// FlagsWithDialer returns the settings of a client inside a node, which reaches brokers only
// through dial. It opens no socket by itself, asks no admin listener and prints no notes.
func FlagsWithDialer(dial Dialer, bootstrap string, timeout time.Duration) *Flags {
	return &Flags{
		Bootstrap: bootstrap, Seeds: []string{bootstrap}, Output: "text", Timeout: timeout, Stderr: io.Discard,
		security: securityConfig{dial: func(ctx context.Context, address string) (net.Conn, error) {
			socket, err := dial(ctx, address)
			if err != nil {
				return nil, &net.OpError{Op: "dial", Net: "tcp", Addr: hostPort(address), Err: err}
			}
			return socket, nil
		}},
	}
}

// dialHost dials address. It can reach "localhost" even on a minimal file system without /etc/hosts.
func dialHost(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	socket, err := d.DialContext(ctx, network, address)
	if port, local := strings.CutPrefix(address, "localhost:"); local && errors.As(err, new(*net.DNSError)) {
		return d.DialContext(ctx, network, "127.0.0.1:"+port)
	}
	return socket, err
}
