package segmentobject

import (
	"encoding/binary"
	"fmt"
	"math"
	"time"

	"strandline/internal/cluster"
	"strandline/metadata/request"
	"strandline/tiering/objstore"
)

// FormatVersion is the highest version that this package reads and writes. Build
// writes version 1 unless the object needs something of version 2. Only Compress writes version 3. An object with a key
// index has version 4, whether it is compressed or not.
const FormatVersion = request.KeyIndexVersion

const compressedVersion = 3

// ChunkBytes is the number of batch bytes that each checksum covers in new objects. Readers use Footer.ChunkBytes
// instead.
const ChunkBytes = 1 << 20

// magic ends every object.
const magic = "SLSEGOBJ"

// Sizes of the footer's parts, in bytes; see FORMAT.md for the layout.
const (
	footerFixedBytes  = 132 // size of the footer up to the topic name
	sectionEntryBytes = 28  // size of an entry of the section table
	frameEntryBytes   = 8   // size of an entry of the frame table
	trailerBytes      = 16
	// maxFooterBytes is a sanity limit on the footer's size; no real segment reaches it.
	maxFooterBytes = 16 << 20
	minChunkBytes  = 4 << 10
	// Readers hold a chunk or an index in memory. The largest real index is that of a 2 GiB segment of tiny aborted
	// transactions.
	maxChunkBytes = 16 * ChunkBytes
	maxIndexBytes = 512 << 20
	// maxCompressedSegmentBytes bounds what the frames of one object expand to. It is twice the largest segment.
	maxCompressedSegmentBytes = 4 << 30
)

// SectionType identifies a section of a segment object. The values are stored in objects and must not change.
type SectionType uint16

// The section types. Types 1 to 5 form the index and are stored in this order. SectionKeys (version 2) or
// SectionKeyIndex (version 4) is stored before them. The types from sectionBound to sectionMarkLast follow them, and
// hold the bound on the lowest timestamp.
const (
	SectionOffsets          SectionType = 1
	SectionTimes            SectionType = 2
	SectionAborted          SectionType = 3
	SectionProducerSnapshot SectionType = 4
	SectionEpochs           SectionType = 5
	SectionKeys             SectionType = 6
	sectionBound            SectionType = 7
	sectionMarkLast         SectionType = 16
	SectionKeyIndex         SectionType = 17
)

// flagMandatory marks a section that readers must not skip: a reader that does not know its type rejects the object.
const flagMandatory = 1

// Section is an entry of the section table.
type Section struct {
	Type     SectionType
	Flags    uint16
	Position int64 // byte position in the object
	Bytes    int64
	CRC32C   uint32
	Count    uint32 // number of entries; 0 for a section without entries
}

// Footer describes an object's contents.
type Footer struct {
	FormatVersion int16
	Topic         cluster.TopicID
	TopicName     string
	Partition     int32
	Segment       cluster.SegmentID
	Base, End     cluster.Offset
	Sparse        bool
	// Rewritten marks the output of compaction in the tier, and Imported a locally compacted segment.
	Rewritten, Imported bool
	LeaderEpoch         cluster.LeaderEpoch // epoch of the leader that uploaded the object
	// FirstEpoch and LastEpoch are those of the first and last batch. In a rewritten
	// or imported object they include the batches that compaction has removed.
	FirstEpoch, LastEpoch      cluster.LeaderEpoch
	MinTimestamp, MaxTimestamp int64 // of the batch headers, in ms; -1: none. See TimestampBound.
	RecordCount, BatchCount    int64
	Created                    time.Time
	SegmentBytes               int64
	ChunkBytes                 int64
	// BodyCRC32C is the checksum of everything before the footer.
	BodyCRC32C  uint32
	Sections    []Section
	ChunkCRC32C []uint32
	// Frames has an entry for each chunk of a compressed object, and is nil otherwise.
	Frames []Frame
}

// Frame is the stored form of a chunk: one zstd frame, or the chunk itself if their sizes are equal.
type Frame struct {
	Position int64 // byte position in the object
	Bytes    int64
	CRC32C   uint32
}

func (f Frame) end() int64 { return f.Position + f.Bytes }

func (f *Footer) compressed() bool { return len(f.Frames) > 0 }

// chunkSize is the plain size of chunk i.
func (f *Footer) chunkSize(i int) int64 {
	return min(f.ChunkBytes, f.SegmentBytes-int64(i)*f.ChunkBytes)
}

// frame returns the stored form of chunk i, in an object of any version.
func (f *Footer) frame(i int) Frame {
	if f.compressed() {
		return f.Frames[i]
	}
	return Frame{Position: int64(i) * f.ChunkBytes, Bytes: f.chunkSize(i), CRC32C: f.ChunkCRC32C[i]}
}

// batchesEnd is where the stored batches end and the sections begin.
func (f *Footer) batchesEnd() int64 {
	if f.compressed() {
		return f.Frames[len(f.Frames)-1].end()
	}
	return f.SegmentBytes
}

// The flags of a footer. Version 1 has only the first.
const (
	flagSparse = 1 << iota
	flagRewritten
	flagImported
	flagCompressed // only in version 4
)

// keySection returns the section of the key block or the key index, if there is one. The version says which it is.
func (f *Footer) keySection() (Section, bool) {
	want := SectionKeys
	if f.FormatVersion == request.KeyIndexVersion {
		want = SectionKeyIndex
	}
	if f.FormatVersion < 2 || len(f.Sections) == 0 || f.Sections[0].Type != want {
		return Section{}, false
	}
	return f.Sections[0], true
}

func (f *Footer) keyGrid() keyGrid { return newKeyGrid(f.Base, f.End, f.SegmentBytes) }

// placeSections lays the sections out behind the stored batches.
func (f *Footer) placeSections() {
	position := f.batchesEnd()
	for i := range f.Sections {
		f.Sections[i].Position = position
		position += f.Sections[i].Bytes
	}
}

// indexPosition is where the index begins: after the batches and the key block or key index.
func (f *Footer) indexPosition() int64 {
	keys, _ := f.keySection()
	return f.batchesEnd() + keys.Bytes
}

// bodyCRC combines the checksums of chunks and sections.
func (f *Footer) bodyCRC() uint32 {
	var c objstore.CRC32CCombiner
	for i := range f.ChunkCRC32C {
		frame := f.frame(i)
		c.Add(frame.CRC32C, frame.Bytes)
	}
	for _, s := range f.Sections {
		c.Add(s.CRC32C, s.Bytes)
	}
	return c.Sum()
}

// sectionsEnd is where the sections end and the footer begins.
func (f *Footer) sectionsEnd() int64 {
	end := f.batchesEnd()
	for _, s := range f.Sections {
		end += s.Bytes
	}
	return end
}

// append encodes the footer, trailer included.
func (f *Footer) append(b []byte) []byte {
	start := len(b)
	be := binary.BigEndian
	var flags uint16
	if f.Sparse {
		flags |= flagSparse
	}
	if f.Rewritten {
		flags |= flagRewritten
	}
	if f.Imported {
		flags |= flagImported
	}
	if f.FormatVersion == request.KeyIndexVersion && f.compressed() {
		flags |= flagCompressed
	}
	b = be.AppendUint16(b, uint16(f.FormatVersion))
	b = be.AppendUint16(b, flags)
	b = append(b, f.Topic[:]...)
	b = be.AppendUint32(b, uint32(f.Partition))
	b = append(b, f.Segment[:]...)
	for _, v := range []int64{int64(f.Base), int64(f.End)} {
		b = be.AppendUint64(b, uint64(v))
	}
	for _, v := range []cluster.LeaderEpoch{f.LeaderEpoch, f.FirstEpoch, f.LastEpoch} {
		b = be.AppendUint32(b, uint32(v))
	}
	for _, v := range []int64{
		f.MinTimestamp, f.MaxTimestamp, f.RecordCount, f.BatchCount, f.Created.UnixMilli(), f.SegmentBytes,
	} {
		b = be.AppendUint64(b, uint64(v))
	}
	b = be.AppendUint32(b, uint32(f.ChunkBytes))
	b = be.AppendUint32(b, f.BodyCRC32C)
	b = be.AppendUint32(b, uint32(len(f.ChunkCRC32C)))
	b = be.AppendUint16(b, uint16(len(f.Sections)))
	b = be.AppendUint16(b, uint16(len(f.TopicName)))
	b = append(b, f.TopicName...)
	for _, s := range f.Sections {
		b = be.AppendUint16(b, uint16(s.Type))
		b = be.AppendUint16(b, s.Flags)
		b = be.AppendUint64(b, uint64(s.Position))
		b = be.AppendUint64(b, uint64(s.Bytes))
		b = be.AppendUint32(b, s.CRC32C)
		b = be.AppendUint32(b, s.Count)
	}
	for _, crc := range f.ChunkCRC32C {
		b = be.AppendUint32(b, crc)
	}
	for _, frame := range f.Frames {
		b = be.AppendUint32(b, uint32(frame.Bytes))
		b = be.AppendUint32(b, frame.CRC32C)
	}
	b = be.AppendUint32(b, uint32(len(b)-start+trailerBytes))
	b = be.AppendUint32(b, objstore.CRC32C(b[start:]))
	return append(b, magic...)
}

// readFooterLength returns the footer's length, which it reads from the fixed-size trailer. tail holds the object's
// last bytes.
func readFooterLength(key string, tail []byte, objectBytes int64) (int64, error) {
	if len(tail) < trailerBytes || objectBytes < trailerBytes {
		return 0, corruptError(key, 0, "%d bytes are too few for a segment object", objectBytes)
	}
	t := tail[len(tail)-trailerBytes:]
	if string(t[8:]) != magic {
		return 0, corruptError(key, objectBytes-8, "not a segment object: it ends with %q", t[8:])
	}
	n := int64(binary.BigEndian.Uint32(t))
	if n < footerFixedBytes+trailerBytes || n > maxFooterBytes || n > objectBytes {
		return 0, corruptError(key, objectBytes-trailerBytes, "footer of %d bytes in an object of %d", n, objectBytes)
	}
	return n, nil
}

// fieldReader reads big-endian numbers from the front of b, which must be long enough.
type fieldReader struct{ b []byte }

func (r *fieldReader) take(n int) []byte {
	b := r.b[:n]
	r.b = r.b[n:]
	return b
}

func (r *fieldReader) u16() uint16 { return binary.BigEndian.Uint16(r.take(2)) }
func (r *fieldReader) u32() uint32 { return binary.BigEndian.Uint32(r.take(4)) }
func (r *fieldReader) i64() int64  { return int64(binary.BigEndian.Uint64(r.take(8))) }

// parseFooter decodes b, the complete footer of an object of size objectBytes. It verifies the checksum and then also
// validates the fields, because a checksum does not prove that the writer was correct.
func parseFooter(key string, b []byte, objectBytes int64) (*Footer, error) {
	n := int64(len(b))
	start := objectBytes - n
	sum := binary.BigEndian.Uint32(b[n-12:])
	if got := objstore.CRC32C(b[:n-12]); got != sum {
		return nil, corruptError(key, start, "footer checksum: stored %08x, computed %08x", sum, got)
	}
	r := fieldReader{b: b[:n-trailerBytes]}
	f := &Footer{FormatVersion: int16(r.u16())}
	switch v := f.FormatVersion; {
	case v > FormatVersion:
		return nil, fmt.Errorf("%w: %s has version %d, this program reads up to %d", ErrVersion, key, v, FormatVersion)
	case v < 1:
		return nil, corruptError(key, start, "format version %d", v)
	}
	chunks, sections, name, hasFrames := f.readFixed(&r)
	bytesPerChunk := int64(4)
	if hasFrames {
		bytesPerChunk += frameEntryBytes
	}
	if int64(len(r.b)) != int64(name)+int64(sections)*sectionEntryBytes+int64(chunks)*bytesPerChunk {
		return nil, corruptError(key, start, "footer of %d bytes does not fit its %d sections and %d chunks",
			n, sections, chunks)
	}
	f.readTables(&r, chunks, sections, name)
	if hasFrames {
		f.readFrames(&r)
	}
	if err := f.check(start); err != nil {
		return nil, &CorruptError{Key: key, Position: start, Cause: err}
	}
	return f, nil
}

func (f *Footer) readFixed(r *fieldReader) (chunks uint32, sections, topicNameLen uint16, hasFrames bool) {
	flags := r.u16()
	hasFrames = f.FormatVersion == compressedVersion || (f.FormatVersion > compressedVersion && flags&flagCompressed != 0)
	f.Sparse = flags&flagSparse != 0
	if f.FormatVersion >= 2 {
		f.Rewritten, f.Imported = flags&flagRewritten != 0, flags&flagImported != 0
	}
	f.Topic = cluster.TopicID(r.take(16))
	f.Partition = int32(r.u32())
	f.Segment = cluster.SegmentID(r.take(16))
	f.Base, f.End = cluster.Offset(r.i64()), cluster.Offset(r.i64())
	f.LeaderEpoch, f.FirstEpoch, f.LastEpoch = cluster.LeaderEpoch(r.u32()), cluster.LeaderEpoch(r.u32()),
		cluster.LeaderEpoch(r.u32())
	f.MinTimestamp, f.MaxTimestamp = r.i64(), r.i64()
	f.RecordCount, f.BatchCount = r.i64(), r.i64()
	f.Created = time.UnixMilli(r.i64()).UTC()
	f.SegmentBytes = r.i64()
	f.ChunkBytes = int64(r.u32())
	f.BodyCRC32C = r.u32()
	return r.u32(), r.u16(), r.u16(), hasFrames
}

func (f *Footer) readTables(r *fieldReader, chunks uint32, sections, topicNameLen uint16) {
	f.TopicName = string(r.take(int(topicNameLen)))
	f.Sections = make([]Section, sections)
	for i := range f.Sections {
		f.Sections[i] = Section{
			Type:     SectionType(r.u16()),
			Flags:    r.u16(),
			Position: r.i64(),
			Bytes:    r.i64(),
			CRC32C:   r.u32(),
			Count:    r.u32(),
		}
	}
	f.ChunkCRC32C = make([]uint32, chunks)
	for i := range f.ChunkCRC32C {
		f.ChunkCRC32C[i] = r.u32()
	}
}

func (f *Footer) readFrames(r *fieldReader) {
	f.Frames = make([]Frame, len(f.ChunkCRC32C))
	var position int64
	for i := range f.Frames {
		f.Frames[i] = Frame{Position: position, Bytes: int64(r.u32()), CRC32C: r.u32()}
		position = f.Frames[i].end()
	}
}

// check verifies that the footer's fields are consistent. footerPosition is the footer's byte position in the object.
func (f *Footer) check(footerPosition int64) error {
	switch {
	case f.Base < 0 || f.End <= f.Base || f.Partition < 0:
		return fmt.Errorf("partition %d, offsets [%d, %d)", f.Partition, f.Base, f.End)
	case f.SegmentBytes <= 0 || f.batchesEnd() > footerPosition:
		return fmt.Errorf("%d bytes of batches before a footer at %d", f.batchesEnd(), footerPosition)
	case f.compressed() && (f.SegmentBytes <= f.batchesEnd() || f.SegmentBytes > maxCompressedSegmentBytes):
		return fmt.Errorf("frames of %d bytes for %d bytes of batches", f.batchesEnd(), f.SegmentBytes)
	case f.ChunkBytes < minChunkBytes || f.ChunkBytes > math.MaxInt32 ||
		min(f.ChunkBytes, f.SegmentBytes) > maxChunkBytes:
		return fmt.Errorf("chunks of %d bytes", f.ChunkBytes)
	case int64(len(f.ChunkCRC32C)) != (f.SegmentBytes+f.ChunkBytes-1)/f.ChunkBytes:
		return fmt.Errorf("%d chunks of %d bytes in %d", len(f.ChunkCRC32C), f.ChunkBytes, f.SegmentBytes)
	}
	for i, frame := range f.Frames {
		if frame.Bytes == 0 || frame.Bytes > f.chunkSize(i) {
			return fmt.Errorf("frame %d has %d bytes for a chunk of %d", i, frame.Bytes, f.chunkSize(i))
		}
	}
	position := f.batchesEnd()
	for i, s := range f.Sections {
		if s.Position != position || s.Bytes < 0 || s.Bytes > footerPosition-position {
			return fmt.Errorf("section %d of type %d lies at [%d, +%d), expected at %d",
				i, s.Type, s.Position, s.Bytes, position)
		}
		position += s.Bytes
	}
	if position != footerPosition {
		return fmt.Errorf("the sections end at %d, the footer begins at %d", position, footerPosition)
	}
	if got := f.bodyCRC(); got != f.BodyCRC32C {
		return fmt.Errorf("checksum before the footer: stored %08x, its parts have %08x", f.BodyCRC32C, got)
	}
	return nil
}

// summary returns the object's catalog entry.
func (f *Footer) summary(footer []byte) request.ObjectSummary {
	end := f.sectionsEnd()
	return request.ObjectSummary{
		ObjectBytes:   end + int64(len(footer)),
		SegmentBytes:  f.SegmentBytes,
		SavedBytes:    f.SegmentBytes - f.batchesEnd(),
		IndexPosition: f.indexPosition(),
		IndexBytes:    end - f.indexPosition(),
		FooterBytes:   int64(len(footer)),
		MinTimestamp:  f.MinTimestamp,
		MaxTimestamp:  f.MaxTimestamp,
		RecordCount:   f.RecordCount,
		FirstEpoch:    f.FirstEpoch,
		LastEpoch:     f.LastEpoch,
		FormatVersion: f.FormatVersion,
		Rewritten:     f.Rewritten,
		Imported:      f.Imported,
		CRC32C:        objstore.CombineCRC32C(f.BodyCRC32C, objstore.CRC32C(footer), int64(len(footer))),
	}
}
