package segmentobject

import (
	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

// IndexIntervalBytes is the index spacing: a batch is indexed if it starts at least this many bytes after the last
// indexed batch.
const IndexIntervalBytes = 16 << 10

// crcStart is the position, within a record batch, of the first byte that the batch's CRC covers.
const crcStart = 21

// scanner reads batches from a stream that comes in pieces, verifies them (S2)
// and collects the data for the footer and indexes. It buffers a header, and a whole
// batch only for onWhole.
type scanner struct {
	key       string
	base, end cluster.Offset
	sparse    bool
	bytes     int64 // total size of the batches

	pos    int64 // position of the next byte
	start  int64 // position of the current batch
	header [recordbatch.HeaderBytes]byte
	have   int    // bytes of header that are filled
	left   int64  // bytes of the current batch after the header
	crc    uint32 // running checksum of the current batch

	// onBatch, if set, is called with each verified batch's header and the highest timestamp of earlier batches. No
	// indexes are built.
	onBatch func(b recordbatch.Batch, position, maxBefore int64) error
	// onWhole, if set, receives each verified batch with its records.
	onWhole func(b recordbatch.Batch) error
	whole   []byte // the bytes of the current batch read so far

	next        cluster.Offset // lowest valid base offset of the current batch
	nextIndexed int64          // the first batch at or after this position gets an index entry
	stats       scanStats
	offsets     []byte // section of the offset index
	times       []byte // section of the time index
	timed       int64  // highest timestamp in the time index
}

// scanStats describe the batches seen.
type scanStats struct {
	minTimestamp, maxTimestamp int64 // ms; -1: none
	records, batches           int64
	firstEpoch, lastEpoch      cluster.LeaderEpoch
}

// extendEpochRange extends the leader epoch range to include first and last, to cover batches that compaction has
// removed.
func (st *scanStats) extendEpochRange(first, last cluster.LeaderEpoch) {
	st.firstEpoch, st.lastEpoch = min(st.firstEpoch, first), max(st.lastEpoch, last)
}

func newScanner(key string, base, end cluster.Offset, allowOffsetGaps bool, bytes int64) *scanner {
	return &scanner{
		key:    key,
		base:   base,
		end:    end,
		sparse: allowOffsetGaps,
		bytes:  bytes,
		next:   base,
		timed:  recordbatch.NoTimestamp,
		stats: scanStats{
			minTimestamp: recordbatch.NoTimestamp, maxTimestamp: recordbatch.NoTimestamp,
			firstEpoch: cluster.NoLeaderEpoch, lastEpoch: cluster.NoLeaderEpoch,
		},
	}
}

// feed scans the next piece of the stream.
func (s *scanner) feed(b []byte) error {
	for len(b) > 0 {
		if s.have < len(s.header) {
			if s.have == 0 {
				s.start = s.pos
			}
			n := copy(s.header[s.have:], b)
			s.have += n
			s.pos += int64(n)
			b = b[n:]
			if s.have == len(s.header) {
				if err := s.beginBatch(); err != nil {
					return err
				}
			}
		}
		n := min(s.left, int64(len(b)))
		s.crc = objstore.UpdateCRC32C(s.crc, b[:n])
		if s.onWhole != nil {
			s.whole = append(s.whole, b[:n]...)
		}
		s.left -= n
		s.pos += n
		b = b[n:]
		if s.have == len(s.header) && s.left == 0 {
			if err := s.finishBatch(); err != nil {
				return err
			}
		}
	}
	return nil
}

// beginBatch checks a batch's header.
func (s *scanner) beginBatch() error {
	size, err := recordbatch.PeekSize(s.header[:])
	if err != nil {
		return &CorruptError{Key: s.key, Position: s.start, Cause: err}
	}
	b := recordbatch.Batch(s.header[:])
	if b.Magic() != 2 {
		return corruptError(s.key, s.start, "%w %d", recordbatch.ErrBadMagic, b.Magic())
	}
	if int64(size) > s.bytes-s.start {
		return corruptError(s.key, s.start, "%w: batch of %d bytes, %d are left",
			recordbatch.ErrTruncated, size, s.bytes-s.start)
	}
	s.left = int64(size) - recordbatch.HeaderBytes
	s.crc = objstore.CRC32C(s.header[crcStart:])
	if s.onWhole != nil {
		s.whole = append(s.whole[:0], b...)
	}
	return nil
}

// finishBatch checks a whole batch and records it.
func (s *scanner) finishBatch() error {
	b := recordbatch.Batch(s.header[:])
	if s.crc != b.CRC() {
		return corruptError(s.key, s.start, "%w: stored %08x, computed %08x", recordbatch.ErrBadCRC, b.CRC(), s.crc)
	}
	if b.LastOffsetDelta() < 0 || b.RecordCount() < 0 {
		return corruptError(s.key, s.start, "%w: %d records, last offset delta %d",
			recordbatch.ErrBadCount, b.RecordCount(), b.LastOffsetDelta())
	}
	base, next := b.BaseOffset(), b.NextOffset()
	if base < s.next || (base != s.next && !s.sparse) {
		return corruptError(s.key, s.start, "the batch starts at offset %d, expected %d", base, s.next)
	}
	if next > s.end {
		return corruptError(s.key, s.start, "the batch ends at offset %d, the segment at %d", next, s.end)
	}
	if s.onBatch != nil {
		if err := s.onBatch(b, s.start, s.stats.maxTimestamp); err != nil {
			return err
		}
	} else {
		s.indexBatch(b)
	}
	s.addToStats(b)
	s.next, s.have = next, 0
	if s.onWhole != nil {
		return s.onWhole(s.whole)
	}
	return nil
}

// indexBatch adds a batch to the offset and time indexes if it starts at least IndexIntervalBytes after the last
// indexed batch.
func (s *scanner) indexBatch(b recordbatch.Batch) {
	if s.start < s.nextIndexed {
		return
	}
	s.offsets = appendOffsetEntry(s.offsets, offsetEntry{relative: int64(b.BaseOffset() - s.base), position: s.start})
	if before := s.stats.maxTimestamp; before > s.timed {
		s.times = appendTimeEntry(s.times, timeEntry{maxBefore: before, position: s.start})
		s.timed = before
	}
	s.nextIndexed = s.start + IndexIntervalBytes
}

// addToStats adds a verified batch to the statistics.
func (s *scanner) addToStats(b recordbatch.Batch) {
	st := &s.stats
	first, last := b.FirstTimestamp(), b.MaxTimestamp()
	if b.LogAppendTime() || b.HasDeleteHorizon() {
		first = last
	}
	if first >= 0 && (st.minTimestamp < 0 || first < st.minTimestamp) {
		st.minTimestamp = first
	}
	st.maxTimestamp = max(st.maxTimestamp, last)
	if st.batches == 0 {
		st.firstEpoch = b.PartitionLeaderEpoch()
	}
	st.lastEpoch = b.PartitionLeaderEpoch()
	st.batches++
	st.records += int64(b.RecordCount())
}

// finish checks that the last batch is complete and ends at the segment's expected size and end offset.
func (s *scanner) finish() error {
	switch {
	case s.have != 0 || s.pos != s.bytes:
		return corruptError(s.key, s.start, "%w: the batches end at byte %d of %d",
			recordbatch.ErrTruncated, s.pos, s.bytes)
	case s.next != s.end && !s.sparse:
		return corruptError(s.key, s.start, "the last batch ends at offset %d, expected %d", s.next, s.end)
	}
	return nil
}
