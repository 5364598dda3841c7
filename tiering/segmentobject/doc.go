// Package segmentobject is the remote form of one sealed segment: an object
// that holds the segment's record batches from position 0 on, then everything
// that is needed to serve them, then a footer that describes it all. FORMAT.md
// draws the bytes.
//
// Owns: Build, which reads a segment once, verifies every batch and returns the
// object as an objstore.Body that is not buffered; Index, the part that a
// fetch needs, read with one GET; readers that stream an object's batches or keys for
// compaction; Verify, which checks a whole object; Compress, which stores each chunk as a
// zstd frame, and PlainView, which hides that from readers; KeyLookup, which reads a page of the optional key
// index to say where a key may be.
//
// May not touch: the catalog, leadership, the local log beyond an io.ReaderAt.
//
// Invariants:
//
//   - S2 No object is built of a batch whose CRC is wrong, nor of batches that
//     do not cover [Base, End) in order.
//   - S3 Every byte of an object is under a checksum that the object itself
//     holds: chunks, sections, footer. Nothing is served before its checksum
//     was compared.
//   - S4 The object alone is enough: with its key and size, or with its
//     ObjectSummary, any reader can serve it.
//   - S5 Writing or reading a key block takes memory for one batch and one frame,
//     whatever the size of the object. A fetch never loads the block.
//   - S6 An object is of version 2 only if it has a key block, or is rewritten or
//     imported.
//   - S7 No record lies below TimestampBound. The bound is a fact about the object's
//     bytes, so it follows them into any catalog, and no other object inherits it.
//   - S8 A key index takes at most a twentieth of the stored batches, and 64 MiB. Building it takes memory for
//     that, and for the keys' hashes of four million offsets. A fetch never parses it.
//   - S9 A KeyLookup leaves out no record whose key its probe covers. A page that is damaged, has overflowed or
//     belongs elsewhere rules nothing out.
//   - Z1 A range of the plain view below SegmentBytes is the same range of the
//     segment that was uploaded.
//   - Z2 A frame is checked before it is decoded, and its output afterwards. Decoding
//     stops at the chunk's size, which has a fixed upper bound.
//   - Z3 Compress decodes each frame once before the upload, since the local copy will go.
//   - Z5 An object is compressed only if that saves a tenth, and more than its key block
//     takes. Its index then lies below SegmentBytes, so a controller of release 0.8
//     refuses its summary instead of storing it without SavedBytes.
//   - Z6 A fetch or a stream takes no more GETs from a compressed object than from a plain one.
//
// The callers of Compress keep two more rules (compressor Z4), (compressor Z7).
//
// Goroutines: none. Files: none; a key block is written to the caller's Scratch, and
// frames to its FrameSpool.
//
// Errors: *CorruptError (key, position, cause; errors.Is ErrCorrupt) for bytes
// that are wrong, ErrVersion for a format that is newer, errors of the store.
package segmentobject
