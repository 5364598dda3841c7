package recordbatch

import "math"

// fastPathWindowBytes is the size of the window in which checkRecordsFast reads the fields before a record's key. It is
// a power of two, so that a mask can replace bounds checks.
const fastPathWindowBytes = 16

// checkRecordsFast is the fast path of record validation. Starting at p[pos], it skips records that are well formed,
// have consecutive offset deltas, obey the topic's rules and use varints of at most two bytes. It returns the position
// and index of the first record that it cannot accept, which the caller then checks with a cursor.
//
// Nearly every produced record passes through checkRecordsFast. Unlike cursor, it does not store a
// record's fields.
func (v *validator) checkRecordsFast(p []byte, pos int, index, count int32) (int, int32) {
	if v.times.logAppendTime || v.bounds.brokerOnly {
		return pos, index
	}
	keyBytesMin := -1
	if v.keysRequired {
		keyBytesMin = 0
	}
	for ; index < count && pos <= len(p)-fastPathWindowBytes; index++ {
		head := (*[fastPathWindowBytes]byte)(p[pos : pos+fastPathWindowBytes : pos+fastPathWindowBytes])
		size, at := fastVarint(head, 0)
		end := pos + at + size
		timestampDelta, at := fastVarint(head, at+1) // after the attributes
		offsetDelta, at := fastVarint(head, at)
		keyBytes, at := fastVarint(head, at)
		at += pos + max(keyBytes, 0)
		if end > len(p) || timestampDelta == varintTooLong || offsetDelta != int(index) || keyBytes < keyBytesMin ||
			at > len(p)-fastPathWindowBytes {
			break
		}
		valueBytes, n := fastVarint((*[fastPathWindowBytes]byte)(p[at:at+fastPathWindowBytes:at+fastPathWindowBytes]), 0)
		at += n + max(valueBytes, 0)
		ts := addTimestamp(v.times.first, int64(timestampDelta))
		if valueBytes < -1 || at >= end || ts < v.bounds.low || ts > v.bounds.high {
			break
		}
		if (p[at] != 0 || at+1 != end) && !endsWithHeaders(p[:end], at) {
			break
		}
		v.MinTimestamp, v.MaxTimestamp = min(v.MinTimestamp, ts), max(v.MaxTimestamp, ts)
		v.largestBytes = max(v.largestBytes, size)
		pos = end
	}
	return pos, index
}

// varintTooLong is the result of fastVarint for a varint of more than two bytes. It is lower than any length or offset
// delta that checkRecordsFast accepts.
const varintTooLong = math.MinInt32

// fastVarint reads the zigzag number at head[at], and returns the position behind it.
func fastVarint(head *[fastPathWindowBytes]byte, at int) (v, next int) {
	v, next = int(head[at&(fastPathWindowBytes-1)]), at+1
	if v >= 0x80 {
		v, next = v-0x80+int(head[next&(fastPathWindowBytes-1)])<<7, at+2
		if v >= 0x4000 {
			return varintTooLong, next
		}
	}
	return v>>1 ^ -(v & 1), next
}

// endsWithHeaders reports whether p holds a header count at pos, and then those headers.
func endsWithHeaders(p []byte, pos int) bool {
	count, pos := varint(p, pos)
	return pos >= 0 && count >= 0 && checkHeaders(p, pos, count)
}
