package recordbatch

import (
	"encoding/binary"
	"fmt"
)

// PeekSize returns the size of the first batch in b, for which it needs only PrefixBytes bytes. It returns ErrTruncated
// if b is shorter than that, and ErrBadLength for an impossible size.
func PeekSize(b []byte) (int, error) {
	if len(b) < PrefixBytes {
		return 0, ErrTruncated
	}
	length := int32(binary.BigEndian.Uint32(b[posLength:]))
	if length < HeaderBytes-PrefixBytes {
		// A v0 or v1 message can be this short, so report its magic byte instead of a bad length.
		if len(b) > posMagic && b[posMagic] != magicV2 {
			return 0, fmt.Errorf("%w %d", ErrBadMagic, int8(b[posMagic]))
		}
		return 0, fmt.Errorf("%w: length field %d", ErrBadLength, length)
	}
	return PrefixBytes + int(length), nil
}

// First splits b into its first batch and the remaining bytes. It checks only the length and magic; Verify checks the
// rest. It returns ErrTruncated if b is empty or ends within the batch.
func First(b []byte) (batch Batch, rest []byte, err error) {
	size, err := PeekSize(b)
	if err != nil {
		return nil, b, err
	}
	if len(b) > posMagic && b[posMagic] != magicV2 {
		return nil, b, fmt.Errorf("%w %d", ErrBadMagic, int8(b[posMagic]))
	}
	if len(b) < size {
		return nil, b, ErrTruncated
	}
	return Batch(b[:size:size]), b[size:], nil
}

// Verify checks the batch's length, magic, CRC-32C and codec, and that its record count fits its offset range. It does
// not parse the records, and allocates nothing for a valid batch (B2).
func (b Batch) Verify() error {
	if len(b) < HeaderBytes {
		return ErrTruncated
	}
	if b.Magic() != magicV2 {
		return fmt.Errorf("%w %d", ErrBadMagic, b.Magic())
	}
	if b.Bytes() != len(b) {
		return fmt.Errorf("%w: length field %d in %d bytes", ErrBadLength, b.int32At(posLength), len(b))
	}
	if crc := b.ComputeCRC(); crc != b.CRC() {
		return fmt.Errorf("%w: stored %08x, computed %08x", ErrBadCRC, b.CRC(), crc)
	}
	if b.RecordCount() < 0 || b.LastOffsetDelta() < 0 || int64(b.RecordCount()) > int64(b.LastOffsetDelta())+1 {
		return fmt.Errorf("%w: %d records, last offset delta %d", ErrBadCount, b.RecordCount(), b.LastOffsetDelta())
	}
	if !b.Compression().Valid() {
		return fmt.Errorf("%w %d", ErrUnknownCodec, b.Compression())
	}
	return nil
}
