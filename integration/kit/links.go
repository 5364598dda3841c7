package kit

import (
	"context"
	"fmt"
	"io"
	"net"
	"regexp"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

// Links is a Network with a TCP proxy in front of every listener. It cuts and slows
// the links between nodes and needs no privileges. Clients always get through.
type Links struct {
	t       testing.TB
	ctx     context.Context
	running sync.WaitGroup

	mu     sync.Mutex
	cuts   map[link]chan struct{} // closed by Heal
	delays map[link]time.Duration
	bytes  map[link]int64
}

// link is one direction between two nodes. Node 0 stands for clients.
type link struct{ from, to int32 }

// NewLinks returns a network without faults.
func NewLinks(t testing.TB) *Links {
	l := &Links{
		t:      t,
		ctx:    t.Context(),
		cuts:   map[link]chan struct{}{},
		delays: map[link]time.Duration{},
		bytes:  map[link]int64{},
	}
	t.Cleanup(l.running.Wait)
	return l
}

// Site implements Network.
func (l *Links) Site(node int32) Site {
	s := loopback{l.t}.Site(node)
	s.Client, s.Controller = l.proxy(node, s.BindClient), l.proxy(node, s.BindController)
	return s
}

// Cut holds back what one node sends to another, a close included, until Heal.
func (l *Links) Cut(from, to int32) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.cuts[link{from, to}] == nil {
		l.cuts[link{from, to}] = make(chan struct{})
	}
}

// Slow delays what one node sends to another, until Heal.
func (l *Links) Slow(from, to int32, delay time.Duration) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.delays[link{from, to}] = delay
}

// Heal ends all faults. Held bytes arrive late, as TCP's retransmissions do.
func (l *Links) Heal() {
	l.mu.Lock()
	defer l.mu.Unlock()
	for _, healed := range l.cuts {
		close(healed)
	}
	clear(l.cuts)
	clear(l.delays)
}

// Carried returns how many bytes one node has sent to another. Node 0 stands for clients.
func (l *Links) Carried(from, to int32) int64 {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.bytes[link{from, to}]
}

func (l *Links) proxy(node int32, target string) string {
	listener, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(l.t, err)
	context.AfterFunc(l.ctx, func() { _ = listener.Close() })
	l.running.Go(func() {
		for {
			c, err := listener.Accept()
			if err != nil {
				return
			}
			l.running.Go(func() { l.relay(c, node, target) })
		}
	})
	return listener.Addr().String()
}

// sender finds the node in the greeting that opens its connections, or in its certificate.
// TLS 1.2 sends that in the clear, in the client's second flight.
var sender = regexp.MustCompile(`(?:"node":|linked-node-)(\d+)`)

// LinkedName is the name that a node's certificate needs, so that Links can tell its connections.
func LinkedName(node int32) string { return fmt.Sprintf("linked-node-%d-of-test", node) }

// senderMax is how many of a connection's first bytes are searched for its sender.
const senderMax = 4 << 10

// origin reads a connection, and finds its sender meanwhile. 0 stands for a client.
type origin struct {
	io.Reader
	seen []byte
	node atomic.Int32
}

func (o *origin) Read(p []byte) (int, error) {
	n, err := o.Reader.Read(p)
	// Only TLS names the sender after the first read.
	if o.node.Load() == 0 && len(o.seen) < senderMax && (len(o.seen) == 0 || o.seen[0] == 0x16) {
		o.seen = append(o.seen, p[:min(n, senderMax)]...)
		if found := sender.FindSubmatch(o.seen); found != nil {
			node, _ := strconv.ParseInt(string(found[1]), 10, 32)
			o.node.Store(int32(node))
		}
	}
	return n, err
}

func (l *Links) relay(in net.Conn, to int32, target string) {
	defer in.Close()
	defer context.AfterFunc(l.ctx, func() { _ = in.Close() })()
	from, first := &origin{Reader: in}, make([]byte, 512)
	n, err := from.Read(first)
	if err != nil {
		return
	}
	there := func() link { return link{from.node.Load(), to} }
	back := func() link { return link{to, from.node.Load()} }
	l.cross(there(), n) // a handshake needs both directions
	l.cross(back(), 0)
	out, err := net.Dial("tcp", target)
	if err != nil {
		return
	}
	defer context.AfterFunc(l.ctx, func() { _ = out.Close() })()
	_, _ = out.Write(first[:n]) // the next read meets the error too
	l.running.Go(func() { l.pump(out, from, there) })
	l.pump(in, out, back)
}

func (l *Links) pump(dst io.WriteCloser, src io.Reader, way func() link) {
	defer dst.Close()
	buf := make([]byte, 64<<10)
	for {
		n, err := src.Read(buf)
		l.cross(way(), n)
		if _, werr := dst.Write(buf[:n]); err != nil || werr != nil {
			return
		}
	}
}

// cross counts bytes, and waits as long as they take over a link.
func (l *Links) cross(way link, bytes int) {
	l.mu.Lock()
	l.bytes[way] += int64(bytes)
	healed, delay := l.cuts[way], l.delays[way]
	l.mu.Unlock()
	time.Sleep(delay)
	if healed != nil {
		select {
		case <-healed:
		case <-l.ctx.Done():
		}
	}
}
