// Package manifest records each partition's live segments in the store, so that
// topics can be rebuilt from the store alone.
//
// Owns: the layout of keys below a location's id; manifests and runs, their codec
// (FORMAT.md) and how they are written. May not touch: the catalog (callers hand in
// what it says), segment objects, the objects of tiering/location.
//
// Invariants:
//
//   - M1 Objects of this package are immutable and put only if absent. The manifest
//     with the highest (leader epoch, sequence) of a partition is the one that counts.
//   - M2 A run is durable before a manifest names it.
//   - M3 Every byte of a manifest and of a run is under a CRC32C.
//   - M4 A manifest names a run only if every segment in it is live, or ends at or below
//     the live start offset.
//
// Goroutines: none.
//
// Errors: *CorruptError (errors.Is ErrCorrupt) for bytes that are wrong, ErrVersion for
// a newer format, ErrSuperseded for a manifest older than one that exists, errors of
// the store.
package manifest
