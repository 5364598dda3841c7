// Package tier describes the cost of the tier and of traffic between zones, and the backup's lag.
// The console and `strandline tier` share it.
package tier
