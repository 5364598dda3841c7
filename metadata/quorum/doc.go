// Package quorum orders the changes of the cluster's metadata: hashicorp/raft
// over the store. It says index and term, never offset and epoch.
//
// Owns: the Raft log and stable store in a Pebble database, the snapshots, the
// bridge from Raft to a Machine, the timers and bounds of Raft. May not touch:
// what a command means. Streams to other voters come through the StreamLayer
// port.
//
// Goroutines: Raft's own, one that passes it incoming requests, and one that follows
// the leadership and takes snapshots; Close ends them all. Machine's methods say
// which goroutine calls them.
//
// Files, under Config.Dir:
//
//	raft/               Pebble: Raft log and stable store
//	snapshots/ID/       a snapshot: meta.json and checkpoint/, whose files are
//	                    hard links
//	snapshots/ID.tmp/   one that was not finished; removed at start
//
// # Snapshot stream
//
// A snapshot has bytes only while it is sent to a peer. All integers are little
// endian:
//
//	magic "SLsnap01" (8) | applied index (8) | count (4) |
//	count times: name length (2) | name | size (8)
//	the files' contents, in that order
//	CRC32C of all of the above (4)
//
// # Invariants
//
//   - Q1 A proposal that was answered without an error is committed: in the
//     synced Raft log of most voters, and applied here.
//   - Q2 Every committed command reaches the Machine at least once, in order; a
//     restart repeats some. The Machine ignores what it has applied.
//   - Q3 Entries trimmed from the Raft log are durable in the Machine's state and
//     in a durable snapshot. A state that lies behind the newest snapshot's
//     checkpoint is restored from it before Raft starts: Raft shows a received
//     snapshot before the Machine has it. The comparison is with the applied
//     index inside the checkpoint, never with the snapshot's Raft index, which
//     counts entries that no Machine sees.
//   - Q4 SnapshotMeta.Size is the number of bytes that the snapshot streams.
//   - Q5 The Raft log is bounded in bytes: a snapshot is taken when Limits are
//     reached, and the entries kept after it are bounded too.
//   - Q6 A server's id is never used by another state: it names the node and
//     the id of its metadata directory. Votes are kept by it.
//   - Q7 After a received snapshot, the log has the snapshot's index and term, and
//     no entry before it that was never committed. Raft by itself keeps such entries
//     and could pass them on. It also rejects, without end, a repeated request that
//     continues the snapshot.
//   - Q8 A follower accepts entries and snapshots that it has applied, and keeps its
//     state. Raft by itself rejects a request that begins in the trimmed part of the
//     log. The leader then steps back until it sends its snapshot, which may be older
//     than the follower's, and neither makes progress.
//   - Q9 Proposals and barriers that arrive during a sync of the log share the next one, in
//     batches of BatchEntries. Each is answered, at the latest by Close or Abandon.
//   - Q10 Force writes the new term, membership and its command in one synced batch. All entries
//     up to that command count as committed, and the Machine has them when Open returns.
//
// Errors: ErrNotLeader, ErrOutcomeUnknown, ErrClosed; *CorruptError for a
// snapshot or log entry that cannot be read; else those of store and disk.
package quorum
