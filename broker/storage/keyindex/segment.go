package keyindex

import (
	"encoding/binary"
	"fmt"
	"math"

	"strandline/internal/cluster"
)

const maxOffset = cluster.Offset(math.MaxInt64)

// Segment holds the counts for one segment's records below the index's position.
// Record sizes are uncompressed.
type Segment struct {
	Base, Next cluster.Offset // Next is exclusive
	// Bytes is the size of the segment file when these counts were taken (K3).
	Bytes int64

	Records, RecordBytes int64 // in data batches
	// DeadRecords and DeadBytes count the removable records: another record of the
	// key follows, their transaction was aborted, or they have no key.
	DeadRecords, DeadBytes int64
	// Tombstones counts the live records with a null value. Markers counts the control
	// records.
	Tombstones, Markers int64
	// Emptied counts the batches that have no record left.
	Emptied int64
	// Unstamped counts the batches with tombstones or markers but no delete horizon yet.
	Unstamped int64
	// Horizon is the earliest delete horizon in ms, 0 if there is none.
	Horizon int64
	// CleanedThrough is how far the segment is compacted: none of its records is superseded by a record below this
	// offset. It is 0 if the segment was never compacted.
	CleanedThrough cluster.Offset
	// FilteredAt is when compaction last filtered the segment, in Unix ms; 0 if never.
	FilteredAt int64
	// Transactions is true if the segment has transactional batches.
	Transactions bool

	Object Object
}

const segmentVersion = 0

func (s Segment) encode() []byte {
	b := []byte{segmentVersion}
	for _, n := range []int64{
		int64(s.Base), int64(s.Next - s.Base), s.Bytes, s.Records, s.RecordBytes, s.DeadRecords, s.DeadBytes,
		s.Tombstones, s.Markers, s.Emptied, s.Unstamped, s.Horizon, int64(s.CleanedThrough), s.FilteredAt,
		boolToInt(s.Transactions),
	} {
		b = binary.AppendVarint(b, n)
	}
	o := s.Object
	if s.isObject() {
		b = append(b, o.ID[:]...)
		for _, n := range []int64{
			int64(o.First), int64(o.SupersededFrom), o.TombstoneBytes, o.Unreadable, o.NeededMarkers,
		} {
			b = binary.AppendVarint(b, n)
		}
	}
	return b
}

// readVarints fills n from b and returns the rest of b.
func readVarints(b []byte, n []int64) ([]byte, error) {
	for i := range n {
		v, size := binary.Varint(b)
		if size <= 0 {
			return nil, fmt.Errorf("%w: a segment", ErrCorrupt)
		}
		n[i], b = v, b[size:]
	}
	return b, nil
}

// decodeObject decodes the Object fields, which follow the common counts of a Segment.
func decodeObject(b []byte) (o Object, err error) {
	if len(b) == 0 {
		return o, nil
	}
	var n [5]int64
	_, err = readVarints(b[copy(o.ID[:], b):], n[:])
	o.First = cluster.Offset(n[0])
	o.SupersededFrom = cluster.Offset(n[1])
	o.TombstoneBytes = n[2]
	o.Unreadable = n[3]
	o.NeededMarkers = n[4]
	return o, err
}

func boolToInt(b bool) int64 {
	if b {
		return 1
	}
	return 0
}

func decodeSegment(b []byte) (Segment, error) {
	var s Segment
	if len(b) == 0 || b[0] != segmentVersion {
		return s, fmt.Errorf("%w: a segment", ErrCorrupt)
	}
	var n [15]int64
	b, err := readVarints(b[1:], n[:])
	if err != nil {
		return s, err
	}
	object, err := decodeObject(b)
	return Segment{
		Base:           cluster.Offset(n[0]),
		Next:           cluster.Offset(n[0] + n[1]),
		Bytes:          n[2],
		Records:        n[3],
		RecordBytes:    n[4],
		DeadRecords:    n[5],
		DeadBytes:      n[6],
		Tombstones:     n[7],
		Markers:        n[8],
		Emptied:        n[9],
		Unstamped:      n[10],
		Horizon:        n[11],
		CleanedThrough: cluster.Offset(n[12]),
		FilteredAt:     n[13],
		Transactions:   n[14] != 0,
		Object:         object,
	}, err
}

// LiveRecords returns the number of records that are not superseded, aborted or keyless.
func (s Segment) LiveRecords() int64 { return s.Records - s.DeadRecords }

// DeadShare returns the fraction (0 to 1) of the record bytes that compaction can remove.
func (s Segment) DeadShare() float64 {
	if s.RecordBytes <= 0 {
		return 0
	}
	return float64(s.DeadBytes) / float64(s.RecordBytes)
}

// latestRecord describes the newest record of a key. The index stores one for each key.
type latestRecord struct {
	offset    cluster.Offset
	bytes     int64
	tombstone bool
}

func (l latestRecord) append(dst []byte) []byte {
	dst = binary.AppendUvarint(dst, uint64(l.offset))
	return binary.AppendUvarint(dst, uint64(l.bytes)<<1|uint64(boolToInt(l.tombstone)))
}

func decodeLatestRecord(b []byte) (latestRecord, error) {
	offset, n := binary.Uvarint(b)
	if n > 0 {
		if size, m := binary.Uvarint(b[n:]); m > 0 {
			return latestRecord{cluster.Offset(offset), int64(size >> 1), size&1 != 0}, nil
		}
	}
	return latestRecord{}, fmt.Errorf("%w: a key's latest record", ErrCorrupt)
}
