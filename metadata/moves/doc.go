// Package moves applies the planner of package placement to an image. The controller
// carries these plans out, and a dry run shows them. The package also says why
// a drain is refused, and why moves wait.
//
// A plan counts a running reassignment with its target. It leaves alone the partitions
// that are offline or that a client is reassigning. A partition below its min ISR, or in
// one of the controller's own moves, is planned only if it must leave a broker.
//
// The package does no I/O and reads no clock.
package moves
