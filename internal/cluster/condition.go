package cluster

// Condition says how well a running node can work. Nodes send these numbers to each
// other, and a release that sends none counts as Healthy.
type Condition int8

// Conditions, from best to worst.
const (
	Fit    Condition = iota
	Ailing           // a disk has been slow lately, and may be about to hang
	Unfit            // a disk hangs, or a broker's lease has lapsed
)
