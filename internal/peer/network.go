package peer

import (
	"context"
	"errors"
	"net"
	"strconv"
	"syscall"
	"time"

	"strandline/internal/hostdial"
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
	// Send frequent keepalive probes. If a firewall resets only the remote end, the next probe closes this end too, so a
	// blocked reader need not wait for its timeout.
	d := net.Dialer{
		KeepAliveConfig: net.KeepAliveConfig{Enable: true, Idle: time.Second, Interval: time.Second, Count: 120},
	}
	return hostdial.Dial(ctx, &d, address)
}

// ListenHost binds host:port with listen, and returns the bound port; port 0 takes a free one.
// The name localhost is bound on both loopback addresses.
func ListenHost(
	listen func(string) (net.Listener, error), host string, port int,
) (bound []net.Listener, boundPort int, err error) {
	hosts := []string{host}
	if host == "localhost" {
		hosts = []string{"127.0.0.1", "::1"}
	}
	for range 16 { // a free port of the first address may be in use on the second
		if bound, boundPort, err = bind(listen, hosts, port); err == nil || port != 0 {
			break
		}
	}
	return bound, boundPort, err
}

// bind listens on the same port on every host. It skips a host after the first if the machine lacks its address family.
func bind(
	listen func(string) (net.Listener, error), hosts []string, port int,
) (bound []net.Listener, boundPort int, err error) {
	for i, h := range hosts {
		l, err := listen(net.JoinHostPort(h, strconv.Itoa(port)))
		if err != nil {
			if i > 0 && !errors.Is(err, syscall.EADDRINUSE) {
				continue
			}
			for _, b := range bound {
				_ = b.Close()
			}
			return nil, 0, err
		}
		bound = append(bound, l)
		if tcp, ok := l.Addr().(*net.TCPAddr); ok {
			port = tcp.Port
		}
	}
	return bound, port, nil
}
