// Package cluster says what is wrong with a cluster, and names the remedy.
// The console and `strandline cluster` share it.
package cluster
