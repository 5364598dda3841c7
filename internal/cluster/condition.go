package cluster

// Condition is the health of a running node. The numeric values are sent between nodes.
type Condition int8

// Conditions, from best to worst.
const (
	Healthy   Condition = iota
	Degraded            // a disk has been slow lately, and may be about to hang
	Unhealthy           // a disk hangs, or a broker's lease has lapsed
)
