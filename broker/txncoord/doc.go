// Package txncoord is the transaction coordinator. It runs the rules of package txn on
// package coordruntime, and sends markers through package txnroute. See
// docs/decisions/0017-transaction-coordinator.md.
//
// A request reads its id's record from the view and appends the next one. Memory
// holds only the open transactions, so an idle id costs none.
//
// Owns: the order of records and markers, requests that wait for markers,
// timeouts, and the expiry of ids.
//
// May not touch: Kafka's codes, sockets, files.
//
// # Goroutines
//
// Each decided transaction has one until it is complete. It also ends when its
// shard unloads. Coordinator.Close waits for them.
//
// # Invariants
//
//   - X1 A request is answered only after the records that it saw are committed,
//     and only while this broker holds the partition's lease.
//   - X2 Markers are sent only after Prepare* is committed. Complete* is appended
//     only after all markers are committed.
//   - X3 A shard's open transactions follow its committed records. A failed append
//     therefore leaves nothing to undo.
//   - X4 A waiting request never runs after it has been answered with
//     txn.ErrConcurrent.
//   - X5 Under the older protocol, no request ends a transaction that this shard has
//     served on a newer connection. A new shard knows no connections.
//
// # Errors
//
// Those of package txn.
//
// # Corner cases
//
//   - A jump of the clock does not affect a running timeout. After a failover, the new coordinator's
//     clock decides how much of it is left.
//   - After `strandline txn abort`, the id's timeout is at most 1 s until a producer uses it again.
package txncoord
