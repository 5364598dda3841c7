package recordbatch

import "math"

// fastPathBytes covers a record's fields up to its key. It is a power of two, so a mask
// replaces the bounds checks.
const skimBytes = 16

// checkRecordsFast accepts the records from p[pos] on while they are ordinary: valid, numbered in
// order, within the topic's rules, and with numbers of at most two bytes. It returns the
// position and index of the first other record. It refuses nothing; that is left to cursor.
//
// Nearly every produced record passes through checkRecordsFast. Unlike cursor, it does not store a
// record's fields.
func (e *examination) skim(p []byte, pos int, index, count int32) (int, int32) {
	if e.times.logAppendTime || e.bounds.brokerOnly {
		return pos, index
	}
	keyBytesMin := -1
	if e.keysRequired {
		keyBytesMin = 0
	}
	for ; index < count && pos <= len(p)-skimBytes; index++ {
		head := (*[skimBytes]byte)(p[pos : pos+skimBytes : pos+skimBytes])
		size, at := skimVarint(head, 0)
		end := pos + at + size
		timestampDelta, at := skimVarint(head, at+1) // after the attributes
		offsetDelta, at := skimVarint(head, at)
		keyBytes, at := skimVarint(head, at)
		at += pos + max(keyBytes, 0)
		if end > len(p) || timestampDelta == notSkimmed || offsetDelta != int(index) || keyBytes < keyBytesMin || at > len(p)-skimBytes {
			break
		}
		valueBytes, n := skimVarint((*[skimBytes]byte)(p[at:at+skimBytes:at+skimBytes]), 0)
		at += n + max(valueBytes, 0)
		ts := addTimestamp(e.times.first, int64(timestampDelta))
		if valueBytes < -1 || at >= end || ts < e.bounds.low || ts > e.bounds.high {
			break
		}
		if (p[at] != 0 || at+1 != end) && !endsWithHeaders(p[:end], at) {
			break
		}
		e.MaxTimestamp, e.largestBytes, pos = max(e.MaxTimestamp, ts), max(e.largestBytes, size), end
	}
	return pos, index
}

// varintTooLong stands for a number of more than two bytes. It is lower than any length
// or offset delta that checkRecordsFast accepts.
const notSkimmed = math.MinInt32

// fastVarint reads the zigzag number at head[at], and returns the position behind it.
func skimVarint(head *[skimBytes]byte, at int) (v, next int) {
	v, next = int(head[at&(skimBytes-1)]), at+1
	if v >= 0x80 {
		v, next = v-0x80+int(head[next&(skimBytes-1)])<<7, at+2
		if v >= 0x4000 {
			return notSkimmed, next
		}
	}
	return v>>1 ^ -(v & 1), next
}

// endsWithHeaders reports whether p holds a header count at pos, and then those headers.
func endsWithHeaders(p []byte, pos int) bool {
	count, pos := varint(p, pos)
	return pos >= 0 && count >= 0 && checkHeaders(p, pos, count)
}
