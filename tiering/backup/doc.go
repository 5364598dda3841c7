// Package backup keeps in the object store what manifests lack: a snapshot of the
// cluster's metadata, and the committed offsets of consumer groups (FORMAT.md).
//
// Owns: the objects under <location id>/backup/. May not touch: segments and manifests.
//
// Invariants:
//
//   - B1 Objects are immutable. Of one series, the highest version that is intact counts.
//   - B2 A cluster writes and deletes only under its own owner generation, so a recovery
//     can always read again what the lost cluster left.
//
// Errors: those of the store. Damaged and newer objects give the errors of tiering/manifest.
package backup
