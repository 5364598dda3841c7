package hostdial

import (
	"cmp"
	"context"
	"math/rand/v2"
	"net"
	"net/netip"
	"slices"
	"strings"
	"time"
)

// nextAddressDelay is how long an address may be silent before the name's next one is tried too.
const nextAddressDelay = 300 * time.Millisecond

var (
	nodes    = resolver{lookupHost: net.DefaultResolver.LookupHost}
	services = resolver{lookupHost: net.DefaultResolver.LookupHost, service: true}
)

// Dial connects to host:port with the socket options of d.
func Dial(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	return nodes.dialAddress(ctx, d, address)
}

// DialService is Dial for a name with many changing addresses, such as an object store's. It remembers an answer for
// only a minute, and spreads connections over the remembered addresses. The timeout of d does not cover the lookup.
func DialService(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	return services.dialAddress(ctx, d, address)
}

func (r *resolver) dialAddress(ctx context.Context, d *net.Dialer, address string) (net.Conn, error) {
	host, port, err := net.SplitHostPort(address)
	_, notIP := netip.ParseAddr(host)
	if err != nil || host == "" || notIP == nil {
		return d.DialContext(ctx, "tcp", address)
	}
	return r.dial(ctx, host, func(ctx context.Context, ip string) (net.Conn, error) {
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
		if r.service {
			untried = shuffled(untried)
		}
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

// shuffled varies the order of addresses, as a name server does. The preferred IP version stays first.
func shuffled(addresses []string) []string {
	out := slices.Clone(addresses)
	preferred := 0
	for preferred < len(out) && strings.Contains(out[preferred], ":") == strings.Contains(out[0], ":") {
		preferred++
	}
	rand.Shuffle(preferred, func(i, j int) { out[i], out[j] = out[j], out[i] })
	return out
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
