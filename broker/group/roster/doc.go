// Package roster is the membership that consumer groups, share groups and Streams
// groups have in common: the broker computes a target assignment and moves each
// member towards it through heartbeats (KIP-848).
//
// Owns: a group's members, epochs, target assignment and timers; the checks that fence
// a member; the reconciler; the encoding of the common records.
//
// May not touch: subscriptions, assignors, the requests of a protocol, the log, the clock.
//
// Goroutines: none. A Roster is not safe for concurrent use.
//
// Each group type embeds a Roster in its group struct and a Member in its member struct. Only records change the stored
// state: mutating methods take a PutRecord callback, which appends a record and passes it to Apply. A group type may
// encode values in its own schema. A Streams group treats a subtopology as a topic and a task as a partition.
//
// Errors: those of package group.
//
// Invariants:
//
//	R1  Under Reconcile, at most one member holds a partition. It is reassigned
//	    only after its previous owner has confirmed the revocation.
//	R2  A member moves to the epoch of the target assignment only once it has
//	    revoked the partitions outside its target.
//	R3  Group epoch >= assignment epoch >= every member's epoch.
package roster
