package segmentobject

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"iter"
	"math"

	"github.com/klauspost/compress/zstd"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/tiering/objstore"
)

// Size limits of the key block, the compressed list of record keys that compaction reads instead of the batches; see
// FORMAT.md.
const (
	frameHeaderBytes = 8
	// keyFrameTargetBytes is the uncompressed size at which the writer ends a frame and starts the next.
	keyFrameTargetBytes = 256 << 10
	// maxKeyBytes is the longest key that a key block takes.
	maxKeyBytes = 1 << 20
	// maxFrameBytes bounds a frame, with and without compression.
	maxFrameBytes = 2 << 20
	// segmentToKeyBlockRatio limits the key block to this fraction (1/n) of the batches' size. A larger block is omitted,
	// because reading it would save little over reading the batches.
	segmentToKeyBlockRatio = 5
)

// keyWriter writes an object's key block (its list of record keys) to a temporary file, one compressed frame at a time.
// The block is optional, so on failure the writer sets gaveUp instead of returning an error.
type keyWriter struct {
	to      Scratch
	limit   int64 // largest allowed size of the key block
	entries entryReader
	// encoder is not pooled: zstd encoders and decoders contain channels, which tests on a fake clock cannot share.
	encoder *zstd.Encoder

	next    cluster.Offset // the offset after the last entry
	frame   []byte         // entries that are not written yet
	packed  []byte
	section Section
	gaveUp  bool
}

func newKeyWriter(src *Source) *keyWriter {
	encoder, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest),
		zstd.WithWindowSize(keyFrameTargetBytes), zstd.WithLowerEncoderMem(true))
	return &keyWriter{
		encoder: encoder,
		gaveUp:  err != nil,
		to:      src.KeyScratch,
		limit:   src.Bytes / segmentToKeyBlockRatio,
		entries: entryReader{aborted: newAbortedSet(src.Aborted)},
		next:    src.Base,
		section: Section{Type: SectionKeys, Position: src.Bytes},
	}
}

// add appends a key entry for each record of a verified batch.
func (w *keyWriter) add(b recordbatch.Batch) {
	for e, err := range w.entries.entriesOf(b) {
		if w.gaveUp || err != nil || len(e.Key) > maxKeyBytes || w.section.Count == math.MaxUint32 {
			w.gaveUp = true
			return
		}
		w.frame = append(w.frame, byte(e.Kind))
		w.frame = binary.AppendUvarint(w.frame, uint64(e.Offset-w.next))
		w.frame = binary.AppendUvarint(w.frame, uint64(e.Bytes))
		if e.Kind.hasKey() {
			w.frame = binary.AppendUvarint(w.frame, uint64(len(e.Key)))
			w.frame = append(w.frame, e.Key...)
		}
		w.next = e.Offset + 1
		w.section.Count++
		if len(w.frame) >= keyFrameTargetBytes {
			w.flush()
		}
	}
}

func (w *keyWriter) flush() {
	if w.gaveUp || len(w.frame) == 0 {
		return
	}
	b := append(w.packed[:0], make([]byte, frameHeaderBytes)...)
	b = w.encoder.EncodeAll(w.frame, b)
	binary.BigEndian.PutUint32(b, uint32(len(b)-frameHeaderBytes))
	binary.BigEndian.PutUint32(b[4:], objstore.CRC32C(b[frameHeaderBytes:]))
	w.packed, w.frame = b, w.frame[:0]
	if w.section.Bytes+int64(len(b)) > w.limit {
		w.gaveUp = true
		return
	}
	_, err := w.to.WriteAt(b, w.section.Bytes)
	w.gaveUp = err != nil
	w.section.Bytes += int64(len(b))
	w.section.CRC32C = objstore.UpdateCRC32C(w.section.CRC32C, b)
}

// finish flushes the last frame and returns the key block's section entry, or nil if the writer gave up.
func (w *keyWriter) finish() []Section {
	w.flush()
	if w.gaveUp {
		return nil
	}
	return []Section{w.section}
}

// keyBlock yields the entries of the key block. A frame's checksum is compared
// before its entries are yielded (S3).
func (in *Index) keyBlock(ctx context.Context, get getRange) iter.Seq2[KeyEntry, error] {
	return func(yield func(KeyEntry, error) bool) {
		s, _ := in.footer.keySection()
		decoder, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxFrameBytes))
		if err != nil {
			yield(KeyEntry{}, err)
			return
		}
		defer decoder.Close()
		r := frameReader{
			key:      in.key,
			decoder:  decoder,
			from:     newRangeReader(ctx, get, s.Position, s.Bytes),
			position: s.Position,
			end:      s.Position + s.Bytes,
		}
		next, count := in.footer.Base, int64(0)
		for r.position < r.end {
			at := r.position
			frame, err := r.next()
			for err == nil && len(frame) > 0 {
				var e KeyEntry
				if e, frame, err = parseEntry(frame, next, in.footer.End); err != nil {
					err = corruptError(in.key, at, "key block: %w", err)
				} else if !yield(e, nil) {
					return
				}
				next, count = e.Offset+1, count+1
			}
			if err != nil {
				yield(KeyEntry{}, err)
				return
			}
		}
		if r.crc != s.CRC32C || count != int64(s.Count) {
			yield(KeyEntry{}, corruptError(in.key, s.Position,
				"key block: %d entries with checksum %08x, the footer says %d with %08x", count, r.crc, s.Count, s.CRC32C))
		}
	}
}

// frameReader reads the frames of a key block.
type frameReader struct {
	key           string
	from          io.Reader
	decoder       *zstd.Decoder
	position, end int64  // byte positions in the object
	crc           uint32 // checksum of the bytes before position
	packed, frame []byte
}

// next reads, verifies and decompresses the next frame. The result is valid until the next call.
func (r *frameReader) next() ([]byte, error) {
	var header [frameHeaderBytes]byte
	left := r.end - r.position - frameHeaderBytes
	if left < 0 {
		return nil, corruptError(r.key, r.position, "key block: it ends within a frame's header")
	}
	if _, err := io.ReadFull(r.from, header[:]); err != nil {
		return nil, err
	}
	n, sum := int64(binary.BigEndian.Uint32(header[:])), binary.BigEndian.Uint32(header[4:])
	if n > min(left, maxFrameBytes) {
		return nil, corruptError(r.key, r.position, "key block: frame of %d bytes, %d are left", n, left)
	}
	r.packed = append(r.packed[:0], make([]byte, n)...)
	if _, err := io.ReadFull(r.from, r.packed); err != nil {
		return nil, err
	}
	if got := objstore.CRC32C(r.packed); got != sum {
		return nil, corruptError(r.key, r.position, "key block: frame checksum: stored %08x, computed %08x", sum, got)
	}
	var err error
	if r.frame, err = r.decoder.DecodeAll(r.packed, r.frame[:0]); err != nil {
		return nil, corruptError(r.key, r.position, "key block: %w", err)
	}
	r.crc = objstore.UpdateCRC32C(objstore.UpdateCRC32C(r.crc, header[:]), r.packed)
	r.position += frameHeaderBytes + n
	return r.frame, nil
}

var errEntryTruncated = errors.New("an entry is cut off or holds too large a number")

// parseEntry reads the entry at the front of b, which is not empty. Its offset must
// lie in [next, end).
func parseEntry(b []byte, next, end cluster.Offset) (e KeyEntry, rest []byte, err error) {
	e.Kind, b = KeyKind(b[0]), b[1:]
	if e.Kind < KindValue || e.Kind > KindUnreadable {
		return e, nil, fmt.Errorf("entry of kind %d", e.Kind)
	}
	gap, n := binary.Uvarint(b)
	if n <= 0 {
		return e, nil, errEntryTruncated
	}
	if gap >= uint64(end-next) {
		return e, nil, fmt.Errorf("entry %d past offset %d in an object that ends at %d", gap, next, end)
	}
	size, m := binary.Uvarint(b[n:])
	if m <= 0 || size > math.MaxInt32 {
		return e, nil, errEntryTruncated
	}
	e.Offset = next + cluster.Offset(gap)
	e.Bytes = int(size)
	b = b[n+m:]
	if !e.Kind.hasKey() {
		return e, b, nil
	}
	length, n := binary.Uvarint(b)
	if n <= 0 || length > uint64(len(b)-n) {
		return e, nil, errEntryTruncated
	}
	b = b[n:]
	e.Key = b[:length:length]
	return e, b[length:], nil
}
