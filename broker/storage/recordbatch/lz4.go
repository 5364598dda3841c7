package recordbatch

import (
	"bytes"
	"encoding/binary"
	"errors"
	"io"

	"github.com/pierrec/lz4/v4"
)

// The layout of an LZ4 frame.
const (
	lz4Magic = 0x184d2204

	lz4FlagContentSum  = 0x04
	lz4FlagSize        = 0x08 // the descriptor has the content's size
	lz4FlagBlockSum    = 0x10
	lz4FlagIndependent = 0x20
	lz4FlagVersion     = 0x40
	lz4FlagsOptional   = lz4FlagContentSum | lz4FlagSize | lz4FlagBlockSum

	lz4UncompressedBlockFlag = 1 << 31 // in a block's size: the block is not compressed
	lz4LastLiterals          = 5       // a compressed block ends with this many literals
)

var (
	errLZ4Header = errors.New("invalid frame header")
	errLZ4Linked = errors.New(
		"the frame has linked blocks, which Java clients cannot read; compress with independent blocks")
	errLZ4Block = errors.New("invalid block")
)

// lz4Blocks reads one LZ4 frame by the rules of Kafka's Java client. Like that
// client, it skips the content checksum: the batch has a checksum of its own.
type lz4Blocks struct {
	rest       []byte
	flags      byte
	blockBytes int
	missing    uint64 // the declared content size, minus what was read
}

func (l *lz4Blocks) open(src []byte) error {
	end := lz4DescriptorEnd(src)
	if end == 0 || binary.LittleEndian.Uint32(src) != lz4Magic ||
		src[end] != lz4DescriptorChecksum(src[lz4MagicBytes:end]) {
		return errLZ4Header
	}
	flags, sizeClass := src[lz4MagicBytes], src[lz4MagicBytes+1]
	if flags&lz4FlagIndependent == 0 {
		return errLZ4Linked
	}
	// The size class is 4 to 7, in the upper half of its byte.
	if flags&^lz4FlagsOptional != lz4FlagVersion|lz4FlagIndependent || sizeClass&^0x30 != 0x40 {
		return errLZ4Header
	}
	*l = lz4Blocks{rest: src[end+1:], flags: flags, blockBytes: 1 << (8 + 2*(sizeClass>>4))}
	if flags&lz4FlagSize != 0 {
		l.missing = binary.LittleEndian.Uint64(src[end-8:])
	}
	return nil
}

func (l *lz4Blocks) next(dst []byte) (int, error) {
	if len(l.rest) < 4 {
		return 0, io.ErrUnexpectedEOF
	}
	header, rest := binary.LittleEndian.Uint32(l.rest), l.rest[4:]
	size, sumBytes := int(header&^lz4UncompressedBlockFlag), 0
	if (size == 0 && l.flags&lz4FlagContentSum != 0) || (size > 0 && l.flags&lz4FlagBlockSum != 0) {
		sumBytes = 4
	}
	switch {
	case size > len(rest)-sumBytes:
		return 0, io.ErrUnexpectedEOF
	case size == 0:
		l.rest = rest[sumBytes:]
		return 0, io.EOF
	case size > l.blockBytes, sumBytes > 0 && binary.LittleEndian.Uint32(rest[size:]) != xxh32(rest[:size]):
		return 0, errLZ4Block
	}
	n, err := l.decode(dst[:min(len(dst), l.blockBytes)], rest[:size], header&lz4UncompressedBlockFlag != 0)
	if err == nil {
		l.rest, l.missing = rest[size+sumBytes:], l.missing-uint64(n)
	}
	return n, err
}

func (l *lz4Blocks) decode(dst, block []byte, uncompressed bool) (int, error) {
	if uncompressed {
		if len(block) > len(dst) {
			return 0, io.ErrShortBuffer
		}
		return copy(dst, block), nil
	}
	if len(dst) == 0 {
		return 0, io.ErrShortBuffer // the library's assembly faults on a nil buffer
	}
	n, err := lz4.UncompressBlock(block, dst)
	switch {
	case err != nil && len(dst) < l.blockBytes: // the library reports a short buffer and corruption alike
		return 0, io.ErrShortBuffer
	case err != nil, !bytes.HasSuffix(block, dst[max(n-lz4LastLiterals, 0):n]):
		// The library accepts a block that ends in a match. Java does not.
		return 0, errLZ4Block
	}
	return n, nil
}

func (l *lz4Blocks) irregular() bool {
	return len(l.rest) > 0 || (l.flags&lz4FlagSize != 0 && l.missing != 0)
}
