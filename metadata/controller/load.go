package controller

import (
	"math/rand/v2"
	"slices"

	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

// load counts what brokers and log directories hold, and places replicas where there is
// least. It includes its own choices, so it serves one request.
type load struct {
	img     *image.Image
	brokers []*image.Broker
	rand    *rand.Rand
	counts  map[cluster.DirectoryID]int // nil until a broker with several directories is met

	all   *shares // nil until a replica is placed
	topic *shares // of the topic that is being placed
}

// shares counts partitions by broker.
type shares struct {
	leaders  map[cluster.BrokerID]int // preferred ones
	replicas map[cluster.BrokerID]int
}

func newShares() *shares {
	return &shares{leaders: map[cluster.BrokerID]int{}, replicas: map[cluster.BrokerID]int{}}
}

func (s *shares) add(partitions []*image.Partition) {
	for _, p := range partitions {
		s.leaders[p.Replicas[0]]++
		for _, id := range p.Replicas {
			s.replicas[id]++
		}
	}
}

func (c *Controller) newLoad() *load {
	return &load{img: c.img, rand: c.cfg.Rand, brokers: slices.Clone(c.img.Brokers()), topic: newShares()}
}

// least returns the allowed broker with the lowest cost, and counts a replica for it.
// Ties fall by chance, so that a broker does not always have the same followers.
func (l *load) least(allowed func(*image.Broker) bool, cost func(*image.Broker) [4]int) (cluster.BrokerID, bool) {
	if l.all == nil {
		l.all = newShares()
		if len(l.brokers) > 1 {
			for t := range l.img.Topics() {
				l.all.add(t.Partitions)
			}
		}
	}
	l.rand.Shuffle(len(l.brokers), func(i, j int) { l.brokers[i], l.brokers[j] = l.brokers[j], l.brokers[i] })
	best, lowest := cluster.NoBroker, [4]int{}
	for _, b := range l.brokers {
		if c := cost(b); allowed(b) && (best == cluster.NoBroker || slices.Compare(c[:], lowest[:]) < 0) {
			best, lowest = b.ID, c
		}
	}
	if best == cluster.NoBroker {
		return best, false
	}
	l.all.replicas[best]++
	l.topic.replicas[best]++
	return best, true
}

// place chooses the replicas of new partitions beside a topic's existing ones. It evens
// out the topic first and the cluster second. At least one broker must be active.
func (l *load) place(existing []*image.Partition, partitions, replication int) [][]cluster.BrokerID {
	l.topic = newShares()
	l.topic.add(existing)
	lists := make([][]cluster.BrokerID, partitions)
	for n := range lists {
		id, _ := l.least((*image.Broker).Active, func(b *image.Broker) [4]int {
			return [4]int{l.topic.leaders[b.ID], l.all.leaders[b.ID], l.all.replicas[b.ID]}
		})
		l.topic.leaders[id]++
		l.all.leaders[id]++
		lists[n] = []cluster.BrokerID{id}
	}
	for n := range lists {
		lists[n] = l.extend(lists[n], replication, func(*image.Broker) bool { return true })
	}
	return lists
}

// extend adds allowed brokers to a copy of replicas, up to total. It prefers another
// rack, then a running broker, then the one with the fewest replicas.
func (l *load) extend(replicas []cluster.BrokerID, total int, allowed func(*image.Broker) bool) []cluster.BrokerID {
	replicas = slices.Clone(replicas)
	for len(replicas) < total {
		racks := map[string]int{}
		for _, id := range replicas {
			if b, ok := l.img.Broker(id); ok {
				racks[b.Rack]++
			}
		}
		free := func(b *image.Broker) bool { return allowed(b) && !slices.Contains(replicas, b.ID) }
		id, ok := l.least(free, func(b *image.Broker) [4]int {
			down := 1
			if b.Active() {
				down = 0
			}
			return [4]int{racks[b.Rack], down, l.topic.replicas[b.ID], l.all.replicas[b.ID]}
		})
		if !ok {
			break
		}
		replicas = append(replicas, id)
	}
	return replicas
}

// pickDir chooses the broker's log directory with the fewest replicas.
func (l *load) pickDir(b *image.Broker) cluster.DirectoryID {
	usable := slices.DeleteFunc(slices.Clone(b.LogDirs), func(d cluster.DirectoryID) bool {
		return slices.Contains(b.OfflineDirs, d)
	})
	switch len(usable) {
	case 0:
		return cluster.DirectoryID{}
	case 1:
		return usable[0]
	}
	if l.counts == nil {
		l.counts = map[cluster.DirectoryID]int{}
		for t := range l.img.Topics() {
			for _, p := range t.Partitions {
				for _, d := range p.Dirs {
					l.counts[d]++
				}
			}
		}
	}
	best := usable[0]
	for _, d := range usable[1:] {
		if l.counts[d] < l.counts[best] {
			best = d
		}
	}
	l.counts[best]++
	return best
}
