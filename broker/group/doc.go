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
package group
