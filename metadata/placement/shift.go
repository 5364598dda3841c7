package placement

import (
	"cmp"
	"slices"
)

const (
	// partnersTried is how many partitions on each side of the ideal traffic are tried as the other half of a swap.
	partnersTried = 8
	// receiversTried is with how many of the quietest brokers a search may fail. It bounds the time in a large cluster.
	receiversTried = 8
	// copySeconds weighs bytes against traffic: a step that copies this many seconds of the mean has half the merit.
	copySeconds = 60
)

// stepKind says what a step may do.
type stepKind struct {
	copies bool // it moves replicas, and not only leaders
	uneven bool // it may make the counts less even
}

// evenOutTraffic takes steps until each broker is within the Tolerance, or none lowers the spread. The cheaper kinds of
// steps come first. After a large step it begins with them again. Small steps open few new chances, so they do not
// pay for that.
func (l *layout) evenOutTraffic() {
	if l.traffic.mean < noTraffic {
		return
	}
	l.repeatUntilStable(func() {
		l.updateMeans()
		before := l.traffic.spread()
		gained := func() bool { return before-l.traffic.spread() >= l.traffic.largeGain() }
		for _, kind := range []stepKind{{}, {copies: true}, {uneven: true}, {copies: true, uneven: true}} {
			l.shiftTraffic(kind)
			if gained() {
				return
			}
			if kind.copies {
				l.shiftByDetour(kind)
			} else {
				l.repeatUntilStable(func() { l.shiftAlongChain(kind) })
			}
			if gained() {
				return
			}
		}
	})
}

// largeStep is the traffic of a step that matters by itself.
func (t *traffic) largeStep() float64 { return max(t.mean/30, t.smallestStep) }

// largeGain is the least by which a largeStep lowers the spread.
func (t *traffic) largeGain() float64 { return 2 * t.largeStep() * t.minDrop() }

// busiestFirst sorts a copy of the brokers by their surplus.
func (t *traffic) busiestFirst(brokers []int) []int {
	order := slices.Clone(brokers)
	slices.SortStableFunc(order, func(a, b int) int { return cmp.Compare(t.surplus(b), t.surplus(a)) })
	return order
}

// shiftTraffic lets each busy broker shift traffic to the quiet ones. It takes small steps only if there is no large
// one, so that few partitions move.
func (l *layout) shiftTraffic(kind stepKind) {
	t, before := l.traffic, l.steps
	brokers := l.leading
	if kind.copies {
		brokers = l.open
	}
	shared := make([][][]*plannedPartition, len(l.members))
	sweep := func(smallest float64) {
		for _, from := range t.busiestFirst(brokers) {
			s := shift{l: l, stepKind: kind, from: from, smallest: smallest, shared: shared}
			s.toQuietest(brokers)
		}
	}
	sweep(t.largeStep())
	if l.steps == before {
		sweep(max(t.largeStep()/10, t.smallestStep))
		sweep(t.smallestStep)
	}
}

// shift is the search for steps from one broker to another.
type shift struct {
	stepKind
	l        *layout
	from, to int
	smallest float64                  // the least traffic that a step must shift
	partners map[partnerGroup][]offer // what may come back in a swap, quietest first; nil until it is needed
	// shared caches the partitions by leader and follower, for steps that copy nothing. Steps make it stale.
	shared [][][]*plannedPartition
}

// offer is a transfer with its traffic. The zero value transfers nothing.
type offer struct {
	transfer
	rate  float64
	bytes int64 // to copy
}

// partnerGroup names transfers that change the counts alike. A nil topic stands for all that keep their topic even.
type partnerGroup struct {
	topic *topicLoad
	leads bool
}

func (s *shift) toQuietest(brokers []int) {
	t, before := s.l.traffic, s.l.steps
	if !slices.ContainsFunc(brokers, func(to int) bool { return t.wantsShift(s.from, to) }) {
		return
	}
	var busy []*plannedPartition
	if s.copies { // the candidates are the same for every receiver
		busy = s.busyOnes(t.holds[s.from])
	}
	failures := 0
	for _, to := range slices.Backward(t.busiestFirst(brokers)) {
		if failures == receiversTried || (s.l.steps != before && (t.surplus(s.from) <= 0 || t.surplus(to) >= 0)) {
			return
		}
		if t.wantsShift(s.from, to) && t.largestShift(s.from, to) >= s.smallest {
			if !s.copies {
				busy = s.busyOnes(s.candidates(s.from, to))
			}
			s.to, s.partners = to, nil
			offers, steps := s.offers(busy, s.from, to), s.l.steps
			s.takeSteps(offers)
			if len(offers) > 0 && s.l.steps == steps {
				failures++
			}
		}
	}
}

// takeSteps takes the best offers, until one of the two brokers has reached its mean.
func (s *shift) takeSteps(offers []offer) {
	t := s.l.traffic
	wasAbove, wasBelow := t.surplus(s.from) > 0, t.surplus(s.to) < 0
	slices.SortFunc(offers, func(a, b offer) int { return cmp.Compare(s.merit(b, offer{}), s.merit(a, offer{})) })
	for _, give := range offers {
		take, ok := s.bestPartner(give)
		if !ok {
			continue
		}
		s.l.move(give.p, s.from, s.to, TrafficBalance)
		if take.p != nil {
			s.l.move(take.p, s.to, s.from, BrokerBalance)
		}
		if !t.wantsShift(s.from, s.to) || (wasAbove && t.surplus(s.from) <= 0) || (wasBelow && t.surplus(s.to) >= 0) {
			return
		}
	}
}

// candidates returns the partitions of which one broker may be able to pass something to another.
func (s *shift) candidates(from, to int) []*plannedPartition {
	if s.copies {
		return s.l.traffic.holds[from]
	}
	if s.shared[from] == nil {
		s.shared[from] = make([][]*plannedPartition, len(s.l.members))
		for _, p := range s.l.traffic.leads[from] {
			for _, follower := range p.on[1:] {
				s.shared[from][follower] = append(s.shared[from][follower], p)
			}
		}
	}
	return s.shared[from][to]
}

// busyOnes returns those of the partitions whose replica on the giving broker is worth a step.
func (s *shift) busyOnes(parts []*plannedPartition) (busy []*plannedPartition) {
	for _, p := range parts {
		if at := slices.Index(p.on, s.from); at >= 0 && p.trafficAt(at) >= s.smallest {
			busy = append(busy, p)
		}
	}
	return busy
}

func (s *shift) offers(parts []*plannedPartition, from, to int) (offers []offer) {
	for _, p := range parts {
		if h := (transfer{p, from, to}); s.allows(h) {
			o := offer{transfer: h, rate: h.traffic()}
			if s.copies {
				o.bytes = p.Bytes
			}
			offers = append(offers, o)
		}
	}
	return offers
}

func (s *shift) allows(h transfer) bool {
	if s.copies {
		return slices.Contains(h.p.on, h.from) && s.l.mayMove(h.p, h.from, h.to) && s.l.keepsReaders(h)
	}
	return h.leads() && !h.copies()
}

// merit ranks a step by how much it lowers the busier of the two brokers, and by what it copies.
func (s *shift) merit(give, take offer) float64 {
	t, net := s.l.traffic, give.rate-take.rate
	return min(net, t.of[s.from]-t.of[s.to]-net) / (1 + float64(give.bytes+take.bytes)/(copySeconds*t.mean))
}

func (s *shift) helps(give, take offer) bool {
	net := give.rate - take.rate
	return net >= s.smallest && net <= s.l.traffic.largestShift(s.from, s.to)
}

// keptBy reports whether a transfer leaves the counts at least as even as they are.
func (c counts) keptBy(h transfer) bool {
	return (!h.copies() || c.replicas[h.from] > c.replicas[h.to]) && (!h.leads() || c.leaders[h.from] > c.leaders[h.to])
}

// bestPartner returns what should come back for an offer, which may be nothing. ok is false if no such step helps.
func (s *shift) bestPartner(give offer) (best offer, ok bool) {
	if give.rate < s.smallest || !s.allows(give.transfer) { // earlier steps may have used up the room
		return offer{}, false
	}
	if t := s.l.traffic; give.rate > t.of[s.from]-t.minDrop() { // no broker would be better off with it
		return offer{}, false
	}
	keepsTopic := s.keepsTopic(give)
	if keepsTopic && (s.uneven || s.l.total.keptBy(give.transfer)) && s.helps(give, offer{}) {
		return offer{}, true
	}
	groups := []partnerGroup{{give.p.topic, give.leads()}}
	if keepsTopic {
		groups = append(groups, partnerGroup{nil, give.leads()})
	}
	if s.uneven {
		groups = append(groups, partnerGroup{nil, !give.leads()})
	}
	ideal := give.rate - (s.l.traffic.of[s.from]-s.l.traffic.of[s.to])/2
	for _, group := range groups {
		for _, take := range s.partnersNear(group, ideal) {
			if s.helps(give, take) && s.belongs(take, group) && (!ok || s.merit(give, take) > s.merit(give, best)) {
				best, ok = take, true
			}
		}
	}
	return best, ok
}

func (s *shift) keepsTopic(o offer) bool { return s.uneven || o.p.topic.keptBy(o.transfer) }

// belongs reports whether an offer is still open, and still in its group.
func (s *shift) belongs(o offer, group partnerGroup) bool {
	return s.allows(o.transfer) && (group.topic != nil || s.keepsTopic(o))
}

// partnersNear returns the offers of a group whose traffic is closest to a rate.
func (s *shift) partnersNear(group partnerGroup, rate float64) []offer {
	if s.partners == nil {
		s.listPartners()
	}
	list := s.partners[group]
	for len(list) > 0 && !s.belongs(list[0], group) { // the quietest are used up first
		list = list[1:]
		s.partners[group] = list
	}
	search := func(rate float64) int {
		at, _ := slices.BinarySearchFunc(list, rate, func(o offer, r float64) int { return cmp.Compare(o.rate, r) })
		return at
	}
	at := search(rate)
	above := list[at:min(at+partnersTried, len(list))]
	if at == 0 {
		return above
	}
	first := min(max(at-partnersTried, 0), search(list[at-1].rate)) // of equal rates, the first copy the least
	return slices.Concat(list[first:min(first+partnersTried, at)], above)
}

func (s *shift) listPartners() {
	offers := s.offers(s.candidates(s.to, s.from), s.to, s.from)
	slices.SortFunc(offers, func(a, b offer) int {
		return cmp.Or(cmp.Compare(a.rate, b.rate), cmp.Compare(a.bytes, b.bytes))
	})
	s.partners = map[partnerGroup][]offer{}
	for _, o := range offers {
		own, others := partnerGroup{o.p.topic, o.leads()}, partnerGroup{nil, o.leads()}
		s.partners[own] = append(s.partners[own], o)
		if s.keepsTopic(o) {
			s.partners[others] = append(s.partners[others], o)
		}
	}
}
