package client

import (
	"context"
	"errors"
	"net"
	"strings"
)

// dialHost also reaches localhost in a minimal root, which has no /etc/hosts.
func dialHost(ctx context.Context, network, address string) (net.Conn, error) {
	var d net.Dialer
	socket, err := d.DialContext(ctx, network, address)
	if port, local := strings.CutPrefix(address, "localhost:"); local && errors.As(err, new(*net.DNSError)) {
		return d.DialContext(ctx, network, "127.0.0.1:"+port)
	}
	return socket, err
}
