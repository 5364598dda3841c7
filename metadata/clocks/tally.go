package clocks

import (
	"maps"
	"slices"
	"time"

	"strandline/internal/cluster"
)

const (
	// nodesMin is the smallest cluster that can outvote a clock.
	nodesMin = 3
	// reportTTL is how long a report counts. Each node reports every two seconds.
	reportTTL = 10 * time.Second
	// majorityWaitMax is how long the controller waits for most nodes to report. The others may be stopped for good.
	majorityWaitMax = 6 * time.Second
)

// Median is the controller's answer to a report. It travels between nodes as JSON.
type Median struct {
	// Pending says that too few nodes have reported yet. The times are then zero, and the receiver keeps what it has.
	Pending bool `json:"pending,omitempty"`
	// Unconfirmed says that only the controller has reported, and that no earlier median can check its clock. Earliest
	// is then the beginning of Unix time, so nothing expires by age.
	Unconfirmed bool `json:"unconfirmed,omitempty"`
	// Earliest and Latest are equal, unless the clocks are split evenly. They are then the two middle ones.
	Earliest time.Time `json:"earliest,omitzero"`
	Latest   time.Time `json:"latest,omitzero"`
}

// Tally is the controller's record of the nodes' clocks. The zero value is ready.
type Tally struct {
	reports map[cluster.BrokerID]Instant
	// waitEnds is the uptime from which a minority of the nodes is enough. It is 0 while most nodes report.
	waitEnds time.Duration
}

// Report adds the clocks of some nodes, and returns the median at the given uptime. It returns nil if the cluster has
// too few nodes. last is the controller's own view, whose median breaks a tie.
func (t *Tally) Report(uptime time.Duration, nodes int, reports map[cluster.BrokerID]Instant, last View) *Median {
	t.add(uptime, reports)
	if nodes < nodesMin {
		return nil
	}
	if t.awaitsMajority(uptime, nodes) {
		return &Median{Pending: true}
	}
	earliest, latest := t.middle(last.agreed)
	if len(t.reports) == 1 && !last.agreed.known() {
		// A sole voter can start long before its brokers. If its clock counted as the median, it would delete by that
		// clock, and later win a tie against a right one (K5).
		return &Median{Unconfirmed: true, Earliest: time.Unix(0, 0).UTC(), Latest: latest.at(uptime)}
	}
	return &Median{Earliest: earliest.at(uptime), Latest: latest.at(uptime)}
}

func (t *Tally) add(uptime time.Duration, reports map[cluster.BrokerID]Instant) {
	maps.DeleteFunc(t.reports, func(_ cluster.BrokerID, r Instant) bool { return uptime-r.Uptime > reportTTL })
	for id, r := range reports {
		// The other clocks may have jumped too, as when all machines were suspended. Their earlier reports would then
		// outvote the right time (K4).
		if before, ok := t.reports[id]; ok && !before.origin().near(r.origin()) {
			clear(t.reports)
		}
	}
	if len(t.reports) == 0 {
		t.reports = map[cluster.BrokerID]Instant{}
		// A wait that is running keeps its end. Otherwise a clock that keeps jumping would make it last for good.
		if uptime > t.waitEnds {
			t.waitEnds = 0
		}
	}
	maps.Copy(t.reports, reports)
}

func (t *Tally) awaitsMajority(uptime time.Duration, nodes int) bool {
	if 2*len(t.reports) > nodes {
		t.waitEnds = 0
		return false
	}
	if t.waitEnds == 0 {
		t.waitEnds = uptime + majorityWaitMax
	}
	return uptime < t.waitEnds
}

// middle returns the median twice, or two clocks between which nothing decides. last may be unknown.
func (t *Tally) middle(last origin) (earliest, latest origin) {
	var all []origin
	for _, r := range t.reports {
		all = append(all, r.origin())
	}
	alone := len(all) == 1
	if alone && last.known() && !last.near(all[0]) {
		all = append(all, last) // one clock does not overrule what several have agreed on
	}
	slices.SortFunc(all, origin.compare)
	earliest, latest = all[(len(all)-1)/2], all[len(all)/2]
	switch {
	case earliest.near(latest):
		return earliest, earliest
	case alone:
		return earliest, latest
	case last.near(earliest):
		return earliest, earliest
	case last.near(latest):
		return latest, latest
	}
	return earliest, latest
}
