// Package moves applies the planner of package placement to an image. The controller
// carries these plans out, and a dry run shows them. The package also says why
// a drain is refused, and why moves wait.
//
// A partition that is being reassigned is counted on its target brokers. Partitions that are offline, or that a client
// is reassigning, are never moved. A partition that is below its min ISR, or that the controller is already moving,
// gets a new move only if one of its brokers is being emptied.
//
// The package does no I/O and reads no clock.
//
// # How a plan is carried out
//
// The metadata holds only the goal: whether a rebalance runs, which brokers are drained,
// the rate, and which running reassignments are the controller's own. Brokers report
// cordoned.log.dirs in their heartbeats. The plan is computed off the controller's
// goroutine and kept in memory. The controller plans again after a failover, a change of
// the brokers, and the plan's last move. A rebalance ends when a plan is empty and the
// preferred replicas lead.
//
// Each move is an ordinary reassignment, so the old replica stays until the new one is in
// sync. A broker copies at most four partitions at a time. A partition that had less than 1
// MiB to copy when the work began counts as a 64th of one. The command brings the sizes,
// and a controller without them asks the brokers. While a running broker does not answer,
// each partition counts as one, and the controller asks again every 10 s.
//
// The controller takes a move back if the goal no longer needs it, or if its target has
// been down for 30 s. It lets the move finish instead if the new replica stands in for one
// that is out of sync.
//
// Each plan also has the brokers' Figures, for the room on their disks. A plan with moves
// left is made again each minute, because that room changes. The metadata does not say who has
// started a rebalance. So with auto.rebalance.enable, a new controller treats a running one as
// automatic, and keeps the disks under placement.FullDisk until the command is repeated.
//
// A rebalance by load is different: its plan comes from one Survey, travels in the request, and
// is never made again. The metadata says only that it runs (image.LoadRun). Trigger decides when
// the controller begins one by itself.
//
// Package node hands over the vote of a drained node: it promotes an observer, and then
// demotes the node. That happens once the node has no replicas, or at once if it is down. A node
// that has given up its broker role can keep its vote (request.Drain).
package moves
