// Package compressor decides whether a segment object is uploaded compressed, and gives the
// work its processors and temporary space. Uploads, rewrites and repairs share one Compressor.
//
// Owns: the encoders' slots,
// and the count of objects that stayed plain. May not touch: the store, the catalog, and the
// bytes of an object, which only tiering/segmentobject knows.
//
// Invariants:
//
//   - Z4 Compression never fails an upload, and delays one only for a bounded time. The
//     object stays plain with full or hanging temporary space, disk pressure, a backlog or a
//     waiting deletion. A metric counts each Reason.
//   - Z7 Two attempts may give different bytes, so a caller never sends different objects to
//     one key. On a store without conditional writes, a late request could otherwise replace
//     the published object.
//   - Z8 A patient job, whose upload may wait for minutes, delays no other job. It works only
//     while a slot is free, and pauses between two chunks if another job takes that slot.
//
// Goroutines: one at background priority for each object that is being compressed. They work on at
// most half of the processors, and as many may be paused. Each takes about 5 MiB, and its object
// up to 4 MiB more until the upload ends.
//
// Files: the frames of a larger object, in a rangecache.Spool.
package compressor
