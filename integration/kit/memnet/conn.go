package memnet

import (
	"bytes"
	"io"
	"net"
	"os"
	"syscall"
	"time"
)

// bufferBytes is how much may be unread before a write waits. A write is never split.
const bufferBytes = 1 << 20

var errReset = opError("read", syscall.ECONNRESET)

// packet is the unread part of one write.
type packet struct {
	data    []byte
	arrival time.Time
}

// conn is one end of a connection.
type conn struct {
	net  *Net
	host *Host
	addr net.Addr
	peer *conn
	// route is the same at both ends.
	route route
	// firstWrite is kept only at the dialling end.
	dialling   bool
	firstWrite []byte
	deaf       bool // nothing reaches this end any more

	inbox      []packet
	inboxBytes int
	end        error     // what a read returns after the inbox, once the peer has closed
	endAt      time.Time // when that news arrives
	closed     bool

	readDeadline, writeDeadline time.Time
	changed                     signal
}

// hears reports whether bytes of the peer reach this end now.
func (c *conn) hears() bool {
	from := c.peer.host
	return !c.deaf && !c.host.frozen && !from.frozen && !from.silent && !c.net.cut[link{from.name, c.host.name}] &&
		!c.net.dropped[c.route]
}

// arrival returns when something that is sent now reaches the peer.
func (c *conn) arrival() time.Time {
	return time.Now().Add(c.net.delay(c.host.name, c.peer.host.name))
}

func (c *conn) Read(p []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for {
		var next time.Time
		switch {
		case c.closed:
			return 0, opError("read", net.ErrClosed)
		case reached(c.readDeadline):
			return 0, opError("read", os.ErrDeadlineExceeded)
		case len(p) == 0:
			return 0, nil
		case !c.hears():
		case len(c.inbox) > 0:
			if next = c.inbox[0].arrival; reached(next) {
				return c.take(p), nil
			}
		case reached(c.endAt):
			return 0, c.end
		default:
			next = c.endAt
		}
		c.net.wait(&c.changed, earlier(next, c.readDeadline), nil)
	}
}

// take moves the bytes that have arrived into p.
func (c *conn) take(p []byte) (taken int) {
	for taken < len(p) && len(c.inbox) > 0 && reached(c.inbox[0].arrival) {
		first := &c.inbox[0]
		n := copy(p[taken:], first.data)
		taken += n
		if first.data = first.data[n:]; len(first.data) == 0 {
			c.inbox = c.inbox[1:]
		}
	}
	if c.inboxBytes >= bufferBytes {
		c.peer.changed.wake()
	}
	c.inboxBytes -= taken
	return taken
}

func (c *conn) Write(p []byte) (int, error) {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	for {
		var brokenAt time.Time
		if c.end != nil && c.hears() {
			c.hangUp(c.end, c.arrival()) // a write finds out before the keep-alive probe does
			brokenAt = c.endAt
		}
		switch {
		case c.closed:
			return 0, opError("write", net.ErrClosed)
		case reached(c.writeDeadline):
			return 0, opError("write", os.ErrDeadlineExceeded)
		case reached(brokenAt):
			return 0, opError("write", syscall.EPIPE)
		case len(p) == 0 || c.peer.end != nil: // after a reset, nothing more arrives
			return len(p), nil
		case c.peer.inboxBytes < bufferBytes:
			if len(c.peer.inbox) == 0 {
				c.peer.changed.wake()
			}
			c.peer.inbox = append(c.peer.inbox, packet{bytes.Clone(p), c.arrival()})
			c.peer.inboxBytes += len(p)
			if c.dialling && c.firstWrite == nil {
				c.firstWrite = bytes.Clone(p)
			}
			c.host.writes++
			return len(p), nil
		}
		c.net.wait(&c.changed, earlier(brokenAt, c.writeDeadline), nil)
	}
}

// hangUp tells this end that the connection is over.
func (c *conn) hangUp(cause error, at time.Time) {
	if c.end == nil {
		c.end = cause
	}
	c.endAt = earlier(c.endAt, at)
	c.changed.wake()
}

// shut closes this end. The peer reads cause after the bytes that are on their way.
func (c *conn) shut(cause error) {
	c.closed, c.inbox, c.inboxBytes = true, nil, 0
	delete(c.net.conns, c)
	c.changed.wake()
	c.peer.hangUp(cause, c.arrival())
}

func (c *conn) update(op string, fn func()) error {
	c.net.mu.Lock()
	defer c.net.mu.Unlock()
	if c.closed {
		return opError(op, net.ErrClosed)
	}
	fn()
	c.changed.wake()
	return nil
}

func (c *conn) Close() error         { return c.update("close", func() { c.shut(io.EOF) }) }
func (c *conn) LocalAddr() net.Addr  { return c.addr }
func (c *conn) RemoteAddr() net.Addr { return c.peer.addr }

func (c *conn) SetDeadline(t time.Time) error {
	return c.update("set", func() { c.readDeadline, c.writeDeadline = t, t })
}

func (c *conn) SetReadDeadline(t time.Time) error {
	return c.update("set", func() { c.readDeadline = t })
}

func (c *conn) SetWriteDeadline(t time.Time) error {
	return c.update("set", func() { c.writeDeadline = t })
}
