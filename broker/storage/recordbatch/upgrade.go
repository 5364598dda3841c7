package recordbatch

// UpgradeResult is the result of AppendUpgraded.
type UpgradeResult struct {
	Messages int
	// Codec is that of the last compressed message, None where there was none.
	Codec Codec
}

// AppendUpgraded converts a v0 or v1 message set to uncompressed v2 batches with base offset 0, and appends them to
// dst. It keeps the order of the messages but ignores their offsets. Each batch holds at most bytesMax bytes, but at
// least one message. Messages without a timestamp get NoTimestamp. It returns the errors of Messages, leaving dst
// unchanged.
func (d *Decoder) AppendUpgraded(dst, set []byte, bytesMax int) ([]byte, UpgradeResult, error) {
	var (
		done UpgradeResult
		b    Builder
		at   = len(dst)
	)
	b.Reset(Options{})
	for m, err := range d.Messages(set) {
		if err != nil {
			return dst[:at], UpgradeResult{}, err
		}
		if b.count > 0 && b.UncompressedBytes()+b.encodedRecordSize(m) > bytesMax {
			dst = b.AppendTo(dst)
			b.Reset(Options{})
		}
		if m.LogAppendTime {
			// Keep the flag, so that validation sees that the client set it.
			b.options.LogAppendTime = true
			b.options.AppendTimestamp = max(b.options.AppendTimestamp, m.Timestamp)
		}
		b.Add(m.Timestamp, m.Key, m.Value)
		done.Messages++
		if m.Codec != None {
			done.Codec = m.Codec
		}
	}
	if b.count > 0 {
		dst = b.AppendTo(dst)
	}
	return dst, done, nil
}

// encodedRecordSize is the number of bytes that a message would add to the batch.
func (b *Builder) encodedRecordSize(m Message) int {
	n := recordBytes(m.Timestamp-b.firstTimestamp, b.lastDelta+1, m.Key, m.Value, nil)
	return n + varlongBytes(int64(n))
}
