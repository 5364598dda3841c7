package segmentobject

import (
	"math"
	"math/bits"

	"strandline/broker/storage/recordbatch"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
)

// A batch's header has its first timestamp and not its lowest, so records can be older than an object's MinTimestamp.
// How much older is told by the sizes of the index and the footer, because format level 9 has no field for it: its
// readers compare every field of a summary with the footer, and MinTimestamp with the headers. They skip unknown
// sections, though, and the sizes pass through every catalog, manifest and recovery. FORMAT.md has the layout.
const (
	// boundModulus is the number of exponents that the size of the index can tell.
	boundModulus = 64
	// unmarkedTablesBytesMax is the most that the topic's name and the section table take in an object without a bound.
	unmarkedTablesBytesMax = 249 + int64(SectionKeys)*sectionEntryBytes
)

// TimestampBound returns a timestamp below which the object has no record (S7). It is at most twice as far below
// MinTimestamp as the lowest record. It is NoTimestamp if any time is possible: for a record without a timestamp or that
// cannot be read, and for an object from before release 0.17.
func TimestampBound(o request.ObjectSummary) int64 {
	bytesPerChunk := int64(4)
	if o.Compressed() {
		bytesPerChunk += frameEntryBytes
	}
	chunks := (o.SegmentBytes + ChunkBytes - 1) / ChunkBytes
	tablesBytes := o.FooterBytes - footerFixedBytes - chunks*bytesPerChunk - trailerBytes
	if tablesBytes <= unmarkedTablesBytesMax || o.MinTimestamp < 0 {
		return recordbatch.NoTimestamp
	}
	distance := int64(1)<<(o.IndexBytes&(boundModulus-1)) - 1
	return max(o.MinTimestamp-distance, recordbatch.NoTimestamp)
}

// appendTimestampBound adds the sections from which TimestampBound learns of lowest. index has all earlier sections.
func (f *Footer) appendTimestampBound(index []byte, lowest int64) []byte {
	exponent := 0
	switch {
	case lowest < 0:
		exponent = boundModulus - 1
	case lowest < f.MinTimestamp:
		exponent = bits.Len64(uint64(f.MinTimestamp - lowest))
	}
	padding := make([]byte, (exponent-len(index))&(boundModulus-1))
	f.Sections = append(f.Sections, Section{
		Type:     sectionBound,
		Position: f.sectionsEnd(),
		Bytes:    int64(len(padding)),
		CRC32C:   objstore.CRC32C(padding),
	})
	for t := sectionBound + 1; t <= sectionMarkLast; t++ {
		f.Sections = append(f.Sections, Section{Type: t, Position: f.sectionsEnd()})
	}
	return append(index, padding...)
}

// lowestSearch finds the lowest timestamp of the records of some batches.
type lowestSearch struct {
	millis int64
	done   bool // no further batch can change the result
}

// newLowestSearch returns a search that is done if the result is known.
func newLowestSearch(known *int64) lowestSearch {
	if known != nil {
		return lowestSearch{millis: *known, done: true}
	}
	return lowestSearch{millis: math.MaxInt64}
}

func (s *lowestSearch) add(b recordbatch.Batch) {
	if !s.done {
		s.millis = min(s.millis, b.LowestTimestamp())
		s.done = s.millis < 0
	}
}

// giveUp ends a search that has to miss a batch.
func (s *lowestSearch) giveUp() {
	if !s.done {
		s.millis, s.done = recordbatch.NoTimestamp, true
	}
}
