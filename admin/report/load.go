package report

import (
	"slices"

	"strandline/internal/cluster"
	"strandline/internal/finding"
)

// Paths about load, which only Kafka listeners offer.
const (
	// LoadPath answers with a Load. The parameter "top" limits its partitions; 0 means all.
	LoadPath = "/cluster/load"
	// LoadPlanPath answers with a RebalancePlan.
	LoadPlanPath = "/cluster/load-plan"
	// RebalanceByLoadPath is the action that makes a plan and starts it. It answers with that RebalancePlan.
	RebalanceByLoadPath = "/cluster/rebalance-by-load"
)

// Load is what the brokers and the busiest partitions carry.
type Load struct {
	WindowMs   int64              `json:"windowMs"`
	Brokers    []BrokerTraffic    `json:"brokers"`
	Partitions []PartitionTraffic `json:"partitions"`
	Unanswered []UnansweredBroker `json:"unanswered,omitempty"`
}

// Carried sums what some replicas carry.
type Carried struct {
	Written int64 `json:"writtenBytesPerSecond"`
	Served  int64 `json:"servedBytesPerSecond"`
	Bytes   int64 `json:"bytes"`
	// Partial counts the replicas whose figures cover less than the window.
	Partial int `json:"partialReplicas"`
}

// Traffic is the bytes written and served a second.
func (c Carried) Traffic() int64 { return c.Written + c.Served }

// BrokerTraffic is what a broker carries.
type BrokerTraffic struct {
	ID   cluster.BrokerID `json:"id"`
	Rack string           `json:"rack"`
	Carried
	// Disk is the share of the fullest log directory that eviction cannot free.
	Disk float64 `json:"diskKept"`
	// Room sums what the log directories can still take. It is -1 if that is unknown.
	Room int64 `json:"roomBytes"`
}

// PartitionTraffic is what a partition carries. Written and Bytes are those of one replica, and Served that of all.
type PartitionTraffic struct {
	Topic     string             `json:"topic"`
	Partition int32              `json:"partition"`
	Leader    cluster.BrokerID   `json:"leader"`
	Replicas  []cluster.BrokerID `json:"replicas"`
	Carried
}

// LoadPlan is what only a plan by load has.
type LoadPlan struct {
	// Run is the id of the run that carries the plan out, or 0.
	Run int64 `json:"run,omitempty"`
	// Running says that there is no plan, because an earlier run goes on.
	Running bool `json:"running,omitempty"`
	// Lacks says which figures are missing. There is no plan then.
	Lacks string `json:"lacks,omitempty"`
	// WaitMs is how long the missing figures take at least.
	WaitMs int64 `json:"waitMs,omitempty"`
	// Imbalance is the largest distance of a broker from its mean, as a share of that mean.
	Imbalance      float64 `json:"imbalance"`
	ImbalanceAfter float64 `json:"imbalanceAfter"`
	// Dropped says that the best plan gains too little.
	Dropped bool `json:"dropped,omitempty"`
	// Uneven says that the load needs uneven counts of replicas or leaders.
	Uneven bool `json:"uneven,omitempty"`
	// Displaced counts the partitions that their preferred replica does not lead. The plan counts them as if it did.
	Displaced int             `json:"displaced,omitempty"`
	TooBusy   []BusyPartition `json:"tooBusy,omitempty"`
}

// BusyPartition is a partition that is too busy for any layout.
type BusyPartition struct {
	Topic     string `json:"topic"` // empty if the caller may not describe it
	Partition int32  `json:"partition"`
}

// LoadChange is what a broker carries before and after a rebalance by load.
type LoadChange struct {
	Traffic      int64   `json:"bytesPerSecond"`
	TrafficAfter int64   `json:"bytesPerSecondAfter"`
	Mean         int64   `json:"meanBytesPerSecond"`
	Disk         float64 `json:"diskKept"`
	DiskAfter    float64 `json:"diskKeptAfter"`
	// SpareDir is set if a disk stays too full, and the broker has a log directory with room on another. It is that
	// directory's path.
	SpareDir string `json:"spareLogDir,omitempty"`
}

// Hiding returns the plan without the names of hidden topics.
func (p RebalancePlan) Hiding(hides finding.Filter) any {
	hide := func(topic *string) {
		if hides != nil && hides(*topic) {
			*topic = ""
		}
	}
	p.Moves = slices.Clone(p.Moves)
	for i := range p.Moves {
		hide(&p.Moves[i].Topic)
	}
	if p.Load != nil {
		p.Load = new(*p.Load)
		p.Load.TooBusy = slices.Clone(p.Load.TooBusy)
		for i := range p.Load.TooBusy {
			hide(&p.Load.TooBusy[i].Topic)
		}
	}
	return p
}

// LoadRun is the latest rebalance by load.
type LoadRun struct {
	ID      int64  `json:"id"`
	Running bool   `json:"running"`
	Cause   string `json:"cause"`
	// Stop says why the run has ended early.
	Stop    string `json:"stop,omitempty"`
	EndedMs int64  `json:"endedMs,omitempty"`
}

// AutoBalance says why auto.rebalance.by=load does or does not act.
type AutoBalance struct {
	State  string `json:"state"`
	Reason string `json:"reason"`
}
