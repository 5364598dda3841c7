// Package queuecoord runs the queues of share groups (broker/queue).
// docs/decisions/0028-share-groups.md gives the reasons for its structure.
//
// It has two sides, which talk only through calls. A call to this broker uses no socket.
//
//   - The broker that a client asks keeps its Session. A partitionReader serialises the fetches of one
//     queue there. The first waiting fetch reads this broker's replica, offers the batches to the
//     leader, and sends those that it acquired. For a bucket topic, that broker may be
//     a follower, so only offsets cross zones.
//   - The partition's leader keeps the leaderQueue. It loads and saves the queue on the group's
//     coordinator, ends locks, writes dead letters, and tells the readers where to read.
//
// The coordinator's broker tells a leader of a reset or a deletion, and of the queues that it has inherited.
//
// Owns: share sessions, the queues in memory, their timers, and the calls between brokers.
//
// May not touch: the rules of a queue, Kafka's codes, rights, the rules of quotas, the members of groups.
//
// # Format
//
// Calls travel on the streams of internal/peer/ordered, and calls.go has their fields.
// Readers ignore bytes after the fields that they know.
//
// # Goroutines
//
// One that notifies new leaders. One per leaderQueue, and another while it has dead letters. One per remote read or
// release of a reader, one per load, save or append being served, and those of the streams. Close ends them all.
//
// # Locks
//
// The order is Session.mu, Queues.mu, leaderQueue.mu, partitionReader.mu. A partition's lock may precede
// partitionReader.mu. A reply may run under leaderQueue.mu, so it only stores a result and signals a channel. No call
// to a disk runs under these locks, since the metadata's subscriber takes them.
//
// # Invariants
//
//   - V1 An acknowledgement succeeds only after a save with its effect is committed.
//   - V2 A record is acquired only when its bytes are on this broker's disk.
//   - V3 A leaderQueue has one load, check or save in flight. It repeats a failed one, and never
//     rolls back. It delivers nothing while a save is overdue.
//   - V4 A session gets no record before the leader has confirmed the state epoch for it.
//   - V5 A record is saved as rejected or exhausted before its dead letter is appended, and is done only after.
//   - V6 A queue with a start is loaded after each change of leader, whether or not a member fetches.
//   - V7 A fetch that locks at most an eighth of an uncompressed batch gets only those records, if the
//     batch's checksum is right. Batches above 4 MiB, and those after 1 MiB of such excerpts, are sent whole.
//
// # Errors
//
// Those of this package, and of packages queue, group and partition.
//
// # Corner cases
//
//   - A dead letter's partition is its record's partition, modulo the number of partitions.
//   - A dead letter lacks the key, value and headers if its topic refuses them, as for their size, or if
//     retention or a trim has deleted the record. It lacks only the headers if the rest fits without them.
//   - In a compacted topic, a dead letter without a key gets the key GROUP:TOPIC:PARTITION:OFFSET.
//   - If a log loses its last records, the records that reuse those offsets are delivered.
//   - The queues of an undeleted topic go on where they were.
//   - A broker's sessions may use 128 MiB, at 512 bytes for each of their partitions. One connection
//     gets a quarter of those bytes, and of group.share.max.share.sessions.
package queuecoord
