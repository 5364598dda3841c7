package source

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
	"sync"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/wire"
)

const (
	// MaxResponseBytes bounds a response. It leaves room for a batch of 100 MiB.
	MaxResponseBytes = 128 << 20
	// maxHandshakeBytes bounds a response that has no shape.
	maxHandshakeBytes = 64 << 10
	// firstMetadataThatOnlyReads is the first version that can forbid the automatic creation of topics.
	firstMetadataThatOnlyReads = 4
)

// ErrResponseTooLarge means that the source announced a response above the limit.
var ErrResponseTooLarge = errors.New("the source's response is too large")

// responseShapes lists the only APIs that are sent to a source. None of them writes (mirror M9).
var responseShapes = map[kmsg.Key]wire.Shape{
	kmsg.ApiVersions:      nil,
	kmsg.SASLHandshake:    nil,
	kmsg.SASLAuthenticate: nil,

	kmsg.Fetch: wire.ParseShape(
		"i32@1 i16@7 i32@7 [ str@0-12 uuid@13 [ i32 i16 i64 i64@4 i64@5 [ i64 i64 ]@4 i32@11 bytes? ] ]"),
	kmsg.ListOffsets: wire.ParseShape("i32@2 [ str [ i32 i16 ( i64 )@0-0 i64@1 i64@1 i32@4 ] ]"),
	kmsg.Metadata: wire.ParseShape(`i32@3 [ i32 str i32 str?@1 ] str?@2 i32@1
		[ i16 str? uuid@10 i8@1 [ i16 i32 i32 i32@7 ( i32 ) ( i32 ) ( i32 )@5 ] i32@8 ] i32@8-10 i16@13`),
	kmsg.OffsetFetch: wire.ParseShape(`i32@3 [ str [ i32 i64 i32@5 str? i16 ] ]@0-7 i16@2-7
		[ str [ str@8-9 uuid@10 [ i32 i64 i32 str? i16 ] ] i16 ]@8`),
	kmsg.FindCoordinator: wire.ParseShape(
		"i32@1 i16@0-3 str?@1-3 i32@0-3 str@0-3 i32@0-3 [ str i32 str i32 i16 str? ]@4",
	),
	kmsg.DescribeGroups: wire.ParseShape(
		"i32@1 [ i16 str?@6 str str str str [ str str?@4 str str bytes bytes ] i32@3 ]",
	),
	kmsg.ListGroups:      wire.ParseShape("i32@1 i16 [ str str str@4 str@5 ]"),
	kmsg.DescribeACLs:    wire.ParseShape("i32 i16 str? [ i8 str i8@1 [ str str i8 i8 ] ]"),
	kmsg.DescribeConfigs: wire.ParseShape("i32 [ i16 str? i8 str [ str str? i8 i8 i8 [ str str? i8 ]@1 i8@3 str?@3 ] ]"),

	kmsg.DescribeCluster:              wire.ParseShape("i32 i16 str? i8@1 str i32 [ i32 str i32 str? i8@2 ] i32"),
	kmsg.DescribeClientQuotas:         wire.ParseShape("i32 i16 str? [ [ str str? ] [ str i64 ] ]"),
	kmsg.DescribeUserSCRAMCredentials: wire.ParseShape("i32 i16 str? [ str i16 str? [ i8 i32 ] ]"),
	kmsg.ListTransactions:             wire.ParseShape("i32 i16 ( str ) [ str i64 str ]"),
	kmsg.ListConfigResources:          wire.ParseShape("i32 i16 [ str i8@1 ]"),
	kmsg.DescribeShareGroupOffsets: wire.ParseShape(
		"i32 [ str [ str uuid [ i32 i64 i32 i64@1 i16 str? ] ] i16 str? ]",
	),
}

// guardedConn lies between kgo and a socket. It refuses requests that could write, and responses
// that would take far more memory decoded than encoded. After an error it must be closed.
type guardedConn struct {
	net.Conn

	mu      sync.Mutex
	awaited []kmsg.Response // an empty response for each unanswered request, oldest first

	// Only Read uses these.
	next     kmsg.Response // set between a response's size and its body
	nextSize int
	unread   []byte
}

// Write sends whole requests.
func (c *guardedConn) Write(p []byte) (int, error) {
	for rest := p; len(rest) > 0; rest = rest[4+binary.BigEndian.Uint32(rest):] {
		if len(rest) < 8 || int64(binary.BigEndian.Uint32(rest)) > int64(len(rest)-4) {
			return 0, errors.New("a mirror sends only whole requests")
		}
		key := kmsg.Key(binary.BigEndian.Uint16(rest[4:]))
		if _, allowed := responseShapes[key]; !allowed {
			return 0, fmt.Errorf("a mirror does not send %s requests", key.Name())
		}
		response := key.Response()
		response.SetVersion(int16(binary.BigEndian.Uint16(rest[6:])))
		if key == kmsg.Metadata && response.GetVersion() < firstMetadataThatOnlyReads {
			return 0, errors.New("the source is older than Kafka 0.11, and could create the topics that a mirror asks about")
		}
		c.mu.Lock()
		c.awaited = append(c.awaited, response)
		c.mu.Unlock()
	}
	return c.Conn.Write(p)
}

// Read returns a response's size by itself. The caller then brings a buffer for the whole body,
// which is checked in place, so records are not copied.
func (c *guardedConn) Read(p []byte) (n int, err error) {
	switch {
	case len(c.unread) > 0:
	case c.next == nil:
		c.unread, err = c.readSize()
	case len(p) >= c.nextSize:
		body, err := c.readBody(p[:c.nextSize])
		return len(body), err
	default:
		c.unread, err = c.readBody(make([]byte, c.nextSize))
	}
	n = copy(p, c.unread)
	c.unread = c.unread[n:]
	return n, err
}

func (c *guardedConn) readSize() ([]byte, error) {
	prefix := make([]byte, 4)
	if _, err := io.ReadFull(c.Conn, prefix); err != nil {
		return nil, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.awaited) == 0 {
		return nil, errors.New("the source sent a response without a request")
	}
	size, key := binary.BigEndian.Uint32(prefix), kmsg.Key(c.awaited[0].Key())
	if size > MaxResponseBytes || (size > maxHandshakeBytes && responseShapes[key] == nil) {
		return nil, fmt.Errorf("%w: %d bytes for %s", ErrResponseTooLarge, size, key.Name())
	}
	c.next = c.awaited[0]
	c.nextSize = int(size)
	c.awaited = c.awaited[1:]
	return prefix, nil
}

func (c *guardedConn) readBody(body []byte) ([]byte, error) {
	if _, err := io.ReadFull(c.Conn, body); err != nil {
		return nil, err
	}
	key := kmsg.Key(c.next.Key())
	if shape := responseShapes[key]; shape != nil &&
		shape.CheckResponse(body, c.next.GetVersion(), c.next.IsFlexible()) != nil {
		return nil, fmt.Errorf("the source's %s response is malformed or has too many entries", key.Name())
	}
	c.next = nil
	return body, nil
}
