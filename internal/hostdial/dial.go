package hostdial

import (
	"cmp"
	"context"
	"net"
	"net/netip"
	"slices"
	"time"
)

// nextAddressDelay is how long an address may be silent before the name's next one is tried too.
const nextAddressDelay = 300 * time.Millisecond

var system = resolver{lookupHost: net.DefaultResolver.LookupHost}

// Dial connects to host:port with the socket options of d.
func Dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	if err != nil || host == "" || notIP == nil {
		return d.DialContext(ctx, "tcp", address)
	}
	return system.dial(ctx, host, func(ctx context.Context, ip string) (net.Conn, error) {
		return d.DialContext(ctx, "tcp", net.JoinHostPort(ip, port))
	})
}

// connector connects to one of a name's addresses.
type connector func(ctx context.Context, ip string) (net.Conn, error)

type attempt struct {
	conn net.Conn
	err  error
}

// dial returns the first connection to any address of host, or else the first error. Once all known addresses have
// failed, it does not wait for a slow lookup: a prompt refusal is how a cluster notices that a node has ended.
func (r *resolver) dial(ctx context.Context, host string, connect connector) (net.Conn, error) {
	l := r.lookUp(host)
	untried, err := l.await(ctx)
	if err != nil {
		return nil, &net.OpError{Op: "dial", Net: "tcp", Err: err}
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	results := make(chan attempt)
	left := make(chan struct{})
	defer close(left)
	var answered <-chan struct{}
	if !l.finished() || !slices.Equal(untried, l.addresses) {
		answered = l.done
	}
	var tried []string
	for failed := 0; len(untried) > 0 || failed < len(tried); {
		var silent <-chan time.Time
		if len(untried) > 0 {
			go connect.try(ctx, untried[0], results, left)
			tried = append(tried, untried[0])
			untried = untried[1:]
			silent = time.After(nextAddressDelay)
		}
		select {
		case a := <-results:
			if a.err == nil {
				return a.conn, nil
			}
			failed++
			err = cmp.Or(err, a.err)
		case <-answered:
			answered = nil
			untried = slices.DeleteFunc(slices.Clone(l.addresses), func(ip string) bool {
				return slices.Contains(tried, ip)
			})
		case <-silent:
		}
	}
	return nil, cmp.Or(err, error(&net.AddrError{Addr: host, Err: "no address"}))
}

// try reports one attempt to results. If the caller has left, it closes the connection instead.
func (connect connector) try(ctx context.Context, ip string, results chan<- attempt, left <-chan struct{}) {
	conn, err := connect(ctx, ip)
	select {
	case results <- attempt{conn, err}:
	case <-left:
		if err == nil {
			_ = conn.Close()
		}
	}
}
