// Package ratelimit keeps work within a number of bytes per second. Its Log limits
// repeated log lines.
//
// A caller takes a turn, and turns begin in the order in which they were taken. A
// turn begins once time has paid for the bytes of all earlier turns. Work of any size
// therefore makes progress, and the work after it waits longer.
//
// golang.org/x/time/rate does not fit: it refuses work above its burst, and a new rate
// does not reach the waits in progress.
//
// Owns: the queue and the debt of each Limiter. May not touch: the work itself, or
// the configuration.
//
// Goroutines: none. A timer runs while a turn waits.
//
// Errors: only those of the caller's context.
package ratelimit
