// Package tier is `strandline tier`: it shows the tier's state, cost and segments, and
// copies one object store to another.
package tier
