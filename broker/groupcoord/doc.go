// Package groupcoord runs consumer groups: it joins the pure groups of each kind
// (the subpackages of broker/group), committed offsets and the queues of share groups
// to the log that keeps them (broker/coordruntime).
//
// Owns, for each partition of __consumer_offsets that this broker leads: the in-memory
// groups (those with members or waiting requests); the routing of requests to a group's
// protocol; waiting callers; group timers; the sweep that removes expired offsets, offsets
// and queues of deleted topics, and unused groups; the pass that starts added partitions at offset 0;
// the metrics for these; the log lines and
// the history of rebalances.
//
// May not touch: the rules of a group, Kafka's codes, the wire, the log.
//
// Goroutines: a few for the length of a List call. A shard's methods run on the goroutine
// of the coordinator's shard, one at a time; the methods of Groups on their callers'.
//
// Memory: a group without members exists only in the view, so memory grows with
// members and waiting requests. A fixed-size filter per partition tracks which
// groups may have records other than offsets. The history of rebalances takes at most
// historyBytesMax for all groups, and a new coordinator begins without one.
//
// # Kinds of groups
//
// All kinds of groups share the code for offsets, deletion, expiry, listing, timers, loading and metrics, which uses
// only groupKind and liveGroup. A group id that has only offsets behaves like an empty classic group. Protocol-specific
// requests, and the migration between classic and consumer groups, require a concrete group type and refuse any other.
//
// To add a kind:
//
//  1. Give it a Type, record types and a ViewKind in package group.
//  2. Write a groupKind and a liveGroup in a file like kind_consumer.go, and add the kind
//     to groupKinds.
//  3. Add its requests. Each calls findOrLoadGroup, checks the type with groupAs, and ends in apply
//     or refuse. Its Effects give the causes of each rebalance.
//
// # Invariants
//
//   - G1 Every caller that keeps waiting gets exactly one response or error.
//   - G2 A response is sent only after the records behind it are committed.
//   - G3 A group in memory matches its records, including those in flight. If an
//     append fails, the group's waiting requests fail and the group is reloaded.
//   - G4 A group with members is in memory wherever its partition is led.
//   - G5 Offsets of a transaction are appended only if its marker will follow. Until
//     then they hold off expiry, and only a client's deletion drops them.
//   - G6 A share member learns of a partition only after its queue is committed.
//   - G7 A queue takes saves only from its last load, and only in ascending order.
//   - G8 No offset is served above a cut of its partition that came after the commit, unless it
//     is mirrored or from 0.8. The offset is withheld for up to cutWaitMax while such a cut's offset is not known, or
//     while logs are compared. Any other election is awaited only for electionWaitAfterStart.
//   - G9 A consumer group that reads a topic gets offset 0 in each added partition in which it has no offset, before
//     OffsetFetch or OffsetDelete is answered for that partition. This holds for the growths that pendingGrowths
//     has, and not while a mirror or a recovery may bring offsets. The sweep deletes such zeros after six minutes,
//     if the group has no other offset.
//
// # Errors
//
// Those of packages group and txn. Log and view errors become ErrNotCoordinator,
// ErrCoordinatorLoading or ErrCoordinatorNotAvailable. Corruption errors are
// returned unchanged.
//
// A committed offset takes about 100 bytes in metadata.log.dir/views. Each commit adds 100 to 200 bytes to
// __consumer_offsets until compaction removes it. Groups without members take no memory beyond
// the history of rebalances.
package groupcoord
