package main

import (
	"cmp"
	"maps"
	"slices"
)

// placed is where one partition is, or is going.
type placed struct {
	topic     string
	partition int32
	leader    int32   // -1: none
	replicas  []int32 // the target, if a move is running; the preferred leader first
	isr       []int32
	moving    bool
}

// lagging returns the replicas that are not in sync.
func (p *placed) lagging() []int32 {
	return slices.DeleteFunc(slices.Clone(p.replicas), func(id int32) bool { return slices.Contains(p.isr, id) })
}

// complete reports whether every replica is in its place and in sync with a leader.
func (p *placed) complete() bool { return !p.moving && p.leader >= 0 && len(p.lagging()) == 0 }

// load counts replicas or preferred leaders by broker, in each topic and in all.
type load struct {
	topic map[topicOn]int
	all   map[int32]int
}

type topicOn struct {
	topic  string
	broker int32
}

func newLoad() load { return load{map[topicOn]int{}, map[int32]int{}} }

func (l load) add(topic string, broker int32, n int) {
	l.topic[topicOn{topic, broker}] += n
	l.all[broker] += n
}

func (l load) compare(topic string, a, b int32) int {
	return cmp.Or(l.topic[topicOn{topic, a}]-l.topic[topicOn{topic, b}], l.all[a]-l.all[b])
}

// planner changes the number of replicas and moves no data that can stay.
type planner struct {
	racks             map[int32]string // of the running brokers
	replicas, leaders load
}

// planReplicas gives factor replicas to each partition of change. others adds to the
// brokers' load. If a partition grows, racks must hold at least factor brokers.
func planReplicas(racks map[int32]string, change, others []*placed, factor int) {
	pl := planner{racks, newLoad(), newLoad()}
	for _, p := range slices.Concat(change, others) {
		for _, id := range p.replicas {
			pl.replicas.add(p.topic, id, 1)
		}
	}
	for _, p := range others {
		pl.leaders.add(p.topic, p.replicas[0], 1)
	}
	for _, p := range change {
		for len(p.replicas) < factor {
			pl.grow(p)
		}
		for len(p.replicas) > factor {
			pl.shrink(p)
		}
		pl.leaders.add(p.topic, p.replicas[0], 1)
	}
	// Each change lowers the imbalance, so this ends.
	for changed := true; changed; {
		changed = false
		for _, p := range change {
			changed = pl.prefer(p) || changed
		}
	}
}

// rackMates counts the other replicas of p in a broker's rack.
func (pl planner) rackMates(p *placed, broker int32) (n int) {
	for _, id := range p.replicas {
		if id != broker && pl.racks[broker] != "" && pl.racks[id] == pl.racks[broker] {
			n++
		}
	}
	return n
}

// compare orders two brokers for a replica of p, the better one first.
func (pl planner) compare(p *placed, a, b int32) int {
	return cmp.Or(pl.rackMates(p, a)-pl.rackMates(p, b), pl.replicas.compare(p.topic, a, b))
}

func (pl planner) grow(p *placed) {
	// A tie goes to the next broker after the last replica, which avoids fixed pairs.
	ring := slices.Sorted(maps.Keys(pl.racks))
	at, _ := slices.BinarySearch(ring, p.replicas[len(p.replicas)-1])
	free := slices.DeleteFunc(slices.Concat(ring[at:], ring[:at]), func(id int32) bool { return slices.Contains(p.replicas, id) })
	best := slices.MinFunc(free, func(a, b int32) int { return pl.compare(p, a, b) })
	p.replicas = append(p.replicas, best)
	pl.replicas.add(p.topic, best, 1)
}

// shrink drops a replica that is down if there is one, else one that lags.
func (pl planner) shrink(p *placed) {
	defects := func(id int32) (n int) {
		if _, runs := pl.racks[id]; !runs {
			n++
		}
		if !slices.Contains(p.isr, id) {
			n++
		}
		return n
	}
	worst := slices.MaxFunc(p.replicas, func(a, b int32) int {
		return cmp.Or(defects(a)-defects(b), pl.compare(p, a, b), slices.Index(p.replicas, a)-slices.Index(p.replicas, b))
	})
	p.replicas = slices.DeleteFunc(p.replicas, func(id int32) bool { return id == worst })
	pl.replicas.add(p.topic, worst, -1)
}

// prefer puts the running replica with the fewest leaders first, and reports a change.
func (pl planner) prefer(p *placed) bool {
	pl.leaders.add(p.topic, p.replicas[0], -1)
	best := 0
	for i, id := range p.replicas {
		if _, runs := pl.racks[id]; runs && pl.leaders.compare(p.topic, id, p.replicas[best]) < 0 {
			best = i
		}
	}
	p.replicas = slices.Concat(p.replicas[best:], p.replicas[:best])
	pl.leaders.add(p.topic, p.replicas[0], 1)
	return best > 0
}
