package inflate

import "math/bits"

const (
	codeBitsMax = 15

	// The alphabets. The last two symbols of the first two may not occur in data.
	literalSymbols  = 288 // literals, the end of a block, and match lengths
	distanceSymbols = 32
	lengthSymbols   = 19 // the code lengths of the other two alphabets

	endOfBlock = 256

	// How many bits index the lookup table of each alphabet.
	literalBits  = 11
	distanceBits = 9
	lengthBits   = 7
)

// entry describes a symbol and its code. Zero means no symbol.
//
//	bits 0-5    bits to consume: the code and its extra bits
//	bits 8-13   length of the code
//	bits 16-31  the literal, or the base of a length or distance
type entry uint32

// The kinds of entry. The low byte of a match is its width alone, as the assembly needs.
const (
	isEnd     entry = 1 << 7
	isMatch   entry = 1 << 14 // a length or a distance
	isLiteral entry = 1 << 15
)

func (e entry) width() uint { return uint(e & 63) }

// value adds the extra bits to the base. The input starts at the symbol's code.
func (e entry) value(input uint64) int {
	return int(e>>16) + int(input&(1<<(e&63)-1)>>(e>>8&63))
}

// The entries of each alphabet's symbols, before they have codes.
var literalAlphabet, distanceAlphabet, lengthAlphabet = alphabets()

func alphabets() (literal [literalSymbols]entry, distance [distanceSymbols]entry, length [lengthSymbols]entry) {
	for i := range endOfBlock {
		literal[i] = isLiteral | entry(i)<<16
	}
	literal[endOfBlock] = isEnd
	for i, base := 0, 3; i < 28; i++ {
		extra := max(i/4-1, 0)
		literal[endOfBlock+1+i] = isMatch | entry(base<<16|extra)
		base += 1 << extra
	}
	literal[285] = isMatch | matchBytesMax<<16
	for i, base := 0, 1; i < 30; i++ {
		extra := max(i/2-1, 0)
		distance[i] = isMatch | entry(base<<16|extra)
		base += 1 << extra
	}
	copy(length[:], literal[:16])
	length[16], length[17], length[18] = isMatch|3<<16|2, 3<<16|3, 11<<16|7
	return literal, distance, length
}

// code is a canonical Huffman code. Short codes are looked up in a table. Long
// codes are rare and are found by comparison.
type code struct {
	table     [1 << literalBits]entry
	tableBits int
	sorted    [literalSymbols]entry // in the order of their codes
	// For each code length: the number of codes, the first code, and its index
	// in sorted.
	count, first, index [codeBitsMax + 1]int
}

// build makes the code from each symbol's code length. It reports whether the
// lengths use every bit pattern exactly once.
func (c *code) build(lengths []uint8, alphabet []entry, tableBits int) bool {
	c.tableBits = tableBits
	clear(c.count[:])
	for _, n := range lengths {
		if n != 0 {
			c.count[n&codeBitsMax]++
		}
	}
	next, symbols := 0, 0
	for n := 1; n <= codeBitsMax; n++ {
		c.first[n], c.index[n] = next<<1, symbols
		next, symbols = next<<1+c.count[n], symbols+c.count[n]
	}
	// The format lets a block have one literal or distance code of one bit, or
	// no distance code.
	lone := tableBits != lengthBits && symbols <= 1 && symbols == c.count[1]
	if next != 1<<codeBitsMax && !lone {
		return false
	}
	at := c.index
	for symbol, n := range lengths {
		if n &= codeBitsMax; n != 0 {
			c.sorted[at[n]] = alphabet[symbol] + entry(n)<<8 + entry(n)
			at[n]++
		}
	}
	// Codes arrive with their first bit lowest, so the table for n bits is two
	// copies of the table for n-1 bits, plus the codes of n bits.
	c.table[0] = 0
	for n := 1; n <= tableBits; n++ {
		copy(c.table[1<<(n-1):1<<n], c.table[:])
		for i, e := range c.sorted[c.index[n]:at[n]] {
			c.table[bits.Reverse16(uint16(c.first[n]+i))>>(16-n)] = e
		}
	}
	return true
}

// find returns the entry of the code that the input starts with.
func (c *code) find(input uint64) entry {
	if e := c.table[input&(1<<c.tableBits-1)]; e != 0 {
		return e
	}
	reversed := int(bits.Reverse16(uint16(input)))
	for n := c.tableBits + 1; n <= codeBitsMax; n++ {
		if i := reversed>>(16-n) - c.first[n]; i >= 0 && i < c.count[n] {
			return c.sorted[c.index[n]+i]
		}
	}
	return 0
}

// codes are the two codes of a block.
type codes struct{ literal, distance code }

func (c *codes) build(literals, distances []uint8) bool {
	return c.literal.build(literals, literalAlphabet[:], literalBits) &&
		c.distance.build(distances, distanceAlphabet[:], distanceBits)
}

// fixedCodes are the codes of RFC 1951, section 3.2.6.
var fixedCodes = func() *codes {
	var lengths []uint8
	for _, run := range []struct{ symbols, bits uint8 }{{144, 8}, {112, 9}, {24, 7}, {8, 8}, {distanceSymbols, 5}} {
		for range run.symbols {
			lengths = append(lengths, run.bits)
		}
	}
	c := new(codes)
	c.build(lengths[:literalSymbols], lengths[literalSymbols:])
	return c
}()
