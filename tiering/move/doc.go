// Package move takes a tier from one object store to another. It copies the objects;
// tiering/location checks the copy when a broker starts on it. A move has the keys of
// one batch of partitions in memory at a time.
//
// Owns: the objects that Copy writes to the target, and its temporary files. May not
// touch: the source or the catalog; it only reads them.
//
// The source may be running. Invariants:
//
//   - C1 A manifest enters the target after its objects, and leaves before them.
//   - C2 An object counts as missing only if the source's newest manifest lists it after it
//     was found absent. Any other absence is a replacement, and the partition is read again.
//   - C3 The snapshot and the group offsets are listed and copied last, so they are no older
//     than those that the source had beside any copied manifest.
//   - C4 A damaged segment fails the move, unless its records are deleted or the target has its replacement.
//   - C5 The journal is copied before the partitions. The target loses an object of it only after a whole copy of
//     partitions that were listed when the source no longer had it.
//
// Goroutines: Copy has a bounded number that end with it.
//
// Errors: ErrUnsafeTarget, ErrDamaged, ErrSourceTooBusy, and errors of the stores.
package move
