// Package compaction compacts the objects of the tiered partitions that this
// broker leads. Whole logs are compacted separately, by broker/replicas.
//
// Owns: the planner, a pure function of the catalog, the key index's counts, the
// settings and the time; the filter; and the Compactor, which carries out the plan.
//
// May not touch: local logs, manifests, the cache of remote reads. It deletes only
// its own unconfirmed outputs.
//
// # A turn
//
// A partition gets a turn when its catalog entry or its settings have changed, or
// when a wait has ended. Otherwise it causes no request. A turn has up to three steps:
//
//  1. Feed new objects to broker/storage/keyindex, from their key blocks if they have them.
//  2. Rewrite adjacent objects into one: download, filter into a temporary file,
//     announce, upload under a new id, and swap. One plan serves many rewrites.
//  3. Record the clean point in the catalog. No record below it has an older value
//     in the tier. After delete.retention.ms and the deletion delay it becomes the
//     purge point, below which tombstones and markers are dead.
//
// An object is rewritten when its dead share reaches two thirds of
// min.cleanable.dirty.ratio, when max.compaction.lag.ms requires it, when enough
// tombstones wait for it, or to merge it with small neighbours.
//
// # Erasures
//
// Erase rewrites one object of a topic without compaction, for tiering/erasure. It needs no turn and no key index, and
// runs on its caller's goroutine. X3, X4 and X10 hold for it too.
//
// # Invariants
//
//   - X1 Only records in live objects make others dead. A local record may still be
//     lost in an unclean election.
//   - X2 The key index holds the id of each object that it has read. It is rebuilt if
//     a live object below its position has another id. That covers swaps by other
//     leaders, lost answers, crashes and restored metadata.
//   - X3 A rewrite changes the tier by one swap, under its leader epoch. A failure
//     before the swap leaves only an intent, which the sweeper removes.
//   - X4 The output covers the offsets of its inputs and keeps their last batch. It has
//     the first epoch of the first input, and the last epoch, the epoch list and the
//     producer snapshot of the last.
//   - X5 A tombstone goes only below the purge point. So does a marker, and only if its
//     transaction began inside the inputs and has no batch left.
//   - X6 The entry of an aborted transaction goes exactly when its marker does.
//   - X7 Above the floor, due objects are rewritten in offset order, and none after one
//     whose read has failed. The floor would pass it, and replicas would drop what may be
//     the last good copy.
//   - X8 No swap sets the floor while a replica may lack a tombstone that the tier lacks
//     too. Once elected, that replica must replace the objects by an import, and the floor
//     would forbid it. So the first swap waits until the leader's earlier log is uploaded.
//   - X9 Work that max.compaction.lag.ms waits for has the usual priority, and waits for
//     no turn with a low one.
//   - X10 A swap waits until other brokers have found the output (location S7). A leader whose
//     path leads to a copy of the store would otherwise retire the inputs for nothing.
//   - X11 An object is not indexed while it relies on records that await their upload (archive A15). Its rewrite
//     would get an id that no longer says so.
//
// Goroutines: a scheduler, and the workers that background.Workers allows; Close
// cancels them and waits. The local cleaner has its own workers, so that a slow store
// does not stop it.
//
// Files: the output of each running rewrite, from Config.Scratch.
//
// Errors: none are returned; they are logged, shown in Status, and tried again.
package compaction
