package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"strandline/metadata/cluster"
)

// Broker is a broker that can be given replicas.
type Broker struct {
	ID      cluster.BrokerID
	Rack    string
	Running bool
}

// share is what a broker holds of one topic, or of all.
type share struct{ replicas, leaders int }

// member is a broker with its share of all topics.
type member struct {
	Broker
	share
	index  int // into a topic's shares
	closed bool
}

// Planner places replicas where there are fewest. It counts its own choices, so it
// serves one plan. It is not safe for concurrent use.
type Planner struct {
	rand    *rand.Rand
	members []*member
	byID    map[cluster.BrokerID]*member
	topics  map[string][]share
}

// New returns a planner for empty brokers. Count adds what they already hold.
func New(brokers []Broker, ties *rand.Rand) *Planner {
	pl := &Planner{rand: ties, byID: map[cluster.BrokerID]*member{}, topics: map[string][]share{}}
	for i, b := range brokers {
		pl.byID[b.ID] = &member{Broker: b, index: i}
		pl.members = append(pl.members, pl.byID[b.ID])
	}
	return pl
}

// Count adds an existing partition. Its first replica is the preferred leader.
func (pl *Planner) Count(topic string, replicas []cluster.BrokerID) {
	shares := pl.shares(topic)
	pl.add(shares, share{leaders: 1}, replicas[0])
	pl.add(shares, share{replicas: 1}, replicas...)
}

// Close keeps Grow and Resize from adding replicas to a broker.
func (pl *Planner) Close(id cluster.BrokerID) {
	if m := pl.byID[id]; m != nil {
		m.closed = true
	}
}

func (pl *Planner) shares(topic string) []share {
	shares, ok := pl.topics[topic]
	if !ok {
		shares = make([]share, len(pl.members))
		pl.topics[topic] = shares
	}
	return shares
}

// add skips brokers that the planner does not know.
func (pl *Planner) add(topic []share, n share, brokers ...cluster.BrokerID) {
	for _, id := range brokers {
		if m := pl.byID[id]; m != nil {
			m.share = share{m.replicas + n.replicas, m.leaders + n.leaders}
			topic[m.index] = share{topic[m.index].replicas + n.replicas, topic[m.index].leaders + n.leaders}
		}
	}
}

// cost ranks a broker. A lower one is better, and an earlier element weighs more.
type cost [4]int

func (c cost) compare(other cost) int { return slices.Compare(c[:], other[:]) }

func (pl *Planner) replicaCost(topic []share, replicas []cluster.BrokerID, m *member) cost {
	c := cost{2: topic[m.index].replicas, 3: m.replicas}
	for _, id := range replicas {
		if mate := pl.byID[id]; mate != nil && mate != m && mate.Rack == m.Rack {
			c[0]++
		}
	}
	if !m.Running {
		c[1] = 1
	}
	return c
}

func leaderCost(topic []share, m *member) cost { return cost{topic[m.index].leaders, m.leaders} }

// cheapest returns the allowed broker with the lowest cost, or nil.
func (pl *Planner) cheapest(price func(*member) (c cost, allowed bool)) (best *member) {
	pl.rand.Shuffle(len(pl.members), func(i, j int) { pl.members[i], pl.members[j] = pl.members[j], pl.members[i] })
	var lowest cost
	for _, m := range pl.members {
		if c, allowed := price(m); allowed && (best == nil || c.compare(lowest) < 0) {
			best, lowest = m, c
		}
	}
	return best
}

// Place returns the replicas of new partitions. At least one broker must be running.
// Brokers that are down get replicas too, but lead none.
func (pl *Planner) Place(topic string, partitions, factor int) [][]cluster.BrokerID {
	shares := pl.shares(topic)
	lists := make([][]cluster.BrokerID, partitions)
	for n := range lists {
		leader := pl.cheapest(func(m *member) (cost, bool) {
			c := leaderCost(shares, m)
			c[2] = m.replicas
			return c, m.Running
		})
		pl.add(shares, share{replicas: 1, leaders: 1}, leader.ID)
		lists[n] = []cluster.BrokerID{leader.ID}
	}
	for n := range lists {
		lists[n] = pl.grow(shares, lists[n], factor, true)
	}
	return lists
}

// Grow adds running brokers to a copy of a counted partition's replicas. It stops at
// factor, or when no broker is left.
func (pl *Planner) Grow(topic string, replicas []cluster.BrokerID, factor int) []cluster.BrokerID {
	return pl.grow(pl.shares(topic), slices.Clone(replicas), factor, false)
}

func (pl *Planner) grow(topic []share, replicas []cluster.BrokerID, factor int, downToo bool) []cluster.BrokerID {
	for len(replicas) < factor {
		best := pl.cheapest(func(m *member) (cost, bool) {
			return pl.replicaCost(topic, replicas, m), (m.Running || downToo) && !m.closed && !slices.Contains(replicas, m.ID)
		})
		if best == nil {
			break
		}
		pl.add(topic, share{replicas: 1}, best.ID)
		replicas = append(replicas, best.ID)
	}
	return replicas
}

// Partition is an existing partition.
type Partition struct {
	Topic    string
	Replicas []cluster.BrokerID // the preferred leader first
	ISR      []cluster.BrokerID
}

// Resize gives factor replicas to counted partitions, as far as brokers are running, and
// evens out their preferred leaders. It moves no replica that can stay.
func (pl *Planner) Resize(partitions []*Partition, factor int) {
	for _, p := range partitions {
		shares := pl.shares(p.Topic)
		pl.add(shares, share{leaders: -1}, p.Replicas[0])
		p.Replicas = pl.Grow(p.Topic, p.Replicas, factor)
		for len(p.Replicas) > factor {
			pl.shrink(shares, p)
		}
		pl.add(shares, share{leaders: 1}, p.Replicas[0])
	}
	// Each change lowers the imbalance, so this ends.
	for changed := true; changed; {
		changed = false
		for _, p := range partitions {
			changed = pl.prefer(pl.shares(p.Topic), p) || changed
		}
	}
}

func (pl *Planner) running(id cluster.BrokerID) bool {
	return pl.byID[id] != nil && pl.byID[id].Running
}

// shrink drops a replica that is down or lags if there is one, else the costliest.
func (pl *Planner) shrink(topic []share, p *Partition) {
	defects := func(id cluster.BrokerID) (n int) {
		if !pl.running(id) {
			n++
		}
		if !slices.Contains(p.ISR, id) {
			n++
		}
		return n
	}
	price := func(id cluster.BrokerID) (c cost) {
		if m := pl.byID[id]; m != nil {
			c = pl.replicaCost(topic, p.Replicas, m)
		}
		return c
	}
	worst := slices.MaxFunc(p.Replicas, func(a, b cluster.BrokerID) int {
		return cmp.Or(defects(a)-defects(b), price(a).compare(price(b)), slices.Index(p.Replicas, a)-slices.Index(p.Replicas, b))
	})
	p.Replicas = slices.DeleteFunc(p.Replicas, func(id cluster.BrokerID) bool { return id == worst })
	pl.add(topic, share{replicas: -1}, worst)
}

// prefer puts the running replica with the fewest leaders first, and reports a change.
func (pl *Planner) prefer(topic []share, p *Partition) bool {
	pl.add(topic, share{leaders: -1}, p.Replicas[0])
	best := 0
	for i, id := range p.Replicas {
		if pl.running(id) && (!pl.running(p.Replicas[best]) ||
			leaderCost(topic, pl.byID[id]).compare(leaderCost(topic, pl.byID[p.Replicas[best]])) < 0) {
			best = i
		}
	}
	p.Replicas = slices.Concat(p.Replicas[best:], p.Replicas[:best])
	pl.add(topic, share{leaders: 1}, p.Replicas[0])
	return best > 0
}
