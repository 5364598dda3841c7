// Package memnet is an in-memory network that behaves like TCP. Every wait in it is
// durable, so it works inside a testing/synctest bubble, and outside one too.
//
//	network := memnet.New()
//	l, _ := network.Host("a").Listen(":9092")
//	c, _ := network.Host("b").Dial(ctx, "a:9092")
//
// A cut link loses nothing: the bytes wait and arrive after Repair, as retransmitted ones
// do. The package starts no goroutine.
package memnet

import (
	"net"
	"sync"
	"time"
)

// Net is a set of machines and the links between them. Make it inside the bubble
// that uses it. All methods may be called from several goroutines.
type Net struct {
	mu        sync.Mutex // guards the hosts, listeners and connections too
	hosts     map[string]*Host
	cut       map[link]bool
	dropped   map[route]bool
	refused   map[link]bool
	delays    map[link]time.Duration
	latency   time.Duration
	dialDelay time.Duration
	conns     map[*conn]struct{} // the open ends
	changed   signal             // wakes dials
	lastPort  int
}

type link struct{ from, to string }

// route is the way of a dial.
type route struct {
	link
	port int
}

// New returns a network without machines, whose links have no delay.
func New() *Net {
	return &Net{
		hosts:   map[string]*Host{},
		cut:     map[link]bool{},
		delays:  map[link]time.Duration{},
		dropped: map[route]bool{},
		refused: map[link]bool{},
		conns:   map[*conn]struct{}{},
	}
}

// Host returns the process that runs on a machine. After Kill or Vanish it returns a
// new one. A machine that was never named refuses connections.
func (n *Net) Host(name string) *Host {
	n.mu.Lock()
	defer n.mu.Unlock()
	old := n.hosts[name]
	if old != nil && !old.dead {
		return old
	}
	h := &Host{net: n, name: name, listeners: map[int]*listener{}}
	h.ip = net.IPv4(192, 0, 2, byte(len(n.hosts)+1))
	n.hosts[name] = h
	if old != nil {
		h.ip = old.ip
		old.reappear()
	}
	h.wake()
	return h
}

// Cut stops the traffic between two machines in both directions.
func (n *Net) Cut(a, b string) {
	n.change(func() { n.cut[link{a, b}], n.cut[link{b, a}] = true, true })
}

// CutOneWay stops the bytes from one machine to another. Open connections still carry
// bytes the other way. A new connection needs both directions.
func (n *Net) CutOneWay(from, to string) { n.change(func() { n.cut[link{from, to}] = true }) }

// Drop stops the traffic of the connections, open or new, that one machine dials to one
// port of another. All other connections between the two go on.
func (n *Net) Drop(from, to string, port int) {
	n.change(func() { n.dropped[route{link{from, to}, port}] = true })
}

// Refuse is a firewall that rejects the traffic between two machines. Open connections
// are reset, and new ones get ECONNREFUSED.
func (n *Net) Refuse(a, b string) {
	n.change(func() { n.refused[link{a, b}], n.refused[link{b, a}] = true, true })
	n.Reset(a, b)
}

// Slow delays the traffic between two machines by d in each direction.
func (n *Net) Slow(a, b string, d time.Duration) {
	n.change(func() { n.delays[link{a, b}], n.delays[link{b, a}] = d, d })
}

// SetLatency gives every link a base delay. With one, a loop of requests lets a fake
// clock advance.
func (n *Net) SetLatency(d time.Duration) { n.change(func() { n.latency = d }) }

// SetDialDelay makes every new connection take d longer, as slow DNS, TLS or logins do. Open ones stay fast.
func (n *Net) SetDialDelay(d time.Duration) { n.change(func() { n.dialDelay = d }) }

// Repair undoes Cut, CutOneWay and Slow between two machines.
func (n *Net) Repair(a, b string) {
	n.change(func() {
		for _, l := range []link{{a, b}, {b, a}} {
			delete(n.cut, l)
			delete(n.delays, l)
		}
	})
}

// RepairAll repairs every link, and undoes Drop and Refuse too.
func (n *Net) RepairAll() {
	n.change(func() {
		clear(n.cut)
		clear(n.dropped)
		clear(n.refused)
		clear(n.delays)
	})
}

// Reset breaks the open connections between two machines. Both ends see ECONNRESET.
func (n *Net) Reset(a, b string) {
	n.change(func() {
		for c := range n.conns {
			if l := (link{c.host.name, c.peer.host.name}); l == (link{a, b}) || l == (link{b, a}) {
				c.reset()
			}
		}
	})
}

func (n *Net) change(fn func()) {
	n.mu.Lock()
	defer n.mu.Unlock()
	fn()
	n.wakeAll()
}

func (n *Net) wakeAll() {
	n.changed.wake()
	for c := range n.conns {
		c.changed.wake()
	}
}

func (n *Net) delay(from, to string) time.Duration { return n.latency + n.delays[link{from, to}] }

func (n *Net) ephemeralPort() int {
	n.lastPort++
	return 32768 + n.lastPort%32768
}

// signal is a condition variable whose wait can end by time or cancellation.
type signal struct{ ch chan struct{} }

func (s *signal) wake() {
	if s.ch != nil {
		close(s.ch)
		s.ch = nil
	}
}

// wait releases n.mu until s is woken, done is closed, or a non-zero until is reached.
func (n *Net) wait(s *signal, until time.Time, done <-chan struct{}) {
	if s.ch == nil {
		s.ch = make(chan struct{})
	}
	woken := s.ch
	n.mu.Unlock()
	defer n.mu.Lock()
	var expired <-chan time.Time
	if !until.IsZero() {
		timer := time.NewTimer(time.Until(until))
		defer timer.Stop()
		expired = timer.C
	}
	select {
	case <-woken:
	case <-expired:
	case <-done:
	}
}

// reached reports whether t is set and not in the future.
func reached(t time.Time) bool { return !t.IsZero() && !time.Now().Before(t) }

// earlier returns the earlier of two times, where zero means never.
func earlier(a, b time.Time) time.Time {
	if a.IsZero() || (!b.IsZero() && b.Before(a)) {
		return b
	}
	return a
}
