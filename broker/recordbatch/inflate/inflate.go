package inflate

import (
	"encoding/binary"
	"errors"
	"io"
)

// ErrCorrupt means that the input is not a complete DEFLATE stream.
var ErrCorrupt = errors.New("invalid or truncated deflate stream")

const (
	matchBytesMax = 258
	// matchBitsMax is the longest match whose two codes are in the tables.
	matchBitsMax = literalBits + 5 + distanceBits + 13
	// marginBytes is the most that one round of the fast loop writes.
	marginBytes = 3 + matchBytesMax + 64
)

// Decoder holds the tables of one stream at a time. The zero value is ready.
type Decoder struct {
	src, dst []byte
	bit      int // position in src, in bits; past the end if src is truncated
	written  int

	dynamic codes
	lengths code
}

// Decode decompresses the stream at the start of src into dst, and returns how
// many bytes it wrote and read. It may overwrite all of dst. It returns
// io.ErrShortBuffer if the output does not fit.
func (d *Decoder) Decode(dst, src []byte) (written, read int, err error) {
	d.src, d.dst, d.bit, d.written = src, dst, 0, 0
	for last := false; !last && err == nil; {
		last = d.take(1) == 1
		switch kind := d.take(2); {
		case kind == 0:
			err = d.storedBlock()
		case kind == 1:
			err = d.codedBlock(fixedCodes)
		case kind == 2 && d.readCodes():
			err = d.codedBlock(&d.dynamic)
		default:
			err = ErrCorrupt
		}
	}
	d.src, d.dst = nil, nil
	if err != nil {
		return 0, 0, err
	}
	return d.written, (d.bit + 7) / 8, nil
}

// peek returns at least 57 bits of input, with zeros past its end.
func (d *Decoder) peek() uint64 {
	rest := d.src[min(d.bit>>3, len(d.src)):]
	if len(rest) < 8 {
		var padded [8]byte
		copy(padded[:], rest)
		rest = padded[:]
	}
	return binary.LittleEndian.Uint64(rest) >> (d.bit & 7)
}

func (d *Decoder) take(n int) int {
	v := int(d.peek() & (1<<n - 1))
	d.bit += n
	return v
}

// symbol consumes one symbol. Its entry is zero if the input holds none.
func (d *Decoder) symbol(c *code) (entry, int) {
	input := d.peek()
	e := c.find(input)
	if d.bit += int(e.width()); (d.bit+7)>>3 > len(d.src) {
		return 0, 0
	}
	return e, e.value(input)
}

func (d *Decoder) storedBlock() error {
	d.bit = (d.bit + 7) &^ 7
	n, inverse := d.take(16), d.take(16)
	at := d.bit / 8
	if n^inverse != 0xffff || n > len(d.src)-at {
		return ErrCorrupt
	}
	if n > len(d.dst)-d.written {
		return io.ErrShortBuffer
	}
	d.written += copy(d.dst[d.written:], d.src[at:at+n])
	d.bit += 8 * n
	return nil
}

var lengthOrder = [lengthSymbols]uint8{16, 17, 18, 0, 8, 7, 9, 6, 10, 5, 11, 4, 12, 3, 13, 2, 14, 1, 15}

// readCodes reads the header of a block that brings its own codes.
func (d *Decoder) readCodes() bool {
	literals, distances, given := d.take(5)+257, d.take(5)+1, d.take(4)+4
	var header [lengthSymbols]uint8
	for _, symbol := range lengthOrder[:given] {
		header[symbol] = uint8(d.take(3))
	}
	if literals > literalSymbols-2 || distances > distanceSymbols-2 || !d.lengths.build(header[:], lengthAlphabet[:], lengthBits) {
		return false
	}
	var all [literalSymbols + distanceSymbols]uint8
	lengths := all[:literals+distances]
	for i := 0; i < len(lengths); {
		// Most symbols are plain lengths, and one load holds eight of them.
		input, bit := d.peek(), d.bit
		for end := min(i+8, len(lengths)); i < end; i++ {
			e := d.lengths.table[input&(1<<lengthBits-1)]
			if e&isLiteral == 0 {
				break
			}
			lengths[i], input, bit = uint8(e>>16), input>>e.width(), bit+int(e.width())
		}
		if d.bit = bit; i == len(lengths) {
			break
		}
		switch e, v := d.symbol(&d.lengths); {
		case e&isLiteral != 0:
			lengths[i] = uint8(v)
			i++
		case e == 0, v > len(lengths)-i, e&isMatch != 0 && i == 0:
			return false
		case e&isMatch != 0: // repeats the previous length
			for end := i + v; i < end; i++ {
				lengths[i] = lengths[i-1]
			}
		default: // a run of zeros
			i += v
		}
	}
	return lengths[endOfBlock] != 0 && d.dynamic.build(lengths[:literals], lengths[literals:])
}

// codedBlock runs the fast loop, and decodes each symbol that the loop stops at.
func (d *Decoder) codedBlock(c *codes) error {
	for {
		d.fast(c)
		switch e, v := d.symbol(&c.literal); {
		case e&isEnd != 0:
			return nil
		case e&isMatch != 0:
			if err := d.match(c, v); err != nil {
				return err
			}
		case e&isLiteral == 0:
			return ErrCorrupt
		case d.written == len(d.dst):
			return io.ErrShortBuffer
		default:
			d.dst[d.written] = byte(v)
			d.written++
		}
	}
}

func (d *Decoder) match(c *codes, length int) error {
	e, distance := d.symbol(&c.distance)
	if e&isMatch == 0 || distance > d.written {
		return ErrCorrupt
	}
	if length > len(d.dst)-d.written {
		return io.ErrShortBuffer
	}
	for from, end := d.written-distance, d.written+length; d.written < end; {
		d.written += copy(d.dst[d.written:end], d.dst[from:d.written])
	}
	return nil
}

// fast decodes the common symbols. It stops near the end of either buffer, and
// before a long code, an overlapping match, the end of the block or an error.
// Its loop calls no function, so that the state stays in registers.
func (d *Decoder) fast(c *codes) {
	const literalMask, distanceMask = 1<<literalBits - 1, 1<<distanceBits - 1
	in, out := d.bit>>3+1, d.written
	if in+8 > len(d.src) {
		return
	}
	if hasAssembly {
		d.bit, d.written = fastLoop(d.dst, d.src, d.bit, d.written, &c.literal.table, &c.distance.table)
		return
	}
	dst := d.dst[:len(d.dst):len(d.dst)]
	input, have := uint64(d.src[in-1])>>(d.bit&7), uint(8-d.bit&7)
	for in+8 <= len(d.src) && out+marginBytes <= len(dst) {
		input |= binary.LittleEndian.Uint64(d.src[in:in+8:in+8]) << (have & 63)
		in += int((63 - have) >> 3)
		have |= 56
		e := c.literal.table[input&literalMask]
		if e&isLiteral != 0 {
			// One refill serves up to three literals.
			dst[out] = byte(e >> 16)
			input, have, out = input>>e.width(), have-e.width(), out+1
			if e = c.literal.table[input&literalMask]; e&isLiteral != 0 {
				dst[out] = byte(e >> 16)
				input, have, out = input>>e.width(), have-e.width(), out+1
				if e = c.literal.table[input&literalMask]; e&isLiteral != 0 {
					dst[out] = byte(e >> 16)
					input, have, out = input>>e.width(), have-e.width(), out+1
					continue
				}
			}
			if have < matchBitsMax {
				continue
			}
		}
		rest := input >> e.width()
		far := c.distance.table[rest&distanceMask]
		length, distance := e.value(input), far.value(rest)
		if e&far&isMatch == 0 || distance > out || distance < 16 && distance < length {
			break
		}
		input, have = rest>>far.width(), have-e.width()-far.width()
		end := out + length
		for from := out - distance; out < end; from, out = from+32, out+32 {
			source, target := (*[32]byte)(dst[from:from+32:from+32]), (*[32]byte)(dst[out:out+32:out+32])
			*(*[16]byte)(target[:16]) = [16]byte(source[:16])
			*(*[16]byte)(target[16:]) = [16]byte(source[16:])
		}
		out = end
	}
	d.bit, d.written = 8*in-int(have), out
}
