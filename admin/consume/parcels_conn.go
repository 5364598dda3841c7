package consume

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// PackedResponseBytesMax is what a client must accept of a Packer. The smallest batches take over twice their size.
const PackedResponseBytesMax = 1 << 30

// frameSizeBytes is the size of the length before each request and response.
const frameSizeBytes = 4

// noSessionEpoch marks a Fetch that neither uses nor opens a session.
const noSessionEpoch = -1

// Wrap returns a connection to a broker whose Fetch responses have parcels. Each Write must be one whole request, as
// the client library's are.
func (p *Packer) Wrap(broker net.Conn) net.Conn {
	return &packingConn{Conn: broker, packer: p, fetches: map[int32]int16{}}
}

type packingConn struct {
	net.Conn
	packer *Packer

	mu sync.Mutex
	// fetches has the version of each unanswered Fetch, by correlation id.
	fetches map[int32]int16
	// fetching is set from the first Fetch on. The client gives its Fetches a connection of their own, and ends its login
	// before the first.
	fetching bool

	// Only Read uses these. unread is the rest of the response in buffer.
	buffer *[]byte
	unread []byte
}

var responseBuffers = sync.Pool{New: func() any { return new([]byte) }}

func (c *packingConn) Write(request []byte) (int, error) {
	r := kbin.Reader{Src: request}
	r.Span(frameSizeBytes)
	if kmsg.Key(r.Int16()) != kmsg.Fetch {
		return c.Conn.Write(request)
	}
	fetch := kmsg.FetchRequest{Version: r.Int16()}
	id := r.Int32()
	r.NullableString() // the client's id
	if fetch.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	headerBytes := len(request) - len(r.Src)
	if err := fetch.ReadFrom(r.Src); err != nil {
		return 0, fmt.Errorf("reading the client's own Fetch request: %w", err)
	}
	for _, t := range fetch.Topics {
		for i, p := range t.Partitions {
			c.packer.positions.Store(p.Partition, p.FetchOffset)
			setEnd(&t.Partitions[i], c.packer.nextWanted(p.Partition, p.FetchOffset).End)
		}
	}
	c.mu.Lock()
	c.fetches[id], c.fetching = fetch.Version, true
	c.mu.Unlock()
	if fetch.SessionEpoch != noSessionEpoch { // a broker takes the ends only outside a session
		return c.Conn.Write(request)
	}
	withEnds := fetch.AppendTo(slices.Clone(request[:headerBytes]))
	binary.BigEndian.PutUint32(withEnds, uint32(len(withEnds)-frameSizeBytes))
	if _, err := c.Conn.Write(withEnds); err != nil {
		return 0, err
	}
	return len(request), nil
}

func (c *packingConn) Read(p []byte) (int, error) {
	c.mu.Lock()
	fetching := c.fetching
	c.mu.Unlock()
	if !fetching {
		return c.Conn.Read(p)
	}
	if len(c.unread) == 0 {
		if err := c.readResponse(); err != nil {
			return 0, err
		}
	}
	n := copy(p, c.unread)
	if c.unread = c.unread[n:]; len(c.unread) == 0 {
		responseBuffers.Put(c.buffer)
		c.buffer, c.unread = nil, nil
	}
	return n, nil
}

// readResponse sets buffer and unread to the next response.
func (c *packingConn) readResponse() error {
	var prefix [frameSizeBytes]byte
	if _, err := io.ReadFull(c.Conn, prefix[:]); err != nil {
		return err
	}
	size := int(binary.BigEndian.Uint32(prefix[:]))
	if size > PackedResponseBytesMax {
		return errors.New("the broker's response claims over 1 GiB")
	}
	c.buffer = responseBuffers.Get().(*[]byte)
	frame := append(slices.Grow((*c.buffer)[:0], withParcels(size)), prefix[:]...)[:frameSizeBytes+size]
	if _, err := io.ReadFull(c.Conn, frame[frameSizeBytes:]); err != nil {
		return err
	}
	*c.buffer = c.pack(frame)
	c.unread = *c.buffer
	return nil
}

// withParcels is the usual size of a response after packing.
func withParcels(size int) int { return frameSizeBytes + size + size/16 }

// pack overwrites a Fetch response with its packed form. It leaves other responses as they are, and so the client finds
// the fault in one that does not parse.
func (c *packingConn) pack(frame []byte) []byte {
	r := kbin.Reader{Src: frame[frameSizeBytes:]}
	id := r.Int32()
	c.mu.Lock()
	version, isFetch := c.fetches[id]
	delete(c.fetches, id)
	c.mu.Unlock()
	response := kmsg.FetchResponse{Version: version}
	if response.IsFlexible() {
		kmsg.SkipTags(&r)
	}
	if !isFetch || response.ReadFrom(r.Src) != nil {
		return frame
	}
	// The batches lie in the frame, so they are packed into another buffer before the frame is overwritten.
	scratch := responseBuffers.Get().(*[]byte)
	defer responseBuffers.Put(scratch)
	packed := slices.Grow((*scratch)[:0], withParcels(len(frame)))
	for _, t := range response.Topics {
		for i, p := range t.Partitions {
			start := len(packed)
			packed = c.packer.appendPacked(packed, p.Partition, p.RecordBatches)
			t.Partitions[i].RecordBatches = packed[start:]
		}
	}
	*scratch = packed
	// Only the values of unknown tags still lie in the frame, and the client ignores them.
	frame = response.AppendTo(frame[:len(frame)-len(r.Src)])
	binary.BigEndian.PutUint32(frame, uint32(len(frame)-frameSizeBytes))
	return frame
}
