// Package group lists and describes groups, computes their lag, and resets their offsets.
// The console and `strandline group` share it.
package group
