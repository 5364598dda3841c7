package unpack

import "encoding/binary"

const lz4MatchBytesMin = 4

// LZ4 decompresses one block and returns the size of the output.
func LZ4(dst, src []byte) (size int, ok bool) {
	if !supported {
		return 0, false
	}
	// Each round decodes the one sequence that the loop has stopped at.
	for in, out := 0, 0; ; {
		if in, out = lz4Loop(dst, src, in, out); in == len(src) {
			return 0, false // a block ends with literals
		}
		token := src[in]
		var literals, length int
		if literals, in = lz4Length(src, in+1, token>>4); literals > len(src)-in || literals > len(dst)-out {
			return 0, false
		}
		copy(dst[out:], src[in:in+literals])
		if in, out = in+literals, out+literals; len(src)-in < 2 {
			return out, in == len(src) && token&15 == 0
		}
		distance := int(binary.LittleEndian.Uint16(src[in:]))
		length, in = lz4Length(src, in+2, token&15)
		if length += lz4MatchBytesMin; in > len(src) || !copyMatch(dst, out, distance, length) {
			return 0, false
		}
		out += length
	}
}

// lz4Length adds to half a token the bytes that extend it. If they are cut off,
// next is past the end of src.
func lz4Length(src []byte, in int, half byte) (length, next int) {
	length = int(half)
	for more := half == 15; more; in++ {
		if in == len(src) {
			return 0, in + 1
		}
		length, more = length+int(src[in]), src[in] == 255
	}
	return length, in
}
