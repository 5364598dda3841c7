package peer

import (
	"context"
	"net"
	"time"
)

// Network opens sockets. Simulations replace it. Addresses are host:port, and a
// port without a listener gives an error that matches syscall.ECONNREFUSED.
type Network interface {
	Listen(address string) (net.Listener, error)
	Dial(ctx context.Context, address string) (net.Conn, error)
}

// TCP is the machine's network.
type TCP struct{}

// Listen implements Network.
func (TCP) Listen(address string) (net.Listener, error) { return net.Listen("tcp", address) }

// Dial implements Network.
func (TCP) Dial(ctx context.Context, address string) (net.Conn, error) {
	// A firewall may reset only the other end. The next probe then ends this one too, where
	// a waiting reader would sit out its timeout.
	d := net.Dialer{KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 120}}
	return d.DialContext(ctx, "tcp", address)
}
