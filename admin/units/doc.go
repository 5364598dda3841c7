// Package units formats sizes and durations for people. The commands and the
// status responses of the server share it.
//
// Owns: nothing. May not touch: files, the network. Goroutines: none. Files: none.
// Errors: none.
package units
