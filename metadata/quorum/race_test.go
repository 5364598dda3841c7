//go:build race

package quorum_test

import "runtime"

// A synctest bubble runs all timers in one context of the race detector. If two threads
// fire timers that are already due, the detector crashes (golang/go#78156). It follows
// the order of events, so it finds races on one thread too.
func init() { runtime.GOMAXPROCS(1) }
