package placement

import (
	"cmp"
	"slices"
)

// balancer moves replicas or leaderships from brokers with many to brokers with few. If no partition can move directly
// between two brokers, it finds the shortest chain of moves through intermediate brokers, whose counts stay the same.
type balancer struct {
	l       *layout
	why     MoveReason
	brokers []int
	allows  func(p *plannedPartition, from, to int) bool
	holds   [][]*plannedPartition // each broker's partitions, the best to move first
	// blocked caches the (from, to) broker pairs for which no partition could be moved. Later moves can make it stale, so
	// the caller repeats with a new balancer until nothing improves.
	blocked []bool
}

// transfer moves one partition's replica or leadership from one broker to another.
type transfer struct {
	p        *plannedPartition
	from, to int
}

func (l *layout) newBalancer(
	parts []*plannedPartition, why MoveReason, allows func(p *plannedPartition, from, to int) bool,
) *balancer {
	n := len(l.members)
	f := &balancer{
		l:       l,
		why:     why,
		brokers: l.open,
		allows:  allows,
		holds:   make([][]*plannedPartition, n),
		blocked: make([]bool, n*n),
	}
	if why == LeaderBalance {
		f.brokers = l.leading
	}
	for _, p := range parts {
		for i, b := range p.on {
			if !p.Pinned && (i == 0 || why != LeaderBalance) {
				f.holds[b] = append(f.holds[b], p)
			}
		}
	}
	return f
}

func countsAreBalanced(count, brokers []int) bool {
	by := func(a, b int) int { return count[a] - count[b] }
	return len(brokers) == 0 || count[slices.MaxFunc(brokers, by)]-count[slices.MinFunc(brokers, by)] <= 1
}

// evenOut moves partitions off the brokers with the highest counts, until no partition can move to a broker whose count
// is at least two lower. Brokers with equal counts are ordered by tieBreakCounts.
func (ba *balancer) evenOut(countByBroker, tieBreakCounts []int) {
	order, settled := slices.Clone(ba.brokers), map[int]bool{}
	for len(settled) < len(order) && !countsAreBalanced(countByBroker, order) {
		slices.SortFunc(order, func(a, b int) int {
			return cmp.Or(countByBroker[a]-countByBroker[b], tieBreakCounts[a]-tieBreakCounts[b], a-b)
		})
		for _, from := range slices.Backward(order) {
			if settled[from] {
				continue
			}
			if countByBroker[from] >= countByBroker[order[0]]+2 &&
				ba.transferFrom(from, order, func(b int) bool { return countByBroker[b] <= countByBroker[from]-2 }) {
				break
			}
			settled[from] = true
		}
	}
}

// transferFrom moves one partition off a broker, along the shortest chain of moves that ends at a broker satisfying
// isTarget.
func (ba *balancer) transferFrom(fromBroker int, brokerOrder []int, isTarget func(b int) bool) bool {
	reached := map[int]transfer{fromBroker: {}}
	for queue := []int{fromBroker}; len(queue) > 0; queue = queue[1:] {
		for _, last := range []bool{true, false} {
			for _, to := range brokerOrder {
				if _, seen := reached[to]; seen || isTarget(to) != last {
					continue
				}
				h, ok := ba.findTransfer(queue[0], to, reached)
				if !ok {
					continue
				}
				reached[to], queue = h, append(queue, to)
				if last {
					for ; h.p != nil; h = reached[h.from] {
						ba.apply(h)
					}
					return true
				}
			}
		}
	}
	return false
}

// findTransfer returns a partition that can pass between two brokers, and is not yet in the chain.
func (ba *balancer) findTransfer(from, to int, chain map[int]transfer) (transfer, bool) {
	pair := from*len(ba.holds) + to
	if ba.blocked[pair] {
		return transfer{}, false
	}
	ba.blocked[pair] = true
	for _, p := range ba.holds[from] {
		if !ba.allows(p, from, to) {
			continue
		}
		ba.blocked[pair] = false
		h := chain[from]
		for h.p != nil && h.p != p {
			h = chain[h.from]
		}
		if h.p == nil {
			return transfer{p, from, to}, true
		}
	}
	return transfer{}, false
}

// apply carries a transfer out, and returns a function that undoes it.
func (ba *balancer) apply(h transfer) (undo func()) {
	pass := func(from, to int) {
		ba.l.move(h.p, from, to, ba.why)
		transfer{h.p, from, to}.passIn(ba.holds)
	}
	steps := ba.l.steps
	pass(h.from, h.to)
	return func() {
		pass(h.to, h.from)
		ba.l.steps = steps
	}
}
