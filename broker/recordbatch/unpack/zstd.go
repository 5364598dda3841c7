package unpack

import (
	"encoding/binary"

	"github.com/cespare/xxhash/v2"
	"github.com/klauspost/compress/huff0"
)

// The layout of a zstd frame (RFC 8878).
const (
	zstdMagic = "\x28\xb5\x2f\xfd"

	zstdFlagChecksum      = 0x04
	zstdFlagSingleSegment = 0x20
	zstdFlagsUnusual      = 0x1b // a dictionary, and the bits without a meaning

	zstdBlockHeaderBytes = 3
	zstdChecksumBytes    = 4

	// ZstdBlockBytes is the most that one block decompresses to.
	ZstdBlockBytes = 128 << 10
)

// The ways to store a block or its literals.
const (
	zstdRaw = iota
	zstdRun
	zstdCompressed
	zstdTreeless // literals that use the previous block's Huffman code
)

// Zstd holds the tables of one frame at a time. The zero value is ready.
type Zstd struct {
	sequences sequences
	huffman   huff0.Scratch
	hasCode   bool // an earlier block of the frame has set huffman
	literals  [ZstdBlockBytes + slackBytes]byte
}

// Decode decompresses src, which is exactly one frame, and returns the size of the output.
// The frame's window may have windowMax bytes.
func (z *Zstd) Decode(dst, src []byte, windowMax int) (size int, ok bool) {
	h, in, ok := readZstdHeader(src)
	if !supported || !ok || h.window > windowMax {
		return 0, false
	}
	z.hasCode = false
	z.sequences.reset(h.window)
	blockMax := min(h.window, ZstdBlockBytes)
	for last := false; !last; {
		if len(src)-in < zstdBlockHeaderBytes {
			return 0, false
		}
		header := littleEndian(src[in : in+zstdBlockHeaderBytes])
		kind, n, start := header>>1&3, header>>3, size
		last, in = header&1 != 0, in+zstdBlockHeaderBytes
		end := in + n
		if kind == zstdRun {
			end = in + 1
		}
		switch {
		case end > len(src) || n > blockMax:
			ok = false
		case kind == zstdCompressed:
			size, ok = z.block(dst, size, src[:end], in)
		case kind == zstdTreeless || n > len(dst)-size:
			ok = false
		case kind == zstdRun:
			size += fill(dst[size:size+n], src[in])
		default:
			size += copy(dst[size:], src[in:end])
		}
		if in = end; !ok || size-start > blockMax {
			return 0, false
		}
	}
	return size, h.matches(dst[:size], src[in:])
}

type zstdHeader struct {
	window      int
	contentSize int // -1 if the frame does not declare it
	checksum    bool
}

// readZstdHeader also returns the position of the first block.
func readZstdHeader(src []byte) (h zstdHeader, in int, ok bool) {
	if len(src) < len(zstdMagic)+2 || string(src[:len(zstdMagic)]) != zstdMagic {
		return h, 0, false
	}
	flags, in := src[len(zstdMagic)], len(zstdMagic)+1
	sizeBytes, single := 1<<(flags>>6), flags&zstdFlagSingleSegment != 0
	h = zstdHeader{contentSize: -1, checksum: flags&zstdFlagChecksum != 0}
	if !single {
		h.window = (8 + int(src[in]&7)) << (7 + src[in]>>3)
		in, sizeBytes = in+1, sizeBytes&^1
	}
	if flags&zstdFlagsUnusual != 0 || sizeBytes > len(src)-in {
		return h, 0, false
	}
	if sizeBytes > 0 {
		if h.contentSize = littleEndian(src[in : in+sizeBytes]); h.contentSize < 0 {
			return h, 0, false
		}
	}
	if sizeBytes == 2 {
		h.contentSize += 256
	}
	if single {
		h.window = h.contentSize
	}
	return h, in + sizeBytes, true
}

// matches checks the output against the header and the bytes after the last block.
func (h zstdHeader) matches(output, trailer []byte) bool {
	switch {
	case h.contentSize >= 0 && h.contentSize != len(output):
		return false
	case !h.checksum:
		return len(trailer) == 0
	}
	return len(trailer) == zstdChecksumBytes && binary.LittleEndian.Uint32(trailer) == uint32(xxhash.Sum64(output))
}

// block decodes the compressed block src[in:] to dst[out], and returns the position
// behind it. src begins with the frame, so at least wordBytes precede the block.
func (z *Zstd) block(dst []byte, out int, src []byte, in int) (next int, ok bool) {
	literals, rest, ok := z.readLiterals(src[in:])
	if ok {
		rest, ok = z.sequences.readHeader(rest)
	}
	if !ok {
		return 0, false
	}
	if z.sequences.count > 0 {
		var used int
		if out, used, ok = zstdLoop(&z.sequences, dst, literals, src[len(src)-len(rest)-wordBytes:], out); !ok {
			return 0, false
		}
		literals = literals[used:]
	}
	return out + len(literals), copy(dst[out:], literals) == len(literals)
}

// readLiterals decodes the first section of a block into z.literals.
func (z *Zstd) readLiterals(src []byte) (literals, rest []byte, ok bool) {
	if len(src) == 0 {
		return nil, nil, false
	}
	kind, format := src[0]&3, src[0]>>2&3
	headerBytes, sizeBits := [...]int{1, 2, 1, 3}[format], [...]int{5, 12, 5, 20}[format]
	if kind >= zstdCompressed {
		headerBytes, sizeBits = [...]int{3, 3, 4, 5}[format], [...]int{10, 10, 14, 18}[format]
	}
	if len(src) < headerBytes {
		return nil, nil, false
	}
	// The header ends with the size of the literals, and then their compressed size if they have one.
	sizes := littleEndian(src[:headerBytes]) >> min(4, 8*headerBytes-sizeBits)
	size := sizes & (1<<sizeBits - 1)
	stored := [...]int{zstdRaw: size, zstdRun: 1, zstdCompressed: sizes >> sizeBits, zstdTreeless: sizes >> sizeBits}[kind]
	if src = src[headerBytes:]; size > ZstdBlockBytes || stored > len(src) {
		return nil, nil, false
	}
	literals, src, rest = z.literals[:size], src[:stored], src[stored:]
	switch kind {
	case zstdRaw:
		copy(literals, src)
	case zstdRun:
		fill(literals, src[0])
	default:
		ok = z.decodeHuffman(literals, src, kind == zstdCompressed, format != 0)
	}
	return literals, rest, ok || kind < zstdCompressed
}

func (z *Zstd) decodeHuffman(literals, src []byte, newCode, fourStreams bool) bool {
	var err error
	if newCode {
		_, src, err = huff0.ReadTable(src, &z.huffman)
		z.hasCode = err == nil
	}
	if !z.hasCode || len(literals) == 0 {
		return false
	}
	// The decoder fills the capacity of its buffer.
	out := literals[:0:len(literals)]
	if fourStreams {
		out, err = z.huffman.Decoder().Decompress4X(out, src)
	} else {
		out, err = z.huffman.Decoder().Decompress1X(out, src)
	}
	return err == nil && len(out) == len(literals) && &out[0] == &literals[0]
}

func fill(dst []byte, c byte) int {
	if len(dst) > 0 {
		dst[0] = c
		copyMatch(dst, 1, 1, len(dst)-1)
	}
	return len(dst)
}
