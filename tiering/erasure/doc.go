// Package erasure is the brokers' side of `topic erase`. admin/erase is the other side, and drives it.
//
// The command sends offsets, never keys. A partition's leader has tiering/compaction rewrite each object that holds one.
// Any broker then tells the command where old bytes remain: on the brokers (brokers.go) or in the store (store.go).
// rules.go has the rules, and messages.go what the two sides exchange.
//
// Owns: the running rewrites, in memory only. May not touch: it deletes nothing, and stores nothing.
//
// Invariants:
//
//   - E1 An erasure changes a partition only by swaps of one object for one. The output lacks only the named records
//     and those below the log start.
//   - E2 What remains is judged by offsets, not by the records: everything below a partition's floor or log start
//     counts. So a run that finds no record still proves an earlier one.
//   - E3 A broker, a disk or a store that cannot be asked counts as having the records.
//   - E4 Every request is judged anew against current metadata, because a topic can change while a command runs.
//   - E5 An output's id begins as its input's does (lineage.go). So a branch or a frozen view can tell which object
//     took the place of one that it lists (attach A6).
//
// Goroutines: one for each rewrite, of which one works at a time. It ends a minute after its command last asked.
// Service.Close waits for them.
//
// Errors: an Answer has a Refusal, which is final, or an Obstacle, after which the command asks again.
package erasure
