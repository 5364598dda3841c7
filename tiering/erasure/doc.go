// Package erasure is the brokers' side of `topic erase`.
//
// Goroutines: none.
package erasure
