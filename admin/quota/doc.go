// Package quota lists a cluster's client quotas.
// The console and `strandline quota` share it.
package quota
