package recordbatch

import "encoding/binary"

// AppendRecompressed appends a batch that passed ValidateProduced to dst, compressed anew
// with the given codec. The records of a misnumbered batch get the offset deltas
// 0, 1, 2 ... Records of more than DecodedBytesMax give ErrInvalid.
func (b Batch) AppendRecompressed(dst []byte, validation ValidationResult, c Codec, level int) ([]byte, error) {
	at := len(dst)
	err := withDecompressedRecords(b, func(records []byte) error {
		if validation.Misnumbered {
			records = renumberOffsetDeltas(records)
		}
		dst = c.CompressAt(level, append(dst, b[:HeaderBytes]...), records)
		return nil
	})
	if err != nil {
		return dst, wrapInvalid(err)
	}
	Batch(dst[at:]).setCodec(c)
	return dst, nil
}

// renumberOffsetDeltas copies well-formed records with the offset deltas 0, 1, 2 ...
func renumberOffsetDeltas(records []byte) []byte {
	out := make([]byte, 0, len(records))
	for index := int64(0); len(records) > 0; index++ {
		size, at := varint(records, 0)
		body := records[at : at+int(size)]
		records = records[at+int(size):]
		_, deltaStart := varlong(body, 1)
		_, deltaEnd := varint(body, deltaStart)
		out = binary.AppendVarint(out, int64(deltaStart+varlongBytes(index)+len(body)-deltaEnd))
		out = append(out, body[:deltaStart]...)
		out = binary.AppendVarint(out, index)
		out = append(out, body[deltaEnd:]...)
	}
	return out
}

// AppendCompressed appends the uncompressed batch b to dst, compressed with c. Only the codec, length and checksum
// change in the header.
func (b Batch) AppendCompressed(dst []byte, c Codec, level int) []byte {
	at := len(dst)
	dst = append(dst, b[:HeaderBytes]...)
	dst = c.CompressAt(level, dst, b.Payload())
	Batch(dst[at:]).setCodec(c)
	return dst
}

// setCodec sets the codec and recomputes the length and checksum, after new records
// were appended to a copied header.
func (b Batch) setCodec(c Codec) {
	binary.BigEndian.PutUint32(b[posLength:], uint32(len(b)-PrefixBytes))
	binary.BigEndian.PutUint16(b[posAttributes:], uint16(b.Attributes()&^attrCodecMask|int16(c)))
	b.setCRC()
}
