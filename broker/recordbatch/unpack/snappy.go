package unpack

import "encoding/binary"

// The kinds of element, in the two low bits of a tag.
const (
	snappyLiteral = iota
	snappyCopy1
	snappyCopy2
	snappyCopy4
)

// snappyShortMax is the largest literal length that fits in a tag.
const snappyShortMax = 60

// snappyTag describes an element. Its distance is the two bytes after the tag, masked
// and added to the base.
type snappyTag struct {
	distanceMask, distanceBase uint16
	length                     uint32
}

// snappyTags gives a short literal a distance that passes the loop's test for overlap.
// A long literal and a copy with four bytes of distance fail that test.
var snappyTags = func() (tags [256]snappyTag) {
	for tag := range uint16(len(tags)) {
		switch kind, n := tag&3, tag>>2; {
		case kind == snappyLiteral && n < snappyShortMax:
			tags[tag] = snappyTag{distanceBase: n + 1, length: uint32(n + 1)}
		case kind == snappyCopy1:
			tags[tag] = snappyTag{distanceMask: 0xff, distanceBase: n >> 3 << 8, length: uint32(n&7 + 4)}
		case kind == snappyCopy2:
			tags[tag] = snappyTag{distanceMask: 0xffff, length: uint32(n + 1)}
		default:
			tags[tag] = snappyTag{length: 1}
		}
	}
	return tags
}()

// Snappy decompresses one block and returns the size of the output.
func Snappy(dst, src []byte) (size int, ok bool) {
	declared, in := binary.Uvarint(src)
	if !supported || in <= 0 || in > binary.MaxVarintLen32 || declared > uint64(len(dst)) {
		return 0, false
	}
	// The loop needs room behind the output, but must not fill much more than was declared.
	size = int(declared)
	dst = dst[:min(len(dst), size+slackBytes)]
	// Each round decodes the one element that the loop has stopped at.
	for out := 0; ; {
		if in, out = snappyLoop(dst, src, in, out, &snappyTags); in == len(src) {
			return size, out == size
		}
		if in, out, ok = snappyElement(dst, src, in, out); !ok {
			return 0, false
		}
	}
}

func snappyElement(dst, src []byte, in, out int) (nextIn, nextOut int, ok bool) {
	tag := src[in]
	kind, length := tag&3, int(tag>>2)+1
	operandBytes := [...]int{snappyLiteral: max(length-snappyShortMax, 0), snappyCopy1: 1, snappyCopy2: 2, snappyCopy4: 4}[kind]
	if in++; operandBytes > len(src)-in {
		return 0, 0, false
	}
	operand := littleEndian(src[in : in+operandBytes])
	in += operandBytes
	switch {
	case kind == snappyCopy1:
		operand, length = operand+int(snappyTags[tag].distanceBase), int(snappyTags[tag].length)
	case kind == snappyLiteral && operandBytes > 0:
		length = operand + 1
	}
	if kind != snappyLiteral {
		return in, out + length, copyMatch(dst, out, operand, length)
	}
	if length > len(src)-in || length > len(dst)-out {
		return 0, 0, false
	}
	return in + length, out + copy(dst[out:], src[in:in+length]), true
}

func littleEndian(b []byte) (v int) {
	for i, c := range b {
		v |= int(c) << (8 * i)
	}
	return v
}
