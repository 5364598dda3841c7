// Package moves applies the planner of package placement to an image. The controller
// carries these plans out, and a dry run shows them.
//
// A plan counts a running reassignment with its target. It leaves alone the partitions
// that are offline or being reassigned. One exception: a move of the controller's own gets
// a new target if the old one includes a broker that must be left.
//
// The package does no I/O and reads no clock.
package moves
