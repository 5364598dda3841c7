package placement

import (
	"cmp"
	"maps"
	"slices"

	"strandline/internal/cluster"
)

// layout is the assignment of replicas while a rebalance is planned. Brokers are indexes into members.
type layout struct {
	members []Member
	racks   []int
	open    []int // the brokers that may take replicas
	leading []int // the brokers that may lead
	parts   []*plannedPartition
	topics  []*topicLoad
	total   counts
	steps   int // number of moves applied so far; used to detect progress
	// room tracks the brokers' replica limits. A moving replica counts on both its source and its target broker, so that
	// the moves can run in any order without exceeding a limit.
	room Capacity

	disks       [][]Disk // by broker
	lackedRoom  bool     // a move was ruled out because of a disk
	mayOverfill bool     // see withOverfill

	traffic  *traffic            // nil in a plan by count
	harmless func(transfer) bool // if set, counts are evened out only by the transfers that it accepts
	undoLog  *[]undoEntry        // set during an attempt
}

// counts holds the number of replicas and of preferred leaders for each broker.
type counts struct {
	replicas, leaders []int
	accepted          []leaderRange // nil in a plan by count
}

type topicLoad struct {
	counts
	parts []*plannedPartition // the partitions that may move, smallest first
}

type plannedPartition struct {
	PlacedPartition
	topic     *topicLoad
	on        []int
	oldLeader int // only in a plan by load
	reason    MoveReason
	served    []int64       // ReplicaLoad.Served, in the order of on
	newDisks  map[int]*Disk // by broker, for the replicas that the plan adds
}

func newLayout(members []Member, partitions []PlacedPartition, capacity Capacity, disks Disks) *layout {
	l := &layout{members: slices.Clone(members), room: maps.Clone(capacity)}
	index := map[cluster.BrokerID]int{}
	for b, m := range members {
		index[m.ID] = b
	}
	for _, p := range partitions {
		on := make([]int, len(p.Replicas))
		for n, id := range p.Replicas {
			if _, known := index[id]; !known {
				index[id], l.members = len(l.members), append(l.members, Member{Broker: Broker{ID: id}})
			}
			on[n] = index[id]
		}
		served := make([]int64, len(on))
		for n, r := range p.Load.Replicas {
			served[n] = r.Served
		}
		l.parts = append(l.parts, &plannedPartition{PlacedPartition: p, on: on, served: served})
	}
	for b, m := range l.members {
		l.racks = append(l.racks, slices.IndexFunc(l.members, func(o Member) bool { return o.Rack == m.Rack }))
		l.disks = append(l.disks, slices.Clone(disks[m.ID]))
		if l.mayLead(b) {
			l.leading = append(l.leading, b)
			if !m.Cordoned {
				l.open = append(l.open, b)
			}
		}
	}
	zero := func() counts {
		return counts{replicas: make([]int, len(l.members)), leaders: make([]int, len(l.members))}
	}
	l.total = zero()
	topics := map[string]*topicLoad{}
	for _, p := range l.partitionsBySize() {
		if topics[p.Topic] == nil {
			topics[p.Topic] = &topicLoad{counts: zero()}
			l.topics = append(l.topics, topics[p.Topic])
		}
		p.topic = topics[p.Topic]
		if !p.Pinned {
			p.topic.parts = append(p.topic.parts, p)
		}
		l.addToCounts(p, 1)
	}
	return l
}

func (l *layout) partitionsBySize() []*plannedPartition {
	return slices.SortedStableFunc(slices.Values(l.parts), func(a, b *plannedPartition) int {
		return cmp.Compare(a.Bytes, b.Bytes)
	})
}

func (l *layout) addToCounts(p *plannedPartition, n int) {
	for i, b := range p.on {
		p.topic.replicas[b] += n
		l.total.replicas[b] += n
		if i == 0 {
			p.topic.leaders[b] += n
			l.total.leaders[b] += n
		}
	}
}

// move moves p's replica between two brokers. If the target already has a replica, the two swap positions in the
// replica list.
func (l *layout) move(p *plannedPartition, from, to int, why MoveReason) {
	if l.undoLog != nil {
		*l.undoLog = append(*l.undoLog, undoEntry{transfer{p, from, to}, p.reason})
	}
	if l.traffic != nil {
		l.traffic.record(transfer{p, from, to})
	}
	l.addToCounts(p, -1)
	i, j := slices.Index(p.on, from), slices.Index(p.on, to)
	p.on[i] = to
	if j >= 0 {
		p.on[j] = from
		p.served[i], p.served[j] = p.served[j], p.served[i]
	} else {
		l.moveBetweenDisks(p, from, to)
		l.reserveCapacity(p, from, -1)
		l.reserveCapacity(p, to, 1)
	}
	l.addToCounts(p, 1)
	p.reason = min(cmp.Or(p.reason, why), why)
	l.steps++
}

// reserveCapacity adds delta to a broker's used capacity, unless the broker already had a replica of p before planning.
func (l *layout) reserveCapacity(p *plannedPartition, brokerIndex, delta int) {
	if id := l.members[brokerIndex].ID; !slices.Contains(p.Replicas, id) {
		l.room.Add(p.Topic, delta, id)
	}
}

func (l *layout) repeatUntilStable(steps ...func()) {
	for before := -1; before != l.steps; {
		before = l.steps
		for _, step := range steps {
			step()
		}
	}
}

// replicasInRack counts a partition's replicas in a broker's rack.
func (l *layout) replicasInRack(p *plannedPartition, brokerIndex int) (n int) {
	for _, other := range p.on {
		if l.racks[other] == l.racks[brokerIndex] {
			n++
		}
	}
	return n
}

// mayMove reports whether a move keeps the spread over racks, and the target has capacity and room.
func (l *layout) mayMove(p *plannedPartition, from, to int) bool {
	return l.keepsRackSpread(p, from, to) && l.isHarmless(p, from, to) && l.withinLimit(p, to) && l.fitsOnDisk(p, to)
}

// mayHandOver reports whether another replica may become the preferred leader.
func (l *layout) mayHandOver(p *plannedPartition, from, to int) bool {
	return slices.Contains(p.on, to) && l.isHarmless(p, from, to)
}

func (l *layout) withinLimit(p *plannedPartition, b int) bool {
	id := l.members[b].ID
	return l.room.Remaining(p.Topic, id) > 0 || slices.Contains(p.Replicas, id)
}

// keepsRackSpread reports whether a replica can move without harm to the spread over racks.
func (l *layout) keepsRackSpread(p *plannedPartition, from, to int) bool {
	return !slices.Contains(p.on, to) &&
		(l.racks[from] == l.racks[to] || l.replicasInRack(p, to) < l.replicasInRack(p, from))
}

// bestDestination returns the best broker to move a replica to, or -1.
func (l *layout) bestDestination(p *plannedPartition, from int) int {
	best := -1
	others := func(b int) int { // the partition's other replicas in the rack
		if l.racks[b] == l.racks[from] {
			return l.replicasInRack(p, b) - 1
		}
		return l.replicasInRack(p, b)
	}
	for _, b := range l.open {
		if l.mayMove(p, from, b) && (best < 0 || cmp.Or(others(b)-others(best),
			cmp.Compare(l.excessWith(p, b), l.excessWith(p, best)),
			p.topic.replicas[b]-p.topic.replicas[best], l.total.replicas[b]-l.total.replicas[best]) < 0) {
			best = b
		}
	}
	return best
}
