package placement

import (
	"cmp"
	"slices"
)

// chainsTried bounds the chains that one search tries from each broker.
const chainsTried = 8

// shiftAlongChain makes leader changes that help only together. In a chain, each
// broker takes over one busy partition and hands another on. Partitions below a largeStep need no chain, because
// they can pass one by one.
func (l *layout) shiftAlongChain(kind stepKind) {
	t := l.traffic
	busy := make([][]*plannedPartition, len(l.members))
	for _, p := range l.parts {
		if !p.Pinned && float64(p.Load.Led) >= t.largeStep() {
			busy[p.on[0]] = append(busy[p.on[0]], p)
		}
	}
	for _, parts := range busy {
		slices.SortStableFunc(parts, func(a, b *plannedPartition) int { return cmp.Compare(b.Load.Led, a.Load.Led) })
	}
	for _, from := range t.busiestFirst(l.leading) {
		// The tries are spread from the busiest partition to the quietest.
		for i := 0; i < len(busy[from]); i += 1 + (len(busy[from])-1)/chainsTried {
			chain := l.chainFrom(from, busy[from][i], busy)
			if chain != nil && l.attempt(func() bool { return l.changeLeaders(chain, kind) }) {
				break
			}
		}
	}
}

// chainFrom returns a chain that begins with a partition, and ends at a broker that can take more, or nil.
func (l *layout) chainFrom(from int, first *plannedPartition, busy [][]*plannedPartition) []transfer {
	t := l.traffic
	if t.surplus(from) <= 0 || !slices.ContainsFunc(l.leading, func(to int) bool { return t.wantsShift(from, to) }) {
		return nil
	}
	mayFollow := func(last, next transfer) bool {
		if last.p == nil {
			return next.p == first
		}
		// The broker between the two changes takes last and hands next on.
		gained := last.traffic() - next.traffic()
		// It may gain what a direct shift could give it. Without such room it may still gain a tenth, because no two
		// partitions are exactly as busy. attempt takes the chain back if that does not pay.
		mostGained := max(t.largestShift(from, next.from), last.traffic()/10)
		// It may lose only half as much as it takes, or the chain would mainly relieve the wrong broker.
		mostLost := last.traffic() / 2
		return gained <= mostGained && -gained <= mostLost
	}
	return l.leaderPath(from, busy, mayFollow, func(h transfer) bool {
		return t.wantsShift(from, h.to) && h.traffic() <= t.largestShift(from, h.to)
	})
}

// leaderPath returns the shortest path of leader changes from a broker to a change that ends it, or nil.
func (l *layout) leaderPath(
	from int, parts [][]*plannedPartition, mayFollow func(last, next transfer) bool, ends func(transfer) bool,
) (path []transfer) {
	reached := make([]transfer, len(l.members))
	for queue := []int{from}; len(queue) > 0; queue = queue[1:] {
		at := queue[0]
		for _, p := range parts[at] {
			for _, to := range p.on[1:] {
				h := transfer{p, at, to}
				if !h.leads() || to == from || reached[to].p != nil || !mayFollow(reached[at], h) || !l.mayLead(to) {
					continue
				}
				if ends(h) {
					for ; h.p != nil; h = reached[h.from] {
						path = append(path, h)
					}
					return path
				}
				reached[to] = h
				queue = append(queue, to)
			}
		}
	}
	return nil
}

func (l *layout) mayLead(b int) bool { return l.members[b].Running && !l.members[b].Leaving }

// shiftByDetour helps a broker whose partitions are all too busy for the others. It hands a leader to a follower
// anyway, which then passes replicas on.
func (l *layout) shiftByDetour(kind stepKind) {
	t := l.traffic
	for _, p := range t.heavy {
		for i := 1; i < len(p.on) && !p.Pinned; i++ {
			h := transfer{p, p.on[0], p.on[i]}
			tooBusy := l.mayLead(h.from) && t.surplus(h.from) > Tolerance*t.means[h.from]
			if !tooBusy || !slices.Contains(l.open, h.to) || p.trafficAt(0) > (1+Tolerance)*t.means[h.to] {
				continue
			}
			l.attempt(func() bool {
				peak := t.of[h.from]
				if !l.changeLeaders([]transfer{h}, kind) {
					return false
				}
				s := shift{l: l, stepKind: kind, from: h.to, smallest: t.largeStep()}
				s.toQuietest(l.open)
				return t.of[h.to] <= peak-t.minDrop()
			})
		}
	}
}

// undoEntry is a move, and the reason that its partition had before.
type undoEntry struct {
	transfer
	reason MoveReason
}

// attempt takes the moves of try back, unless it succeeds and the spread is clearly lower.
func (l *layout) attempt(try func() bool) bool {
	t := l.traffic
	steps, spread := l.steps, t.spread()
	var undoLog []undoEntry
	l.undoLog = &undoLog
	ok := try()
	l.undoLog = nil
	if ok && spread-t.spread() >= t.largeGain() {
		return true
	}
	for _, e := range slices.Backward(undoLog) {
		l.move(e.p, e.to, e.from, e.reason)
		e.p.reason = e.reason
	}
	l.steps = steps
	return false
}

// changeLeaders makes a chain's changes, and reports whether it could make all. To keep the counts even, it passes
// quiet leaders back for each.
func (l *layout) changeLeaders(chain []transfer, kind stepKind) bool {
	for _, h := range chain {
		if !h.leads() { // an earlier way back has used the partition
			return false
		}
		var back []transfer
		if !kind.uneven && (!h.p.topic.keptBy(h) || !l.total.keptBy(h)) {
			if back = l.wayBack(h); back == nil {
				return false
			}
		}
		l.move(h.p, h.from, h.to, TrafficBalance)
		for _, quiet := range back {
			l.move(quiet.p, quiet.from, quiet.to, LeaderBalance)
		}
	}
	return true
}

// wayBack returns changes of quiet leaders that restore the counts after h, or nil.
func (l *layout) wayBack(h transfer) []transfer {
	search := func(parts [][]*plannedPartition, fits func(transfer) bool) []transfer {
		// A leader that goes back undoes a part of h's gain, so it may have only a quarter of h's traffic.
		quiet := func(_, next transfer) bool { return next.p.Load.Led <= h.p.Load.Led/4 && fits(next) }
		return l.leaderPath(h.to, parts, quiet, func(last transfer) bool { return last.to == h.from })
	}
	ofTopic := make([][]*plannedPartition, len(l.members))
	for _, p := range h.p.topic.parts {
		ofTopic[p.on[0]] = append(ofTopic[p.on[0]], p)
	}
	back := search(ofTopic, func(transfer) bool { return true })
	if back == nil && h.p.topic.keptBy(h) {
		back = search(l.traffic.leads, func(next transfer) bool { return next.p.topic.keptBy(next) })
	}
	return back
}
