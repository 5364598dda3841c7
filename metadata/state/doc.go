// Package state is the cluster's state on this node: it decodes and checks the
// commands that the quorum has ordered, applies them to image and catalog, and
// keeps both in one database.
//
// Owns: State, its database with its numbered folders, the catalog's readers.
// May not touch: Raft, sockets, the controller.
//
// Goroutines: the store's, and one for each database that a restore has
// replaced, until its last reader has left. Close waits for all.
//
// Files, under Config.Dir:
//
//	current      the number of the live folder, replaced by rename
//	00000001/    a database; the others are leftovers, removed at start
//
// # Invariants
//
//   - T1 A command's changes to image and catalog are written in one batch with
//     the applied index. Only a batch that changes the level or Image.HasSecuredQuorum, or registers the first node,
//     is synced. A power loss takes only the newest ones (store S1), and the synced Raft log replays them.
//   - T2 A command at or below the applied index changes nothing.
//   - T3 A command is applied whole or not at all. A refused command advances
//     only the applied index, on every node.
//   - T4 A command that cannot be read or understood, or a store that fails,
//     stops the state for good: nothing later is applied, Config.Fatal is told.
//   - T5 Image, summaries and store show a command before Apply returns.
//   - T6 The live folder changes only by a rename of current, after the new
//     one is complete, durable and was opened.
//   - T7 The History is written in the command's batch, and travels in snapshots. It
//     claims nothing about commands that an older release has applied.
//   - T8 If FindOffset misses a segment because it has expired, the summary already has the
//     higher log start. So a reader can tell an expired offset from a missing segment.
//
// Errors: ErrNewerFormat, ErrStopped; *command.CorruptError,
// *command.UnknownRecordError, *image.CorruptError, *catalog.CorruptError,
// *store.CorruptError for what cannot be read.
package state
