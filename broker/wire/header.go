package wire

import (
	"encoding/binary"
	"fmt"
)

// Request is a frame with its header decoded.
type Request struct {
	Key           int16
	Version       int16
	CorrelationID int32
	// ClientID points into the frame's buffer. It is nil if the client sent null.
	ClientID []byte
	// Body points into the frame's buffer.
	Body []byte
	// Bytes is the size of the frame, without its length prefix.
	Bytes int
}

// ParseRequest decodes a frame's request header. For an unsupported API or version it returns ErrUnsupported, along
// with a Request that lacks the body. For a version that is too old, that error is an OldVersionError.
func ParseRequest(frame []byte, lookupAPI func(key int16) (*API, bool)) (Request, error) {
	if len(frame) < requestHeaderFixedBytes {
		return Request{}, fmt.Errorf("%w: header of %d bytes", ErrMalformed, len(frame))
	}
	q := Request{
		Key:           int16(binary.BigEndian.Uint16(frame)),
		Version:       int16(binary.BigEndian.Uint16(frame[2:])),
		CorrelationID: int32(binary.BigEndian.Uint32(frame[4:])),
		Bytes:         len(frame),
	}
	c := cursor{b: frame[requestHeaderFixedBytes:]}
	if n := c.int16(); n >= 0 {
		q.ClientID = c.take(int(n))
	}
	api, ok := lookupAPI(q.Key)
	switch {
	case !ok || q.Version < 0 || q.Version > api.Max+api.Unstable:
		return q, fmt.Errorf("%w: %s", ErrUnsupported, q.APIText())
	case q.Version < api.LowestDecoded():
		return q, OldVersionError{API: api, Version: q.Version}
	}
	if api.IsFlexible(q.Version) {
		c.skipTags()
	}
	if c.bad {
		return q, fmt.Errorf("%w: header of %s", ErrMalformed, q.APIText())
	}
	q.Body = c.b
	return q, nil
}

// cursor walks over encoded bytes. The first invalid field sets bad, and later
// reads return zero values.
type cursor struct {
	b           []byte
	bad         bool
	tags        int // tagged fields seen
	taggedBytes int // their total size
}

func (c *cursor) take(n int) []byte {
	if n < 0 || n > len(c.b) {
		c.bad, c.b = true, nil
		return nil
	}
	v := c.b[:n:n]
	c.b = c.b[n:]
	return v
}

func (c *cursor) int16() int16 {
	if v := c.take(2); v != nil {
		return int16(binary.BigEndian.Uint16(v))
	}
	return 0
}

func (c *cursor) int32() int32 {
	if v := c.take(4); v != nil {
		return int32(binary.BigEndian.Uint32(v))
	}
	return 0
}

func (c *cursor) uvarint() int {
	v, n := binary.Uvarint(c.b)
	if n <= 0 || n > 5 || v > 1<<31-1 {
		c.bad, c.b = true, nil
		return 0
	}
	c.b = c.b[n:]
	return int(v)
}

func (c *cursor) skipTags() {
	for n := c.uvarint(); n > 0 && !c.bad; n-- {
		c.uvarint()
		c.taggedBytes += len(c.take(c.uvarint()))
		if c.tags++; c.tags > MaxRequestTaggedFields {
			c.bad, c.b = true, nil
		}
	}
}
