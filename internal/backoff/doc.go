// Package backoff computes the pause before a failed step is repeated.
//
// The caller counts the failures, adds jitter where it needs some, and waits. The
// package keeps no state and starts no goroutine.
package backoff
