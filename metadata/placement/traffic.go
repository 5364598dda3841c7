package placement

import (
	"math"
	"slices"
)

// traffic is the bytes that each broker of a layout writes and serves a second. The sums are of whole numbers, so
// taking a move back restores them exactly.
type traffic struct {
	of    []float64
	mean  float64   // over the brokers that may lead
	means []float64 // see BrokerLoad.Mean
	// least and most are the bounds that racks and cordons put on means.
	least, most []float64
	// smallestStep is the least traffic that is worth a step: a tenth of the average replica's.
	smallestStep float64
	holds        [][]*plannedPartition // each broker's partitions that may move
	leads        [][]*plannedPartition // those of them that it leads
	heavy        []*plannedPartition   // the partitions that may be too busy for a broker's mean
}

// trafficAt returns the traffic of the partition's i-th replica.
func (p *plannedPartition) trafficAt(i int) float64 {
	if i == 0 {
		return p.followerTrafficAt(i) + float64(p.Load.Led)
	}
	return p.followerTrafficAt(i)
}

// followerTrafficAt returns the traffic that the i-th replica has if it does not lead.
func (p *plannedPartition) followerTrafficAt(i int) float64 {
	return float64(p.Load.Written + p.served[i])
}

// copies reports whether the transfer moves a replica. Otherwise it only changes the leader.
func (t transfer) copies() bool { return !slices.Contains(t.p.on, t.to) }

// leads reports whether the transfer takes the leadership along.
func (t transfer) leads() bool { return t.p.on[0] == t.from }

// traffic returns what the transfer takes from one broker to the other.
func (t transfer) traffic() float64 {
	if t.copies() {
		return t.p.trafficAt(slices.Index(t.p.on, t.from))
	}
	return float64(t.p.Load.Led)
}

// keepsReaders reports whether the consumers that read in a replica's rack still can after a transfer.
func (l *layout) keepsReaders(h transfer) bool {
	return l.racks[h.from] == l.racks[h.to] || !h.copies() || h.p.served[slices.Index(h.p.on, h.from)] == 0
}

// trackTraffic makes the layout keep account of traffic.
func (l *layout) trackTraffic() {
	n := len(l.members)
	t := &traffic{
		of:    make([]float64, n),
		means: make([]float64, n),
		least: make([]float64, n),
		most:  make([]float64, n),
		holds: make([][]*plannedPartition, n),
		leads: make([][]*plannedPartition, n),
	}
	l.traffic = t
	for _, p := range l.parts {
		if !p.Pinned {
			t.leads[p.on[0]] = append(t.leads[p.on[0]], p)
		}
		for i, b := range p.on {
			t.of[b] += p.trafficAt(i)
			if !p.Pinned {
				t.holds[b] = append(t.holds[b], p)
			}
		}
	}
	total, replicas := 0.0, 0
	for _, b := range l.leading {
		total += t.of[b]
		replicas += l.total.replicas[b]
	}
	t.mean = total / float64(max(len(l.leading), 1))
	t.smallestStep = max(1, total/float64(max(replicas, 1))/10)
	for _, p := range l.parts {
		if float64(p.Load.Written+p.Load.Led+slices.Max(p.served)) > t.mean/4 {
			t.heavy = append(t.heavy, p)
		}
	}
	l.boundMeans()
}

// record accounts for a transfer that is about to be made.
func (t *traffic) record(h transfer) {
	t.of[h.from] -= h.traffic()
	t.of[h.to] += h.traffic()
	if h.copies() {
		h.passIn(t.holds)
	}
	if h.leads() {
		h.passIn(t.leads)
	}
}

// passIn moves the partition from one broker's list to the other's.
func (t transfer) passIn(lists [][]*plannedPartition) {
	at := slices.Index(lists[t.from], t.p)
	lists[t.from] = slices.Delete(lists[t.from], at, at+1)
	lists[t.to] = append(lists[t.to], t.p)
}

// boundMeans works out the least and the most traffic that each rack can have, and shares it among the rack's brokers.
// A cordoned broker keeps its replicas, so it has bounds of its own.
func (l *layout) boundMeans() {
	t, n := l.traffic, len(l.members)
	var racks []int
	brokers, held := make([]int, n), make([]int, n) // by rack
	least, most := make([]float64, n), make([]float64, n)
	for _, b := range l.open {
		if brokers[l.racks[b]] == 0 {
			racks = append(racks, l.racks[b])
		}
		brokers[l.racks[b]]++
	}
	for _, p := range l.parts {
		clear(held)
		for i, b := range p.on {
			if l.members[b].Cordoned {
				t.least[b] += p.followerTrafficAt(i)
				t.most[b] += p.followerTrafficAt(i) + float64(p.Load.Led)
				continue
			}
			held[l.racks[b]]++
			least[l.racks[b]] += float64(p.served[i])
			most[l.racks[b]] += float64(p.served[i])
		}
		for _, r := range racks {
			share := float64(len(p.on)) / float64(len(racks))
			least[r] += min(float64(held[r]), math.Floor(share)) * float64(p.Load.Written)
			most[r] += max(float64(held[r]), math.Ceil(share))*float64(p.Load.Written) + float64(p.Load.Led)
		}
	}
	for _, b := range l.open {
		r := l.racks[b]
		t.most[b] = most[r] / float64(brokers[r])
		if len(racks) > 1 {
			t.least[b] = least[r] / float64(brokers[r])
		}
	}
}

// updateMeans shares the traffic out as evenly as the bounds allow. No broker's mean is below its busiest replica.
func (l *layout) updateMeans() {
	t := l.traffic
	least := slices.Clone(t.least)
	for _, p := range t.heavy {
		for i, b := range p.on {
			least[b] = max(least[b], p.trafficAt(i))
		}
	}
	total := t.mean * float64(len(l.leading))
	low, high := 0.0, total
	for range 50 { // a binary search for the mean of the brokers that no bound holds
		level, sum := (low+high)/2, 0.0
		for _, b := range l.leading {
			t.means[b] = max(least[b], min(level, t.most[b]))
			sum += t.means[b]
		}
		if sum < total {
			low = level
		} else {
			high = level
		}
	}
}

// surplus returns how far a broker is above its mean.
func (t *traffic) surplus(b int) float64 { return t.of[b] - t.means[b] }

// excess returns how far beyond the Tolerance a broker would be with more traffic, on either side.
func (t *traffic) excess(b int, more float64) float64 {
	return max(0, math.Abs(t.surplus(b)+more)-Tolerance*t.means[b])
}

// wantsShift reports whether one broker is too busy or the other too quiet, and traffic can flow between them.
func (t *traffic) wantsShift(from, to int) bool {
	beyond := t.surplus(from) > Tolerance*t.means[from] || -t.surplus(to) > Tolerance*t.means[to]
	return beyond && t.largestShift(from, to) >= t.smallestStep
}

// minDrop is how far the receiver of a step must end below where the giver began. Without it, noise would make the two
// trade places again and again.
func (t *traffic) minDrop() float64 { return t.mean / 50 }

// largestShift returns the most traffic that may pass between two brokers.
func (t *traffic) largestShift(from, to int) float64 { return t.of[from] - t.of[to] - t.minDrop() }

// spread is the sum of the squares of the brokers' traffic. Every step lowers it, so the search ends.
func (t *traffic) spread() (sum float64) {
	for _, n := range t.of {
		sum += n * n
	}
	return sum
}
