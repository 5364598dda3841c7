package cluster

// Condition says how well a running node can work. Nodes send these numbers to each
// other, and a release that sends none counts as Healthy.
type Condition int8

// Conditions, from best to worst.
const (
	Healthy   Condition = iota
	Degraded            // a disk has been slow lately, and may be about to hang
	Unhealthy           // a disk hangs, or a broker's lease has lapsed
)
