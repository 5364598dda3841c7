// Package sweep keeps the store in line with the catalog. It applies total
// retention to remote segments, writes manifests, deletes the objects of dead
// segments and deleted topics, and compares bucket and catalog.
//
// A deletion that the store throttles is retried after a pause. A deleted topic stays listed as deleting until the
// deadline of each upload that may still arrive, as after a crash (archive A14).
//
// Owns: the timing and order of these tasks. May not touch: local segments; live
// objects.
//
// Invariants:
//
//   - W1 Retention is decided from the catalog and the sizes of local segments,
//     without asking the store; the log start offset is durable in the catalog
//     before anything expires.
//   - W2 (I5) An object is deleted only after the catalog has stopped naming it,
//     a durable manifest omits it, and the grace times have passed; the catalog
//     forgets it only after it is deleted. A stamp in the future counts as the
//     time at which the sweeper first saw it.
//   - W3 An upload that was announced is swept only after its deadline and the
//     grace time, so a late one leaves nothing behind.
//   - W4 Nothing is written or deleted in a location of another cluster
//     (location O1).
//   - W5 Every failure is shown in Status and retried indefinitely with bounded
//     backoff. An object that the store refuses to delete keeps no other, except
//     the manifests of its deleted topic.
//   - W6 The scrubber reports differences and never repairs them.
//   - W7 Deletions and manifest writes require this process to hold the broker's
//     claim (location O2). Retention decisions do not.
//   - W8 An unfinished upload is aborted only if its key belongs to a segment or
//     topic whose objects have been deleted. No deletion waits for that.
//   - W9 (I3) In a cluster the sweeper catches up with the controller before it
//     deletes or writes manifests, and acts only under the current leader epoch. It
//     deletes only what no later leader can use, so a late deletion is harmless.
//   - W10 Every manifest that was the latest within the recovery window stays, with
//     the objects that it names. A new leader dates the manifests by the store's
//     clock alone, so a restart or election neither restarts nor shortens the wait.
//     A window that changes at run time also applies to the objects that already wait.
//     The default window covers an existing topic only while it is open (controller N20), and never
//     a compacted one. A window that someone has set covers all.
//   - W11 A manifest omits a replaced object once it has reached the generation of
//     the swap. None is written during an import. A compacted manifest that is ahead
//     of the catalog is never superseded, and no object of its partition is deleted.
//   - W12 No manifest names an object of a later leader epoch than its own. So what an
//     abandoned import uploaded after the last manifest's epoch waits for no manifest,
//     and for no recovery window.
//   - W13 A manifest reads only the segments after its reused runs. The exceptions are W14, and a compacted
//     partition's first one after a swap or an election. A round reads a bounded share of a
//     partition's dead segments, and none of a deleted topic within its grace period.
//   - W14 A leader looks for its latest manifest and that one's runs once a day and at each flush.
//     After a loss it writes a later manifest with new runs, under the same guards as any other.
//   - W15 No manifest follows the one that marks a deletion. If the topic exists nevertheless, its leaders
//     show a hold, and look again each round until tiering/recovery has removed the mark.
//
// Goroutines: one for retention and deletion, one for manifests, one for the
// scrubber, one for unfinished uploads; Close cancels them and waits.
//
// Objects: manifests and runs, see tiering/manifest.
//
// Errors: those of the background tasks are shown in Status, not returned.
package sweep
