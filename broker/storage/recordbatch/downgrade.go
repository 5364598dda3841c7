package recordbatch

import (
	"encoding/binary"
	"hash/crc32"

	"strandline/internal/cluster"
)

// Downgrader converts v2 batches to message sets of format v0 or v1, reusing its buffers. The zero value is ready to
// use. It is not safe for concurrent use.
type Downgrader struct {
	d     Decoder
	inner []byte
}

// DowngradeResult is the result of Downgrader.Append.
type DowngradeResult struct {
	Messages int
	// Full is true if some of the batch's records did not fit the size limit.
	Full bool
}

// Append converts b's records at or above from to messages of format v0 or v1 with the same offsets, and appends as
// many as fit in bytesMax to dst. If atLeastOne is true, the first message is appended even if it is too large. A
// compressed batch becomes one compressed message with the same codec; zstd, which the old formats lack, becomes
// uncompressed messages. Headers, control batches, producer ids and transaction flags are dropped, and so are
// timestamps in v0. If a record is corrupt, dst keeps the uncompressed messages before it, but gets no compressed
// message.
func (d *Downgrader) Append(
	dst []byte, b Batch, magic int8, from cluster.Offset, bytesMax int, atLeastOne bool,
) ([]byte, DowngradeResult, error) {
	if b.IsControl() || b.RecordCount() == 0 || b.LastOffset() < from {
		return dst, DowngradeResult{}, nil
	}
	payload, err := d.d.Payload(b)
	if err != nil {
		return dst, DowngradeResult{}, err
	}
	w := newRecordIterator(b, payload)
	codec := b.Compression()
	if codec == None || codec == Zstd {
		return appendUncompressedMessages(dst, &w, magic, from, bytesMax, atLeastOne)
	}
	// Estimate from the batch's compression ratio how many uncompressed bytes can fit.
	plainMax := int(int64(bytesMax) * int64(len(payload)) / int64(max(len(b.Payload()), 1)))
	d.inner = d.inner[:0]
	if cap(d.inner) > retainedBufferBytesMax {
		d.inner = nil
	}
	first := cluster.NoOffset
	var done DowngradeResult
	for w.next() {
		if w.offset() < from {
			continue
		}
		key, value := w.c.key(), w.c.value()
		if len(d.inner) > 0 && len(d.inner)+messageBytes(magic, key, value) > plainMax {
			done.Full = true
			break
		}
		if len(d.inner) == 0 {
			first = w.offset()
		}
		o := w.offset()
		if magic > 0 {
			o -= first
		}
		d.inner = appendMessage(d.inner, magic, w.messageAttributes(magic), o, w.timestamp(), key, value)
		done.Messages++
	}
	if w.err != nil || done.Messages == 0 {
		return dst, DowngradeResult{}, w.err
	}
	if magic == 0 {
		first = 0 // the inner offsets are already absolute
	}
	at := len(dst)
	for {
		dst = appendCompressedMessage(dst[:at], d.inner, magic, codec, w.messageAttributes(magic), first)
		size := len(dst) - at
		if size <= bytesMax || done.Messages == 1 {
			if size > bytesMax && !atLeastOne {
				return dst[:at], DowngradeResult{Full: true}, nil
			}
			return dst, done, nil
		}
		done.Full = true
		d.inner, done.Messages = truncateMessageSet(d.inner, int(int64(len(d.inner))*int64(bytesMax)/int64(size)*9/10),
			done.Messages)
	}
}

// messageAttributes are the attributes of a message without its codec.
func (r *recordIterator) messageAttributes(magic int8) byte {
	if magic > 0 && r.times.logAppendTime {
		return attrLogAppendTime
	}
	return 0
}

// appendUncompressedMessages appends records as messages that are not compressed.
func appendUncompressedMessages(
	dst []byte, w *recordIterator, magic int8, from cluster.Offset, bytesMax int, atLeastOne bool,
) ([]byte, DowngradeResult, error) {
	var done DowngradeResult
	at := len(dst)
	for w.next() {
		if w.offset() < from {
			continue
		}
		key, value := w.c.key(), w.c.value()
		if len(dst)-at+messageBytes(magic, key, value) > bytesMax && (done.Messages > 0 || !atLeastOne) {
			done.Full = true
			break
		}
		dst = appendMessage(dst, magic, w.messageAttributes(magic), w.offset(), w.timestamp(), key, value)
		done.Messages++
	}
	return dst, done, w.err
}

// appendCompressedMessage compresses the messages in inner into one wrapper message and appends it to dst. The wrapper
// gets the last inner message's offset and the highest inner timestamp.
func appendCompressedMessage(dst, inner []byte, magic int8, codec Codec, flags byte, base cluster.Offset) []byte {
	be := binary.BigEndian
	last, timestamp := cluster.Offset(0), NoTimestamp
	for rest := inner; len(rest) > 0; {
		m := messageAt(rest)
		last = m.offset()
		timestamp = max(timestamp, m.timestamp())
		rest = rest[len(m):]
	}
	at := len(dst)
	dst = appendMessage(dst, magic, flags|byte(codec), base+last, timestamp, nil, nil)
	valueAt := len(dst)
	dst = codec.Compress(dst, inner)
	if codec == LZ4 && magic == 0 {
		setV0LZ4Checksum(dst[valueAt:])
	}
	be.PutUint32(dst[at+msgPosSize:], uint32(len(dst)-at-msgPosCRC))
	be.PutUint32(dst[valueAt-4:], uint32(len(dst)-valueAt))
	be.PutUint32(dst[at+msgPosCRC:], crc32.ChecksumIEEE(dst[at+msgPosMagic:]))
	return dst
}

// truncateMessageSet shortens a set of count messages to fit bytesMax. It keeps at least one message and drops at least
// one.
func truncateMessageSet(set []byte, bytesMax, count int) ([]byte, int) {
	end, kept := 0, 0
	for kept < count-1 {
		m := messageAt(set[end:])
		if kept > 0 && end+len(m) > bytesMax {
			break
		}
		end += len(m)
		kept++
	}
	return set[:end], kept
}
