// Package doctor finds the standing risks of a cluster: settings and layouts that work today, and lose data or stop
// clients later. Examine turns Facts into a Report. The command and the console share it, and package gather reads
// the facts. See docs/decisions/0044.
//
// Rules:
//
//   - A missing fact never passes a check. It is listed as Unchecked.
//   - A report has at most one finding of each code, so its length does not grow with the cluster.
//   - Each finding has a remedy of its own. One that only follows from others stays in the report, and names its cause,
//     so that people see one finding for each cause.
//   - No remedy deletes a record, or lowers a min ISR below 2.
//   - A code keeps its meaning and its level, because scripts name it in --ignore.
//
// The package does no I/O and reads no clock.
package doctor
