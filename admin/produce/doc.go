// Package produce sets up a producer within a topic's limits, and writes single records.
// The console and `strandline produce` share it.
package produce
