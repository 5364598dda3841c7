// Package stepdown prepares this broker's leaders for planned changes. It answers the controller's handover.Query: it
// waits for the followers, pauses the appends, and waits until the followers have the last records too.
//
// Owns: those two waits, the end of each pause and doubt that no election follows, and a stop's wait for a backlog.
// Package handover has the rules, and package partition holds the appends and their acknowledgements back.
//
// May not touch: sockets, files, the choice of a leader.
//
// # Goroutines
//
// Answer runs on its caller's goroutine, and never waits for a disk. Two timers follow each query that has paused
// something. The first asks the controller until no leader of the query is in doubt, and the second ends all its
// pauses. AwaitBacklog starts one goroutine for each ping, and waits for them.
//
// # Invariants
//
//   - H1 Unless the controller insists, a partition pauses only after its followers have kept up, and resumes if they
//     do not get its last records within handover.DrainMax.
//   - H2 An answered partition stays paused for as long as the controller may act on the answer.
//   - H3 Every pause for a query ends within handover.PauseMax.
//   - H4 A leader that has answered is in doubt (partition P29) until the controller takes the question back, a current
//     image names it after handover.ValidFor, it leads without a controller, or it steps down.
//   - H5 A stop pauses writes only for a backlog whose follower answers. They resume early only if all followers for
//     which they were paused fall silent.
package stepdown
