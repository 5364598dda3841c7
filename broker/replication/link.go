package replication

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"net"
	"os"
	"sync/atomic"
	"time"

	"strandline/broker/wire"
)

var (
	errReadInterrupted = errors.New("the read was interrupted")
	errIdleTimeout     = errors.New("the connection has been silent for too long")
)

const (
	frameLengthBytes = 4
	// preallocBytesMax bounds the memory allocated for a frame on the basis of its length prefix, before the data
	// arrives.
	preallocBytesMax = 2 << 20
	// smallFramesToShrink is after how many consecutive small frames a connection gives up a buffer that has grown
	// beyond preallocBytesMax. Otherwise every connection would keep the memory of its last catching up.
	smallFramesToShrink = 64
	// idleChecksPerTimeout is how many consecutive checks without traffic make up a connection's idle timeout. Counting
	// checks instead of elapsed time keeps a pause of this process from being mistaken for a silent peer.
	idleChecksPerTimeout = 4
)

// frameConn is a connection that a single goroutine reads. Local events interrupt its blocking read, so that it can
// write too, and a fetch round trip needs no switch between goroutines.
type frameConn struct {
	conn net.Conn
	ctx  context.Context // ends with the link
	end  context.CancelCauseFunc
	// progress rises whenever bytes pass.
	progress atomic.Uint64
	woken    atomic.Bool

	buf  *wire.Buffer // B holds what has been received
	used int          // bytes of buf that nextFrame has returned
	// smallFrames counts the frames since the last one above preallocBytesMax.
	smallFrames int
}

// newFrameConn takes over conn. It is closed when ctx ends or the peer is silent.
func (m *Manager) newFrameConn(ctx context.Context, conn net.Conn) *frameConn {
	l := &frameConn{conn: conn, buf: wire.GetBuffer(4 << 10)}
	l.ctx, l.end = context.WithCancelCause(ctx)
	m.wg.Go(func() { l.closeWhenIdle(m.cfg.idleTimeout()) })
	return l
}

func (f *frameConn) closeWhenIdle(timeout time.Duration) {
	defer func() { _ = f.conn.Close() }()
	tick := time.NewTicker(timeout / idleChecksPerTimeout)
	defer tick.Stop()
	var seen uint64
	for still := 0; still < idleChecksPerTimeout; {
		select {
		case <-tick.C:
		case <-f.ctx.Done():
			return
		}
		still++
		if now := f.progress.Load(); now != seen {
			seen, still = now, 0
		}
	}
	f.end(errIdleTimeout)
}

// wake makes the current or the next read return errReadInterrupted. Any goroutine may call it.
func (f *frameConn) wake() {
	if !f.woken.Swap(true) {
		_ = f.conn.SetReadDeadline(time.Unix(1, 0))
	}
}

// nextFrame returns a frame, which is valid until the next call. After errReadInterrupted, the next
// call continues with the same frame.
func (f *frameConn) nextFrame() ([]byte, error) {
	if f.used > 0 {
		f.dropFrame()
	}
	if err := f.fill(frameLengthBytes); err != nil {
		return nil, err
	}
	size := int(int32(binary.BigEndian.Uint32(f.buf.B)))
	if size < 0 {
		return nil, fmt.Errorf("%w: %d bytes", wire.ErrFrameSize, size)
	}
	if err := f.fill(frameLengthBytes + size); err != nil {
		return nil, err
	}
	f.used = frameLengthBytes + size
	return f.buf.B[frameLengthBytes:f.used], nil
}

// dropFrame removes the frame that nextFrame has returned from the buffer.
func (f *frameConn) dropFrame() {
	f.smallFrames++
	if f.used > preallocBytesMax {
		f.smallFrames = 0
	}
	if f.smallFrames == smallFramesToShrink && cap(f.buf.B) > 2*preallocBytesMax {
		f.replaceBuffer(0).Free()
		return
	}
	f.buf.B, f.used = f.buf.B[:copy(f.buf.B, f.buf.B[f.used:])], 0
}

func (f *frameConn) fill(n int) error {
	for len(f.buf.B) < n {
		if room := cap(f.buf.B); room < n && (room < preallocBytesMax || room == len(f.buf.B)) {
			f.replaceBuffer(min(n, max(preallocBytesMax, 2*room))).Free()
		}
		b := f.buf.B
		got, err := f.conn.Read(b[len(b):cap(b)])
		f.buf.B = b[:len(b)+got]
		switch {
		case got > 0:
			f.progress.Add(1)
		case errors.Is(err, os.ErrDeadlineExceeded):
			if err := f.conn.SetReadDeadline(time.Time{}); err != nil {
				return err
			}
			f.woken.Store(false)
			return errReadInterrupted
		case err != nil:
			return err
		}
	}
	return nil
}

// replaceBuffer moves the unread bytes to a buffer of at least n bytes. It returns the
// old buffer, which still holds the last frame.
func (f *frameConn) replaceBuffer(n int) *wire.Buffer {
	old := f.buf
	f.buf = wire.GetBuffer(n)
	f.buf.B, f.used = append(f.buf.B, old.B[f.used:]...), 0
	return old
}

// close closes the connection and returns the first error that ended it.
func (f *frameConn) close(cause error) error {
	f.end(cause)
	f.buf.Free()
	return context.Cause(f.ctx)
}
