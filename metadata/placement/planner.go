package placement

import (
	"cmp"
	"math/rand/v2"
	"slices"

	"strandline/internal/cluster"
)

// Broker is a broker that can be given replicas.
type Broker struct {
	ID      cluster.BrokerID
	Rack    string
	Running bool
}

// share counts a broker's replicas and preferred leaders, of one topic or of all.
type share struct{ replicas, leaders int }

// member is a broker with its load over all topics.
type member struct {
	Broker
	share
	index  int // the broker's position in each topic's list of loads
	closed bool
}

// Planner places replicas on the brokers that have fewest. It counts its own choices, so
// each plan needs a new Planner. It is not safe for concurrent use.
type Planner struct {
	rand    *rand.Rand
	members []*member
	byID    map[cluster.BrokerID]*member
	topics  map[string][]share
	room    Room
	lookUp  func(topic string) [][]cluster.BrokerID
}

// New returns a planner for empty brokers. CountPartition adds what they already hold.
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

// CountBroker adds a broker's replicas and preferred leaders of all topics. Together with
// SetTopicLookup it replaces CountPartition, for a plan that concerns few of many topics.
func (pl *Planner) CountBroker(id cluster.BrokerID, replicas, leaders int) {
	pl.byID[id].share = share{replicas, leaders}
}

// LookUpTopics sets the function that returns the replicas of a topic's existing partitions.
func (pl *Planner) LookUpTopics(lookUp func(topic string) [][]cluster.BrokerID) { pl.lookUp = lookUp }

// Within keeps the planner within the brokers' limits. It adds its choices to room.
func (pl *Planner) Within(room Room) { pl.room = room }

// Close keeps Grow and Resize from adding replicas to a broker.
func (pl *Planner) Close(id cluster.BrokerID) {
	if m := pl.byID[id]; m != nil {
		m.closed = true
	}
}

func (pl *Planner) shares(topic string) []share {
	shares, ok := pl.topics[topic]
	if ok {
		return shares
	}
	shares = make([]share, len(pl.members))
	pl.topics[topic] = shares
	if pl.lookUp == nil {
		return shares
	}
	for _, replicas := range pl.lookUp(topic) {
		for at, id := range replicas {
			if m := pl.byID[id]; m != nil {
				shares[m.index].replicas++
				if at == 0 {
					shares[m.index].leaders++
				}
			}
		}
	}
	return shares
}

// add adds n to each broker's load, for the topic and in total. It skips unknown brokers.
func (pl *Planner) add(topic []share, n share, brokers ...cluster.BrokerID) {
	for _, id := range brokers {
		if m := pl.byID[id]; m != nil {
			m.share = share{m.replicas + n.replicas, m.leaders + n.leaders}
			topic[m.index] = share{topic[m.index].replicas + n.replicas, topic[m.index].leaders + n.leaders}
		}
	}
}

// cost ranks a broker. A lower one is better, and an earlier element weighs more.
type cost [5]int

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

// Place returns the replicas of new partitions, or nil if they do not all fit. At least one
// broker must be running. Brokers that are down get replicas too, but lead none.
func (pl *Planner) Place(topic string, partitions, factor int) [][]cluster.BrokerID {
	for _, place := range []func(string, [][]cluster.BrokerID, int){pl.placeEvenly, pl.placeByRoom} {
		lists := make([][]cluster.BrokerID, partitions)
		place(topic, lists, factor)
		if complete(lists, factor) {
			return lists
		}
		for _, list := range lists {
			pl.add(pl.shares(topic), share{leaders: -1}, list[:min(len(list), 1)]...)
			pl.hold(topic, -1, list...)
		}
	}
	return nil
}

// Lacking returns the brokers that cannot take one replica of each new partition.
func (pl *Planner) Lacking(topic string, partitions int) (short []cluster.BrokerID) {
	for _, m := range pl.members {
		if pl.room.Left(topic, m.ID) < partitions {
			short = append(short, m.ID)
		}
	}
	slices.Sort(short)
	return short
}

func complete(lists [][]cluster.BrokerID, factor int) bool {
	return !slices.ContainsFunc(lists, func(l []cluster.BrokerID) bool { return len(l) < factor })
}

// hold adds n replicas to each broker's used capacity. A negative n releases them.
func (pl *Planner) hold(topic string, n int, brokers ...cluster.BrokerID) {
	pl.add(pl.shares(topic), share{replicas: n}, brokers...)
	pl.room.Add(topic, n, brokers...)
}

func (pl *Planner) placeEvenly(topic string, lists [][]cluster.BrokerID, factor int) {
	for n := range lists {
		if lists[n] = pl.lead(topic, 0); lists[n] == nil {
			return
		}
	}
	for n := range lists {
		lists[n] = pl.grow(topic, lists[n], factor, true, 0)
	}
}

// placeByRoom prefers the brokers with the most room. An even share can fill the small
// brokers so early that too few remain for the last partitions.
func (pl *Planner) placeByRoom(topic string, lists [][]cluster.BrokerID, factor int) {
	for n := range lists {
		if lists[n] = pl.lead(topic, len(lists)-n); lists[n] == nil {
			return
		}
		lists[n] = pl.grow(topic, lists[n], factor, true, len(lists)-n)
	}
}

// withRoom makes a broker's lack of capacity for wanted replicas the most significant part
// of its cost. It returns false if the broker is full.
func (pl *Planner) withRoom(c cost, topic string, m *member, wanted int) (cost, bool) {
	left := pl.room.Left(topic, m.ID)
	return cost{max(wanted-left, 0), c[0], c[1], c[2], c[3]}, left > 0
}

// lead returns a new partition's leader as a list of one, or nil if no running broker has room.
func (pl *Planner) lead(topic string, wanted int) []cluster.BrokerID {
	shares := pl.shares(topic)
	leader := pl.cheapest(func(m *member) (cost, bool) {
		c := leaderCost(shares, m)
		c[2] = m.replicas
		c, fits := pl.withRoom(c, topic, m, wanted)
		return c, fits && m.Running
	})
	if leader == nil {
		return nil
	}
	pl.add(shares, share{leaders: 1}, leader.ID)
	pl.hold(topic, 1, leader.ID)
	return []cluster.BrokerID{leader.ID}
}

// Grow adds running brokers to a copy of a counted partition's replicas. It stops at
// factor, or when no broker with room is left.
func (pl *Planner) Grow(topic string, replicas []cluster.BrokerID, factor int) []cluster.BrokerID {
	return pl.grow(topic, slices.Clone(replicas), factor, false, 0)
}

func (pl *Planner) grow(topic string, replicas []cluster.BrokerID, factor int, downToo bool, wanted int) []cluster.BrokerID {
	shares := pl.shares(topic)
	for len(replicas) < factor {
		best := pl.cheapest(func(m *member) (cost, bool) {
			c, fits := pl.withRoom(pl.replicaCost(shares, replicas, m), topic, m, wanted)
			return c, fits && (m.Running || downToo) && !m.closed && !slices.Contains(replicas, m.ID)
		})
		if best == nil {
			break
		}
		pl.hold(topic, 1, best.ID)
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

// Resize gives factor replicas to counted partitions, as far as brokers are running and have
// room, and evens out their preferred leaders. It moves no replica that can stay.
func (pl *Planner) Resize(partitions []*Partition, factor int) {
	grown := make([][]cluster.BrokerID, len(partitions))
	for n, p := range partitions {
		grown[n] = pl.Grow(p.Topic, p.Replicas, factor)
	}
	if !complete(grown, factor) { // an even spread has filled the small brokers too early
		for n, p := range partitions {
			pl.hold(p.Topic, -1, grown[n][len(p.Replicas):]...)
		}
		for n, p := range partitions {
			grown[n] = pl.grow(p.Topic, slices.Clone(p.Replicas), factor, false, len(partitions)-n)
		}
	}
	for n, p := range partitions {
		shares := pl.shares(p.Topic)
		pl.add(shares, share{leaders: -1}, p.Replicas[0])
		p.Replicas = grown[n]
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
