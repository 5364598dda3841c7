package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/golang/snappy"
	"github.com/klauspost/compress/s2"
)

// Java's snappy library frames its blocks: a magic, two versions, then blocks,
// each with its compressed size in 4 bytes. Kafka's Java clients write and
// expect it; others write one bare block.
var xerialMagic = []byte{0x82, 'S', 'N', 'A', 'P', 'P', 'Y', 0}

const (
	xerialHeaderBytes = 16
	xerialBlockBytes  = 32 << 10
)

var (
	errXerialHeader = errors.New("snappy stream header cut short")
	errXerialBlock  = errors.New("snappy stream block cut short")
)

// appendXerial appends src to dst, snappy-compressed in the xerial framing of Java clients, which every client can
// read.
func appendXerial(dst, src []byte) []byte {
	dst = append(dst, xerialMagic...)
	dst = append(dst, 0, 0, 0, 1, 0, 0, 0, 1)
	for len(src) > 0 {
		block := src[:min(len(src), xerialBlockBytes)]
		src = src[len(block):]
		at := len(dst)
		dst = growTo(dst, at+4+s2.MaxEncodedLen(len(block)))
		encoded := s2.EncodeSnappy(dst[at+4:cap(dst)], block)
		binary.BigEndian.PutUint32(dst[at:at+4], uint32(len(encoded)))
		dst = dst[:at+4+len(encoded)]
	}
	return dst
}

// decodeSnappy reads a bare block or Java's framing.
func decodeSnappy(dst, src []byte, bytesMax int) ([]byte, error) {
	start := len(dst)
	if !bytes.HasPrefix(src, xerialMagic) {
		return decodeSnappyBlock(dst, src, start, bytesMax)
	}
	if len(src) < xerialHeaderBytes {
		return dst, badCompression(Snappy, errXerialHeader)
	}
	src = src[xerialHeaderBytes:]
	for len(src) > 0 {
		if len(src) < 4 {
			return dst[:start], badCompression(Snappy, errXerialBlock)
		}
		size := binary.BigEndian.Uint32(src)
		src = src[4:]
		if uint64(size) > uint64(len(src)) {
			return dst[:start], badCompression(Snappy, errXerialBlock)
		}
		var err error
		if dst, err = decodeSnappyBlock(dst, src[:size], start, bytesMax); err != nil {
			return dst[:start], err
		}
		src = src[size:]
	}
	return dst, nil
}

// decodeSnappyBlock appends one decompressed block to dst. bytesMax limits the size of dst[start:].
func decodeSnappyBlock(dst, block []byte, start, bytesMax int) ([]byte, error) {
	n, err := s2.DecodedLen(block)
	if err != nil {
		return dst, badCompression(Snappy, err)
	}
	if n > bytesMax-(len(dst)-start) {
		return dst, tooLarge(bytesMax)
	}
	at := len(dst)
	if cap(dst)-at < n {
		dst = growTo(dst, max(at+n, min(2*cap(dst), start+bytesMax)))
	}
	if _, err := s2.Decode(dst[at:at+n], block); err != nil {
		return dst, badCompression(Snappy, err)
	}
	return dst[:at+n], nil
}

// snappyRatioMax is snappy's maximum expansion ratio: a 3-byte copy instruction produces at most 64 bytes.
const snappyRatioMax = 22

// snappyBlocks reads a bare block or Java's framing by the rules of Java's
// library. It does not use the s2 decoder, which accepts extensions of the
// format that Java cannot read.
type snappyBlocks struct {
	rest    []byte
	headers int // 0 for a bare block
}

func (s *snappyBlocks) open(src []byte) error {
	*s = snappyBlocks{rest: src}
	if len(src) == 0 {
		return io.ErrUnexpectedEOF
	}
	return nil
}

func (s *snappyBlocks) next(dst []byte) (int, error) {
	for bytes.HasPrefix(s.rest, xerialMagic) {
		if len(s.rest) < xerialHeaderBytes {
			return 0, errXerialHeader
		}
		s.rest, s.headers = s.rest[xerialHeaderBytes:], s.headers+1
	}
	block, rest := s.rest, []byte(nil)
	if len(block) == 0 || (s.headers > 0 && len(block) < 4) {
		return 0, io.EOF
	}
	if s.headers > 0 {
		size := binary.BigEndian.Uint32(block)
		if uint64(size) > uint64(len(block)-4) {
			return 0, errXerialBlock
		}
		block, rest = block[4:4+size], block[4+size:]
	}
	n, err := snappy.DecodedLen(block)
	if err != nil || n/snappyRatioMax > len(block) {
		return 0, snappy.ErrCorrupt
	}
	if n > len(dst) {
		return 0, io.ErrShortBuffer
	}
	if _, err := snappy.Decode(dst, block); err != nil {
		return 0, err
	}
	s.rest = rest
	return n, nil
}

func (s *snappyBlocks) irregular() bool { return len(s.rest) > 0 || s.headers > 1 }
