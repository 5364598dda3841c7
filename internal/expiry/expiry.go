// Package expiry declares the clock of everything that deletes by age. In a cluster, package metadata/clocks provides
// one that a single wrong machine cannot move (docs/decisions/0042).
//
// Timers, leases and the timestamps of producers' records do not use it.
package expiry

import "time"

// Clock tells the time to code that deletes by age. Its methods may be called from several goroutines at once. Their
// results may step in either direction, and may lack a monotonic reading.
type Clock interface {
	// Now returns the time against which to measure an age. It errs on the early side, and never waits.
	Now() time.Time
	// Stamp returns the time to store, if an age is later measured from it. It errs on the late side.
	// Just after the machine's clock has jumped, it may wait a few seconds for the other nodes.
	Stamp() time.Time
}
