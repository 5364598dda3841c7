// Package consumer is a consumer group of the protocol of KIP-848: the broker
// computes a target assignment and moves each member towards it through
// heartbeats.
//
// Owns: the group's members and their subscriptions, by name and by regular
// expression; its epochs; the target assignment and the assignors that compute
// it; each member's assigned partitions and pending revocations; the records of
// all this, in Apache Kafka's schemas; members that speak the classic protocol in
// such a group, and the change of a whole group from one protocol to the other.
//
// May not touch: committed offsets (package group), the log, the wire, the
// clock (it is given the time).
//
// Goroutines: none. A Group is not safe for concurrent use.
//
// An event changes the state at once and returns the records of the change. Only
// records change state, so Load reproduces the group that wrote them. If an
// append fails, the group is dropped and reloaded.
//
// Errors: those of package group. An event that fails changes nothing.
//
// Invariants:
//
//	C1  At most one member holds a partition. It is reassigned only after its
//	    previous owner has confirmed the revocation.
//	C2  A member moves to the epoch of the target assignment only once it has
//	    revoked the partitions outside its target.
//	C3  The target assignment gives each partition to one member that is
//	    subscribed to its topic, and leaves none of a subscribed topic out.
//	C4  Group epoch >= assignment epoch >= every member's epoch.
package consumer
