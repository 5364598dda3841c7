// Package group holds the types that all kinds of groups share, and the rules of
// committed offsets. The kinds are those of the classic protocol
// (broker/group/classic) and of KIP-848 (broker/group/consumer). broker/groupcoord
// runs them, and says how to add one.
//
// Owns: the errors of groups, Effects, the records of __consumer_offsets in
// Apache Kafka's schemas and the keys of their view. Pure: no goroutine, clock,
// lock or I/O.
//
// May not touch: the log that the records are appended to, Kafka's error codes,
// the wire.
//
// An offset expires once the retention has passed since its commit and since its group's last
// change, unless a member subscribes to its topic or an assignment is pending: see OffsetExpired.
//
// Offsets that a transaction sends are pending until it ends. Of two commits to one partition, the one
// sent later wins, whenever its transaction ends. An offset does not expire while another is pending
// for its partition. Deleting a group, an offset or a topic also discards the pending offsets.
package group
