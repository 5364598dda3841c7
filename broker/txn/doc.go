// Package txn holds the rules of a transactional id as pure functions: the id's
// Metadata, a request and the time give the next Metadata. Package txncoord runs them. See
// docs/transactions.md.
//
//	Empty, Complete*  --add partitions-->  Ongoing
//	Ongoing  --end, time out or fence-->  Prepare*  --markers written-->  Complete*
//
// Both of Kafka's protocols are served, and each request says which one it
// follows. In the first, a producer keeps its epoch across transactions. In
// version 2 (KIP-890), the end of every transaction raises the epoch.
//
// Owns: the transitions, their errors, and the records of __transaction_state.
//
// May not touch: clocks, goroutines, logs, sockets, Kafka's codes.
//
// # Invariants
//
//   - T1 A decision is final. Prepare* leads only to its own Complete*, and keeps
//     the partitions until then.
//   - T2 The epoch of a producer id never falls. A client never gets the highest
//     epoch, so a marker can always fence it.
//   - T3 A producer that another instance has replaced changes nothing.
//   - T4 A record holds the whole Metadata, so every coordinator gives the same
//     answers.
//
// # Errors
//
// Sentinels in errors.go.
package txn
