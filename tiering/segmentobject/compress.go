package segmentobject

import (
	"errors"
	"fmt"
	"io"
	"slices"
	"sort"

	"github.com/klauspost/compress/zstd"

	"strandline/tiering/objstore"
)

// ErrIncompressible means that compression would save too little (Z5).
var ErrIncompressible = errors.New("compression saves less than a tenth")

// probeInterval is the distance, in chunks, between attempts to compress batches that have not shrunk.
const probeInterval = 16

func savesATenth(plain, stored int64) bool { return stored*10 <= plain*9 }

// FrameSpool keeps the frames of a compressed object until its upload ends. It starts empty.
type FrameSpool interface {
	io.Writer
	io.ReaderAt
}

// Compress returns the compressed form of an object that Build has made. Both forms read the same Source, and o stays
// usable whatever happens. proceed is called before the work on each chunk, and its error ends the work.
func (o *Object) Compress(spool FrameSpool, proceed func() error) (*Object, error) {
	if o.src.Bytes > maxCompressedSegmentBytes {
		return nil, fmt.Errorf("%d bytes of batches are too many for a compressed object", o.src.Bytes)
	}
	f := *o.footer
	f.FormatVersion = compressedVersion
	frames := &framedBatches{
		footer:  &f,
		segment: io.NewSectionReader(o.src.Batches, o.src.Position, o.src.Bytes),
		spool:   spool,
	}
	if err := frames.encode(proceed); err != nil {
		return nil, err
	}
	f.Sections = slices.Clone(f.Sections)
	var keyIndex []byte
	if o.keyIndex != nil {
		// The index may take only its share of the compressed batches (S8). Without room, the object loses it.
		keyIndex = f.keyGrid().fitKeyIndex(o.keyIndex, f.batchesEnd())
		f.Sections = append(keyIndexSection(keyIndex, f.batchesEnd()), f.Sections[1:]...)
	}
	if keyIndex != nil {
		f.FormatVersion = o.footer.FormatVersion
	}
	f.placeSections()
	compressed := newObject(o.src, &f, slices.Clone(o.tail[:o.sum.IndexBytes]))
	compressed.frames, compressed.keyIndex = frames, keyIndex
	if !savesATenth(o.Size(), compressed.Size()) || f.indexPosition() >= f.SegmentBytes {
		return nil, ErrIncompressible
	}
	if err := compressed.readBack(proceed); err != nil {
		return nil, fmt.Errorf("read the compressed object back: %w", err)
	}
	return compressed, nil
}

// readBack reads a compressed object as a fetch would, and so compares it with the checksums that Build took (Z3).
func (o *Object) readBack(proceed func() error) error {
	x, err := ParseIndex("the new object", o.sum, o.tail)
	if err != nil {
		return err
	}
	f := x.footer
	r := x.expand(io.NewSectionReader(o, 0, f.batchesEnd()), 0, len(f.Frames))
	buf := make([]byte, f.chunkSize(0))
	for i := range f.Frames {
		if err := proceed(); err != nil {
			return err
		}
		if err := readFull(r, buf[:f.chunkSize(i)]); err != nil {
			return err
		}
	}
	return nil
}

// framedBatches are the stored batches of a compressed object before its upload. The zstd frames are in the spool,
// and the raw chunks stay in the segment.
type framedBatches struct {
	footer  *Footer
	segment io.ReaderAt
	spool   FrameSpool
	// sources says where each chunk's stored form is.
	sources []*io.SectionReader
}

// encode fills the spool, the sources and the footer's frame table.
func (b *framedBatches) encode(proceed func() error) error {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(ChunkBytes), zstd.WithLowerEncoderMem(true), zstd.WithEncoderCRC(false),
		zstd.WithAllLitEntropyCompression(true)) // hex and base64 have no repeats, but still shrink
	if err != nil {
		return err
	}
	f := b.footer
	buf := make([]byte, f.chunkSize(0))
	packed := make([]byte, 0, encoder.MaxEncodedSize(len(buf)))
	var spooled int64
	nextAttempt := 0
	for i, crc := range f.ChunkCRC32C {
		raw := io.NewSectionReader(b.segment, int64(i)*f.ChunkBytes, f.chunkSize(i))
		if i < nextAttempt {
			b.add(raw, crc)
			continue
		}
		if err := proceed(); err != nil {
			return err
		}
		chunk := buf[:raw.Size()]
		if err := readFull(raw, chunk); err != nil {
			return fmt.Errorf("read the segment: %w", err)
		}
		packed = encoder.EncodeAll(chunk, packed[:0])
		size := int64(len(packed))
		if !savesATenth(raw.Size(), size) {
			nextAttempt = i + probeInterval
			b.add(raw, crc)
			continue
		}
		if _, err := b.spool.Write(packed); err != nil {
			return err
		}
		b.add(io.NewSectionReader(b.spool, spooled, size), objstore.CRC32C(packed))
		spooled += size
	}
	return nil
}

func (b *framedBatches) add(source *io.SectionReader, crc uint32) {
	frame := Frame{Bytes: source.Size(), CRC32C: crc}
	if n := len(b.sources); n > 0 {
		frame.Position = b.footer.Frames[n-1].end()
	}
	b.footer.Frames = append(b.footer.Frames, frame)
	b.sources = append(b.sources, source)
}

// ReadAt implements io.ReaderAt.
func (b *framedBatches) ReadAt(p []byte, off int64) (n int, _ error) {
	frames := b.footer.Frames
	for i := sort.Search(len(frames), func(i int) bool { return frames[i].end() > off }); n < len(p); i++ {
		if i == len(frames) {
			return n, io.EOF
		}
		at := off + int64(n)
		part := p[n:][:min(int64(len(p)-n), frames[i].end()-at)]
		m, err := b.sources[i].ReadAt(part, at-frames[i].Position)
		n += m
		if m < len(part) {
			return n, err
		}
	}
	return n, nil
}
