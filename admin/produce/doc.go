// Package produce sets up a producer within a topic's limits, places keys where the topic has them, and writes single
// records. The console and `strandline produce` share it.
package produce
