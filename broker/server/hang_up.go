package server

import (
	"errors"
	"io"
	"net"
	"syscall"
	"time"

	"strandline/broker/api"
	"strandline/internal/chans"
	"strandline/internal/peer"
)

const (
	// reasonMisdirected closes a connection that has written with acks=0 to a broker that is not the leader (S11).
	reasonMisdirected = "not_leader"

	// A hang-up waits for more bytes until none has come for hangUpQuiet, but no longer than hangUpWaitMax.
	hangUpQuiet   = 20 * time.Millisecond
	hangUpWaitMax = 100 * time.Millisecond
	// It then reads on while bytes are waiting, up to these hard bounds.
	hangUpTimeMax  = time.Second
	hangUpBytesMax = 8 << 20

	hangUpReadBytes = 32 << 10
	// hungUpStopMax is how long a stop lets a hung-up connection store and relay its writes.
	hungUpStopMax = time.Second
)

// hangUp ends the connection of a producer with acks=0 without dropping the writes that are on their way (S11). It
// keeps their bytes, and the reader goes on with those.
//
// It first ends the outgoing stream, so that a client which watches its connection stops writing and closes it. sarama
// and kafka-go learn only from a failed write. After an orderly close, their next write would still succeed, and be
// lost. So the end is a reset.
func (c *conn) hangUp() {
	c.hungUp = true
	c.stopResponding()
	socket := socketOf(c.nc)
	// TLS sends no alert, which could wait behind a response that the client does not read.
	if half, ok := socket.(interface{ CloseWrite() error }); ok {
		_ = half.CloseWrite()
	}
	rest := lastBytes{
		stream:      c.input,
		setDeadline: socket.SetReadDeadline,
		waiting:     func() bool { return hasUnread(socket) },
		keep:        c.keepHungUpBytes,
	}.read()
	peer.Reset(socket)
	buffered, _ := io.ReadAll(c.input) // what TLS has already taken from the socket
	c.input.endWith(append(rest, buffered...))
	c.server.spawn("hang-up", c.endSoonAfterStop)
}

// hangUpAtStop hangs up if the server is stopping and the client writes with acks=0. It reports whether it did. Any
// requests in flight are answered first (S10).
func (c *conn) hangUpAtStop() bool {
	if c.hungUp || !c.writesUnacked || !c.isDraining() {
		return false
	}
	if c.flush() == nil {
		_ = c.queue.wait(c.ctx, (*responseQueue).mayStartExclusive)
	}
	c.hangUp()
	return true
}

// afterRequest hangs up or relays if a request calls for it, and returns the error that ends the reading. A failed write
// does not end a hung-up connection: its client already knows, and its later writes may succeed.
func (c *conn) afterRequest(err error) error {
	misdirected := errors.Is(err, api.ErrMisdirected)
	if misdirected && !c.hungUp {
		c.reason.CompareAndSwap(nil, new(reasonMisdirected))
		c.hangUp()
	}
	if c.info.Relay.Full() {
		c.info.Relay.Send(c.ctx)
	}
	if misdirected || (c.hungUp && errors.Is(err, api.ErrFailedWithoutResponse)) {
		return nil
	}
	return err
}

// endSoonAfterStop keeps a leader that does not answer a relay from delaying a stop.
func (c *conn) endSoonAfterStop() {
	select {
	case <-c.ctx.Done():
	case <-c.server.draining:
		chans.Sleep(c.ctx, hungUpStopMax)
		c.cancel()
	}
}

// keepHungUpBytes counts bytes that a hang-up has read, and reports whether all hung-up connections may keep more.
// These bytes take no lease, because the large requests among them will need one.
func (c *conn) keepHungUpBytes(n int) (more bool) {
	c.hungUpBytes += int64(n)
	all := c.server.hungUpBytes.Add(int64(n))
	return c.server.cfg.RequestMemory <= 0 || all < c.server.cfg.RequestMemory
}

// lastBytes reads what a client sends until it has noticed a hang-up.
type lastBytes struct {
	stream      io.Reader
	setDeadline func(time.Time) error
	waiting     func() bool             // whether a read would find bytes at once
	keep        func(n int) (more bool) // is told of each read, and may end the reading
}

// read returns the bytes. Short of the hard bounds, the clock alone does not end it: on a busy machine, the time can be
// over before the first read, and everything in the socket would be lost.
func (l lastBytes) read() (rest []byte) {
	began := time.Now()
	heard := began
	b := make([]byte, hangUpReadBytes)
	for len(rest) < hangUpBytesMax && time.Since(began) < hangUpTimeMax {
		wait := min(hangUpQuiet-time.Since(heard), hangUpWaitMax-time.Since(began))
		if wait <= 0 && !l.waiting() {
			break
		}
		if wait <= 0 {
			wait = hangUpQuiet // a read after its deadline would take nothing
		}
		_ = l.setDeadline(time.Now().Add(wait))
		n, err := l.stream.Read(b[:min(len(b), hangUpBytesMax-len(rest))])
		rest = append(rest, b[:n]...)
		if n > 0 {
			heard = time.Now()
		}
		if more := l.keep(n); !more || (err != nil && !isDeadlineError(err)) {
			break
		}
	}
	return rest
}

// hasUnread reports whether a socket has received bytes that nobody has read. It is false if that is unknown.
func hasUnread(socket net.Conn) (has bool) {
	tcp, ok := socket.(syscall.Conn)
	if !ok {
		return false
	}
	raw, err := tcp.SyscallConn()
	if err != nil {
		return false
	}
	_ = raw.Control(func(fd uintptr) {
		n, _, _ := syscall.Recvfrom(int(fd), make([]byte, 1), syscall.MSG_PEEK) // Go's sockets never block
		has = n > 0
	})
	return has
}
