// Package inventory reads what the object store holds of a partition, and works out what the catalog lacks.
//
// A PartitionWalk or ListPartition lists the objects. A StoredPartition collects candidate segments from a
// manifest and from the footers of later objects, and BuildSegmentChain links them. A LoadedPartition does
// both, and lists the partition again before an absence counts as a loss. A plan keeps
// only the smaller ScannedPartition, whose Restoration gives the requests that put the chain into the catalog.
// CompareWithStore only says whether the store is ahead of the catalog.
//
// May not touch: any object; it only reads them.
//
// Invariants:
//
//   - N1 A rewritten or imported object becomes live only through a manifest, because
//     it is correct only beside the other objects of its generation. A manifest of a
//     higher generation replaces the catalog's whole list.
//   - N2 A recovery gives an object to the sweeper only if a later rewrite covers it, that
//     rewrite was read whole, and the partition has lost nothing.
//   - N3 The store is outside input. An object with impossible content counts as damaged, or
//     stops the plan, and is named. The decoders have most of the checks. CheckIndex and
//     tiering/recovery/outside.go have the rest.
//   - N4 A recovery has the objects of only a few partitions in memory. A plan keeps totals, the
//     chosen manifest's version, and the objects that differ from it. Carrying it out reads that
//     manifest again, and stops if it is gone. Only an attachment may then take a later one.
//     A loaded partition keeps its segments packed, and without their keys (candidate.go).
//   - N5 The latest output of an erasure (manifest.MarkErasure) takes the place of the other objects with its
//     records, unless the catalog or a later leader's manifest rules it out. The recovery then begins a new
//     generation, and writes its manifest before it changes the catalog. So N1 holds after an interruption.
//
// Goroutines: a PartitionWalk has a bounded number, which end with Run.
//
// Errors: those of the store and the catalog, ErrPartitionGone and ErrStoreChanged.
package inventory
