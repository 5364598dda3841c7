package memnet

import (
	"context"
	"net"
	"strconv"
	"syscall"
	"time"
)

const (
	// connectMax is how long Linux repeats an unanswered SYN.
	connectMax = 127 * time.Second
	// keepAlive is how often Go probes an idle connection.
	keepAlive = 15 * time.Second
)

// Host is one process on a machine. Once it is dead, all its sockets fail for good.
type Host struct {
	net       *Net
	name      string
	ip        net.IP
	listeners map[int]*listener
	dead      bool
	silent    bool // the machine is gone too
	frozen    bool
	writes    int
	dialled   signal // wakes accepts
}

// Kill ends the process. Its peers get what it had written and then ECONNRESET, and
// new connections are refused.
func (h *Host) Kill() { h.change(func() { h.die(false) }) }

// Vanish ends the machine without a sign: reads and dials hang. Once Net.Host names
// the machine again, old connections are reset at their next write or keep-alive probe.
func (h *Host) Vanish() { h.change(func() { h.die(true) }) }

// Freeze is SIGSTOP as the other machines see it: connections open, but no byte
// passes until Thaw. The goroutines and timers of the process keep running.
func (h *Host) Freeze() { h.change(func() { h.frozen = !h.dead }) }

// Thaw undoes Freeze.
func (h *Host) Thaw() { h.change(func() { h.frozen = false }) }

// Traffic returns the process's open connections, and how many writes it has made to any connection.
func (h *Host) Traffic() (connections, writes int) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	for c := range h.net.conns {
		if c.host == h {
			connections++
		}
	}
	return connections, h.writes
}

// change is Net.change for what concerns only this machine. It leaves the other connections asleep.
func (h *Host) change(fn func()) {
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	fn()
	h.wake()
}

func (h *Host) wake() {
	h.net.changed.wake()
	h.dialled.wake()
	for c := range h.net.conns {
		if c.route.from == h.name || c.route.to == h.name {
			c.changed.wake()
		}
	}
}

func (h *Host) die(silent bool) {
	if h.dead {
		return
	}
	h.dead, h.silent, h.frozen = true, silent, false
	clear(h.listeners)
	for c := range h.net.conns {
		if c.host == h {
			c.shut(errReset)
		}
	}
}

// reappear lets the machine of a vanished process answer again.
func (h *Host) reappear() {
	if !h.silent {
		return
	}
	h.silent = false
	for c := range h.net.conns {
		if c.peer.host != h {
			continue
		}
		c.inbox, c.inboxBytes = nil, 0
		if c.peer.inboxBytes == 0 { // nothing to retransmit
			c.endAt = time.Now().Add(keepAlive)
		}
	}
}

func splitAddress(address string) (name string, port int, err error) {
	name, digits, err := net.SplitHostPort(address)
	if err == nil {
		port, err = strconv.Atoi(digits)
	}
	return name, port, err
}

func opError(op string, err error) error { return &net.OpError{Op: op, Net: "tcp", Err: err} }

// Listen implements peer.Network. It ignores the host of the address, and port 0
// picks a free port. The listener's address is a *net.TCPAddr that Dial accepts.
func (h *Host) Listen(address string) (net.Listener, error) {
	_, port, err := splitAddress(address)
	h.net.mu.Lock()
	defer h.net.mu.Unlock()
	if port == 0 {
		port = h.net.ephemeralPort()
	}
	switch {
	case err != nil:
		return nil, opError("listen", err)
	case h.dead:
		return nil, opError("listen", syscall.ENETDOWN)
	case h.listeners[port] != nil:
		return nil, opError("listen", syscall.EADDRINUSE)
	}
	h.listeners[port] = &listener{host: h, addr: &net.TCPAddr{IP: h.ip, Port: port}}
	return h.listeners[port], nil
}

// resolve returns the name of the machine that a host name or IP address means.
func (h *Host) resolve(name string) string {
	ip := net.ParseIP(name)
	if name == "" || name == "localhost" || ip.IsLoopback() {
		return h.name
	}
	for _, other := range h.net.hosts {
		if other.ip.Equal(ip) {
			return other.name
		}
	}
	return name
}

// Dial implements peer.Network.
func (h *Host) Dial(ctx context.Context, address string) (net.Conn, error) {
	name, port, err := splitAddress(address)
	if err != nil {
		return nil, opError("dial", err)
	}
	n := h.net
	n.mu.Lock()
	defer n.mu.Unlock()
	way := route{link{h.name, h.resolve(name)}, port}
	if err := h.handshake(ctx, way); err != nil {
		return nil, opError("dial", err)
	}
	to := n.hosts[way.to]
	if to == nil || to.listeners[port] == nil || n.refused[way.link] {
		return nil, opError("dial", syscall.ECONNREFUSED)
	}
	l := to.listeners[port]
	c := &conn{net: n, host: h, addr: &net.TCPAddr{IP: h.ip, Port: n.ephemeralPort()}, route: way, dialling: true}
	c.peer = &conn{net: n, host: to, addr: l.addr, peer: c, route: way}
	n.conns[c], n.conns[c.peer] = struct{}{}, struct{}{}
	l.backlog = append(l.backlog, c.peer)
	to.dialled.wake()
	return c, nil
}

// handshake waits for one round trip to a machine.
func (h *Host) handshake(ctx context.Context, way route) error {
	n, name := h.net, way.to
	answered, givenUp := time.Now().Add(n.dialDelay+2*n.delay(h.name, name)), time.Now().Add(connectMax)
	for {
		to := n.hosts[name]
		switch {
		case ctx.Err() != nil:
			return ctx.Err()
		case !reached(answered):
			n.wait(&n.changed, answered, ctx.Done())
		case h.dead:
			return syscall.ENETDOWN
		case reached(givenUp):
			return syscall.ETIMEDOUT
		case h.frozen || n.cut[way.link] || n.cut[link{name, h.name}] || n.dropped[way] || (to != nil && to.silent):
			n.wait(&n.changed, givenUp, ctx.Done())
		default:
			return nil
		}
	}
}

type listener struct {
	host    *Host
	addr    *net.TCPAddr
	backlog []*conn
}

func (l *listener) Addr() net.Addr { return l.addr }

func (l *listener) isOpen() bool { return l.host.listeners[l.addr.Port] == l }

func (l *listener) Accept() (net.Conn, error) {
	n := l.host.net
	n.mu.Lock()
	defer n.mu.Unlock()
	for l.isOpen() {
		if len(l.backlog) > 0 && !l.host.frozen {
			c := l.backlog[0]
			l.backlog = l.backlog[1:]
			return c, nil
		}
		n.wait(&l.host.dialled, time.Time{}, nil)
	}
	return nil, opError("accept", net.ErrClosed)
}

func (l *listener) Close() error {
	l.host.change(func() {
		if l.isOpen() {
			delete(l.host.listeners, l.addr.Port)
		}
		for _, c := range l.backlog {
			c.shut(errReset)
		}
		l.backlog = nil
	})
	return nil
}
