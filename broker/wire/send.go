package wire

import (
	"errors"
	"fmt"
	"io"
	"net"
	"sync/atomic"
	"syscall"

	"strandline/internal/disk"
)

// ErrShortRegion means that a file ended before the region that was being sent.
// The length of the frame is already on the wire, so the connection must end.
var ErrShortRegion = errors.New("file ended before the region being sent")

// SendPath labels how the bytes of a region reached the socket, for Stats.
type SendPath uint8

// The ways in which a region can reach the socket.
const (
	SendfilePath SendPath = iota
	CopyPath
)

// Stats counts the bytes of regions sent, by tier and path.
type Stats struct{ bytes [2][2]atomic.Int64 }

func (s *Stats) add(tier Tier, path SendPath, n int64) { s.bytes[tier][path].Add(n) }

// Bytes returns the bytes sent so far.
func (s *Stats) Bytes(tier Tier, path SendPath) int64 { return s.bytes[tier][path].Load() }

const (
	cachedChunkBytes = 1 << 20   // bytes per sendfile call from the page cache
	diskChunkBytes   = 256 << 10 // bytes per sendfile call from disk
	copyBufferBytes  = 256 << 10 // buffer size without sendfile
)

// Sender writes Outs to one connection: by sendfile where the system and the
// connection allow it, else by copying. It is used by one goroutine at a time.
type Sender struct {
	conn     net.Conn
	raw      syscall.RawConn // nil if sendfile cannot be used
	gate     *DiskReadLimiter
	stats    *Stats
	progress *atomic.Uint64
	corkOne  bool // set TCP_CORK even for a response with a single region

	// The Out being sent and the progress in it, for sendUntilBlocked.
	out        *Out
	next       int // region to be sent next
	sentBytes  int // bytes of out.Buf sent so far
	sentRegion int64
	checked    int64 // the region is known to be in the page cache up to here
	corked     bool
	err        error
	stepFn     func(fd uintptr) bool
}

// NewSender returns a Sender for conn. gate limits concurrent disk reads, and stats counts the bytes sent from files.
// progress is incremented whenever the connection accepts bytes, so that the server can tell a slow client from a dead
// one.
func NewSender(conn net.Conn, gate *DiskReadLimiter, stats *Stats, progress *atomic.Uint64) *Sender {
	s := &Sender{conn: conn, gate: gate, stats: stats, progress: progress}
	if canSendfile {
		if tcp, ok := conn.(*net.TCPConn); ok {
			if raw, err := tcp.SyscallConn(); err == nil {
				s.raw = raw
			}
		}
	}
	s.stepFn = s.sendUntilBlocked
	return s
}

// AlwaysCork sets TCP_CORK even for a response with a single file region, so that the trailing bytes share the region's
// last packet. It costs two system calls, and saves a packet and a wake-up of the receiver.
func (s *Sender) AlwaysCork() { s.corkOne = true }

// Send writes everything in o and empties it. After an error the connection is
// of no more use (W2). The regions are released either way (W1).
func (s *Sender) Send(o *Out) error {
	defer o.Discard()
	if o.frame >= 0 {
		return errors.New("wire: a frame is not complete")
	}
	if len(o.regions) == 0 {
		return s.write(o.Buf)
	}
	if s.raw == nil {
		return s.copyAll(o)
	}
	s.out = o
	s.next = 0
	s.sentBytes = 0
	s.sentRegion = 0
	s.checked = 0
	s.err = nil
	err := s.raw.Write(s.stepFn)
	s.out = nil
	if s.err != nil {
		err = s.err
	}
	if err != nil {
		return fmt.Errorf("send of file regions: %w", err)
	}
	return nil
}

func (s *Sender) write(b []byte) error {
	for len(b) > 0 {
		n, err := s.conn.Write(b[:min(len(b), cachedChunkBytes)])
		if n > 0 {
			s.progress.Add(1)
		}
		if err != nil {
			return err
		}
		b = b[n:]
	}
	return nil
}

// copyAll sends o without sendfile.
func (s *Sender) copyAll(o *Out) error {
	size := min(o.Bytes(), copyBufferBytes)
	buffer := GetBuffer(size)
	defer buffer.Free()
	w := gatherer{sender: s, buf: buffer.B[:0:size]}
	from := 0
	for i := range o.regions {
		s.verifyOrWithdraw(o, i) // before the partition's error code is sent
		p := &o.regions[i]
		if err := w.addBytes(o.Buf[from:p.at]); err != nil {
			return err
		}
		from = p.at
		if err := w.addRegion(p); err != nil {
			return err
		}
		s.stats.add(p.tier, CopyPath, p.region.Bytes)
		p.release()
	}
	if err := w.addBytes(o.Buf[from:]); err != nil {
		return err
	}
	return w.flush()
}

// gatherer fills one buffer before each write, so that many small regions need only a few TLS records.
type gatherer struct {
	sender *Sender
	buf    []byte
}

func (g *gatherer) flush() error {
	full := g.buf
	g.buf = g.buf[:0]
	return g.sender.write(full)
}

// extend adds room for up to n bytes to the buffer, and returns that room.
func (g *gatherer) extend(n int64) ([]byte, error) {
	if len(g.buf) == cap(g.buf) {
		if err := g.flush(); err != nil {
			return nil, err
		}
	}
	used := len(g.buf)
	g.buf = g.buf[:min(int64(used)+n, int64(cap(g.buf)))]
	return g.buf[used:], nil
}

func (g *gatherer) addBytes(data []byte) error {
	// Bytes that fill a write by themselves need no copy. A larger write would hide a slow client's progress.
	for len(data) >= copyBufferBytes {
		if err := g.flush(); err != nil {
			return err
		}
		if err := g.sender.write(data[:copyBufferBytes]); err != nil {
			return err
		}
		data = data[copyBufferBytes:]
	}
	for len(data) > 0 {
		room, err := g.extend(int64(len(data)))
		if err != nil {
			return err
		}
		data = data[copy(room, data):]
	}
	return nil
}

func (g *gatherer) addRegion(p *placedRegion) error {
	if data, ok := p.region.InMemory(); ok && p.region.Verifier == nil {
		return g.addBytes(data)
	}
	for off := int64(0); off < p.region.Bytes; {
		room, err := g.extend(p.region.Bytes - off)
		if err != nil {
			return err
		}
		if err := g.sender.readRegion(p.region, room, off); err != nil {
			return err
		}
		if err := p.verifyIfNeeded(off, int64(len(room))); err != nil {
			return err
		}
		off += int64(len(room))
	}
	return nil
}

// readRegion fills b from offset off of the region. A read that may block on the disk
// takes a DiskReadLimiter slot.
func (s *Sender) readRegion(r disk.Region, b []byte, off int64) error {
	if !r.Resident && !inPageCache(r, off, int64(len(b))) {
		defer s.gate.acquire(r)()
	}
	n, err := r.ReadAt(b, off)
	if n == len(b) {
		return nil
	}
	if err == nil || errors.Is(err, io.EOF) {
		err = ErrShortRegion
	}
	// This response can no longer carry the error. Record it for the file's next
	// reader.
	r.Handle.Fail(err)
	return err
}

// inPageCache reports whether n bytes of the region, from off on, can be read without the disk.
func inPageCache(r disk.Region, off, n int64) bool {
	return disk.InPageCache(r.Handle.File(), r.Position+off, n)
}
