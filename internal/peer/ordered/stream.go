package ordered

import (
	"bufio"
	"context"
	"encoding/binary"
	"io"
	"net"
	"slices"
	"sync"

	"strandline/internal/chans"
	"strandline/internal/varint"
)

const (
	frameHeaderBytes = 12
	// reusedBufferBytesMax bounds the buffers that a stream keeps.
	reusedBufferBytesMax = 64 << 10
)

// stream is one end of a connection. Frames that are queued during a write are batched into the
// next write.
type stream struct {
	ctx      context.Context
	end      context.CancelFunc
	filled   chan struct{} // wakes the writer when frames are queued; capacity 1
	bytesMax int

	mu  sync.Mutex
	out []byte
}

func newStream(ctx context.Context, bytesMax int) *stream {
	s := &stream{filled: make(chan struct{}, 1), bytesMax: bytesMax}
	s.ctx, s.end = context.WithCancel(ctx)
	return s
}

// send queues a frame. It does not block.
func (s *stream) send(id uint64, b BodyAppender) {
	s.mu.Lock()
	defer s.mu.Unlock()
	at := len(s.out)
	if at > s.bytesMax {
		s.end()
		return
	}
	s.out = b(binary.BigEndian.AppendUint64(append(s.out, 0, 0, 0, 0), id))
	binary.BigEndian.PutUint32(s.out[at:], uint32(len(s.out)-at-frameHeaderBytes))
	chans.Signal(s.filled)
}

// write writes the queued frames until the stream ends.
func (s *stream) write(c net.Conn) {
	defer s.end()
	var frames []byte
	for s.ctx.Err() == nil {
		select {
		case <-s.filled:
		case <-s.ctx.Done():
			return
		}
		s.mu.Lock()
		frames, s.out = s.out, resetOrDropBuffer(frames)
		s.mu.Unlock()
		if len(frames) == 0 {
			continue
		}
		if _, err := c.Write(frames); err != nil {
			return
		}
	}
}

// read calls handle for each frame until the stream ends or a frame is malformed. Then it closes the connection.
func (s *stream) read(c net.Conn, handle func(id uint64, in *varint.Reader)) {
	defer s.end()
	context.AfterFunc(s.ctx, func() { _ = c.Close() })
	r := bufio.NewReader(c)
	var head [frameHeaderBytes]byte
	var frame []byte
	for {
		_, err := io.ReadFull(r, head[:])
		size := binary.BigEndian.Uint32(head[:])
		if err != nil || int64(size) > int64(s.bytesMax) {
			return
		}
		frame = slices.Grow(resetOrDropBuffer(frame), int(size))[:size]
		if _, err := io.ReadFull(r, frame); err != nil {
			return
		}
		in := varint.NewReader(frame)
		handle(binary.BigEndian.Uint64(head[4:]), in)
		if in.Failed() {
			return
		}
	}
}

// resetOrDropBuffer empties a buffer, or drops a large one.
func resetOrDropBuffer(b []byte) []byte {
	if cap(b) > reusedBufferBytesMax {
		return nil
	}
	return b[:0]
}
