// Package replay continues the partitions of a recovery with their records in the journal.
//
// Read surveys the journal's entries, and returns a Tail for each partition that it can continue. That is all that a
// plan needs. Rebuild then uploads each Tail as one ordinary segment object. chain.go and builder.go have the rules,
// and do no I/O.
//
// Owns: the objects that Rebuild uploads, and its temporary file. May not touch: the catalog, manifests, and the
// journal.
//
// Invariants:
//
//   - R1 A partition gets a prefix of one history. Segment objects win over pieces, and a later series or leader epoch
//     over an earlier one. Pieces of two series never link.
//   - R2 A missing or damaged piece ends its partition, and the Tail says so. It never leaves a gap.
//   - R3 A rebuilt object leaves no transaction open. Its markers have a leader epoch above every piece's, so no piece
//     continues them in a later run.
//   - R4 The same store gives the same object under the same key. So runs that overlap agree, and the scan of a later
//     run adopts what an interrupted one has uploaded.
//   - R5 Memory follows the partitions and their changes of leader, and not the journal's size. A survey merges adjacent
//     pieces, and a rebuild has those of one group of partitions at a time.
//
// Goroutines: a bounded number, which end with the call.
//
// Errors: those of the store and of the temporary file, and the refusal of a journal with too many gaps.
package replay
