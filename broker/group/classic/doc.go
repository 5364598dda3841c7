// Package classic is a group of the classic protocol: members join, their leader
// assigns partitions, and each member receives its assignment (JoinGroup,
// SyncGroup, Heartbeat, LeaveGroup). Eager, cooperative and static members
// (KIP-345) differ only in what they send. Of metadata and assignments, the group
// reads only a consumer's topics and partitions.
//
// Owns: the membership, generation, leader, protocol and deadlines of one Group.
//
// Pure: an event and the time it happens at go in, group.Effects come out; no
// goroutine, clock, lock or I/O. A Group is not safe for concurrent use. It
// assumes that its records will be committed. If they are not, the caller drops
// and reloads it (see group.Effects).
//
// May not touch: the log, the offsets themselves, Kafka's error codes.
//
// Behaviour follows Apache Kafka 4.4, except in details that clients cannot rely
// on. Every request is answered, including a superseded join or sync and the sync
// of a leaving member. A client that leaves before it has joined causes no
// rebalance. The group does not wait for a member that it refused for being full.
// A refused join creates no group, and a group with a pending join is not cleaned
// up. A process that replaces a static member inherits its sync deadline, and its
// subscription, client id and host apply at once. The first member to join becomes
// leader, and the first vote breaks a tie between protocols.
//
// Unlike in Kafka, a static member that returns with other topics causes a
// rebalance. So does an unassigned partition, when a member restarts or rejoins, and
// while no leader watches the topics, and once after a topic has grown (see partitionWatch).
// SyncGroup never checks that, because an assignor may leave partitions out on purpose.
//
// Invariants, which the tests hold it to:
//
//   - C1 Every token is answered exactly once. A member's new request replaces
//     its waiting one, which is then answered.
//   - C2 A join waits only in PreparingRebalance, a sync only in
//     CompletingRebalance.
//   - C3 An assignment is handed out only while the group is Stable, and is what
//     the leader of that generation gave.
//   - C4 The leader is a member; with no members there is none, nor a protocol.
//   - C5 A member has one session, a client that was told its id (KIP-394) has
//     one, and the group one timer for each phase of a rebalance.
//   - C6 Load of the records so far gives the generation, leader, members and
//     assignments of the group as it was last Stable or Empty. A static member
//     has the id that it was last told.
package classic
