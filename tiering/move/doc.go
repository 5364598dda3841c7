// Package move takes a tier from one object store to another. It copies the objects;
// tiering/location checks the copy when a broker starts on it. A move has the keys of
// one batch of partitions in memory at a time.
//
// Owns: the objects that Copy writes to the target, and its temporary files. May not
// touch: the source or the catalog; it only reads them.
//
// Goroutines: Copy has a bounded number that end with it.
//
// Errors: ErrUnsafeTarget, ErrDamaged, and errors of the stores.
package move
