// Package stepdown prepares this broker's leaders for planned changes. It answers the controller's handover.Query: it
// waits for the followers, pauses the appends, and waits until the followers have the last records too.
//
// Owns: those two waits, and the end of each pause that no election follows. Package handover has the rules, and
// package partition holds the appends back.
//
// May not touch: sockets, files, the choice of a leader.
//
// # Goroutines
//
// Answer runs on its caller's goroutine, and never waits for a disk. Two timers follow each query that has paused
// something. The first may ask the controller, and the second ends all pauses of the query.
//
// # Invariants
//
//   - H1 Unless the controller insists, a partition pauses only after its followers have kept up, and resumes if they
//     do not get its last records within handover.DrainMax.
//   - H2 An answered partition stays paused for as long as the controller may act on the answer.
//   - H3 Every pause ends within handover.PauseMax.
package stepdown
