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

// brokerLoad counts a broker's replicas and preferred leaders, of one topic or of all.
type brokerLoad struct{ replicas, leaders int }

// brokerWithLoad is a broker with its load over all topics.
type brokerWithLoad struct {
	Broker
	brokerLoad
	index  int // the broker's position in each topic's list of loads
	closed bool
}

// Planner places new replicas on the brokers with the fewest replicas. It includes its earlier placements in the
// counts, so each plan needs a new Planner. It is not safe for concurrent use.
type Planner struct {
	rand    *rand.Rand
	members []*brokerWithLoad
	byID    map[cluster.BrokerID]*brokerWithLoad
	topics  map[string][]brokerLoad
	room    Capacity
	lookUp  func(topic string) [][]cluster.BrokerID
}

// New returns a planner that assumes the brokers have no replicas. Use AddExistingPartition to add their existing
// replicas.
func New(brokers []Broker, tieBreaker *rand.Rand) *Planner {
	pl := &Planner{rand: tieBreaker, byID: map[cluster.BrokerID]*brokerWithLoad{}, topics: map[string][]brokerLoad{}}
	for i, b := range brokers {
		pl.byID[b.ID] = &brokerWithLoad{Broker: b, index: i}
		pl.members = append(pl.members, pl.byID[b.ID])
	}
	return pl
}

// AddExistingPartition adds an existing partition. Its first replica is the preferred leader.
func (pl *Planner) AddExistingPartition(topic string, replicas []cluster.BrokerID) {
	shares := pl.topicLoads(topic)
	pl.addLoad(shares, brokerLoad{leaders: 1}, replicas[0])
	pl.addLoad(shares, brokerLoad{replicas: 1}, replicas...)
}

// SetBrokerLoad sets a broker's total numbers of replicas and preferred leaders. Use it with SetTopicLookup, instead of
// calling AddExistingPartition for every partition, when the plan involves only a few topics.
func (pl *Planner) SetBrokerLoad(id cluster.BrokerID, replicas, leaders int) {
	pl.byID[id].brokerLoad = brokerLoad{replicas, leaders}
}

// SetTopicLookup sets the function that returns the replicas of a topic's existing partitions.
func (pl *Planner) SetTopicLookup(lookUp func(topic string) [][]cluster.BrokerID) { pl.lookUp = lookUp }

// SetCapacity sets the brokers' replica limits. The planner updates capacity as it places replicas.
func (pl *Planner) SetCapacity(capacity Capacity) { pl.room = capacity }

// ExcludeBroker keeps Grow and ChangeReplicationFactor from adding replicas to a broker.
func (pl *Planner) ExcludeBroker(id cluster.BrokerID) {
	if m := pl.byID[id]; m != nil {
		m.closed = true
	}
}

func (pl *Planner) topicLoads(topic string) []brokerLoad {
	shares, ok := pl.topics[topic]
	if ok {
		return shares
	}
	shares = make([]brokerLoad, len(pl.members))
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

// addLoad adds n to each broker's load, for the topic and in total. It skips unknown brokers.
func (pl *Planner) addLoad(topic []brokerLoad, n brokerLoad, brokers ...cluster.BrokerID) {
	for _, id := range brokers {
		if m := pl.byID[id]; m != nil {
			m.brokerLoad = brokerLoad{m.replicas + n.replicas, m.leaders + n.leaders}
			topic[m.index] = brokerLoad{topic[m.index].replicas + n.replicas, topic[m.index].leaders + n.leaders}
		}
	}
}

// placementCost ranks a broker as the place for a replica. Costs are compared element by element, and lower is better.
type placementCost [5]int

func (c placementCost) compare(other placementCost) int { return slices.Compare(c[:], other[:]) }

func (pl *Planner) replicaCost(topic []brokerLoad, replicas []cluster.BrokerID, m *brokerWithLoad) placementCost {
	c := placementCost{2: topic[m.index].replicas, 3: m.replicas}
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

func leaderCost(topic []brokerLoad, m *brokerWithLoad) placementCost {
	return placementCost{topic[m.index].leaders, m.leaders}
}

// lowestCostBroker returns the allowed broker with the lowest cost, or nil.
func (pl *Planner) lowestCostBroker(
	price func(*brokerWithLoad) (c placementCost, allowed bool),
) (best *brokerWithLoad) {
	pl.rand.Shuffle(len(pl.members), func(i, j int) { pl.members[i], pl.members[j] = pl.members[j], pl.members[i] })
	var lowest placementCost
	for _, m := range pl.members {
		if c, allowed := price(m); allowed && (best == nil || c.compare(lowest) < 0) {
			best, lowest = m, c
		}
	}
	return best
}

// Place returns the replicas of new partitions, or nil if they do not all fit. At least one
// broker must be running. Brokers that are down get replicas too, but lead none.
func (pl *Planner) Place(topic string, partitions, replicationFactor int) [][]cluster.BrokerID {
	for _, place := range []func(string, [][]cluster.BrokerID, int){pl.placeEvenly, pl.placeByCapacity} {
		lists := make([][]cluster.BrokerID, partitions)
		place(topic, lists, replicationFactor)
		if fullyReplicated(lists, replicationFactor) {
			return lists
		}
		for _, list := range lists {
			pl.addLoad(pl.topicLoads(topic), brokerLoad{leaders: -1}, list[:min(len(list), 1)]...)
			pl.reserveCapacity(topic, -1, list...)
		}
	}
	return nil
}

// BrokersWithoutCapacity returns the brokers that cannot take one replica of each new partition.
func (pl *Planner) BrokersWithoutCapacity(topic string, partitions int) (fullBrokers []cluster.BrokerID) {
	for _, m := range pl.members {
		if pl.room.Remaining(topic, m.ID) < partitions {
			fullBrokers = append(fullBrokers, m.ID)
		}
	}
	slices.Sort(fullBrokers)
	return fullBrokers
}

func fullyReplicated(lists [][]cluster.BrokerID, factor int) bool {
	return !slices.ContainsFunc(lists, func(l []cluster.BrokerID) bool { return len(l) < factor })
}

// reserveCapacity adds n replicas to each broker's used capacity. A negative n releases them.
func (pl *Planner) reserveCapacity(topic string, n int, brokers ...cluster.BrokerID) {
	pl.addLoad(pl.topicLoads(topic), brokerLoad{replicas: n}, brokers...)
	pl.room.Add(topic, n, brokers...)
}

func (pl *Planner) placeEvenly(topic string, lists [][]cluster.BrokerID, factor int) {
	for n := range lists {
		if lists[n] = pl.chooseLeader(topic, 0); lists[n] == nil {
			return
		}
	}
	for n := range lists {
		lists[n] = pl.addReplicas(topic, lists[n], factor, true, 0)
	}
}

// placeByCapacity places replicas on the brokers with the most remaining capacity first. It is the fallback for
// placeEvenly, which can fill the brokers with low limits so early that too few brokers remain for the last partitions.
func (pl *Planner) placeByCapacity(topic string, lists [][]cluster.BrokerID, factor int) {
	for n := range lists {
		if lists[n] = pl.chooseLeader(topic, len(lists)-n); lists[n] == nil {
			return
		}
		lists[n] = pl.addReplicas(topic, lists[n], factor, true, len(lists)-n)
	}
}

// addCapacityCost prepends to c, as its most significant element, how many of replicasToPlace would not fit on the
// broker. It returns false if the broker is full.
func (pl *Planner) addCapacityCost(
	c placementCost, topic string, m *brokerWithLoad, replicasToPlace int,
) (placementCost, bool) {
	left := pl.room.Remaining(topic, m.ID)
	return placementCost{max(replicasToPlace-left, 0), c[0], c[1], c[2], c[3]}, left > 0
}

// chooseLeader returns a new partition's leader as a list of one, or nil if no running broker has room.
func (pl *Planner) chooseLeader(topic string, partitionsLeft int) []cluster.BrokerID {
	shares := pl.topicLoads(topic)
	leader := pl.lowestCostBroker(func(m *brokerWithLoad) (placementCost, bool) {
		c := leaderCost(shares, m)
		c[2] = m.replicas
		c, fits := pl.addCapacityCost(c, topic, m, partitionsLeft)
		return c, fits && m.Running
	})
	if leader == nil {
		return nil
	}
	pl.addLoad(shares, brokerLoad{leaders: 1}, leader.ID)
	pl.reserveCapacity(topic, 1, leader.ID)
	return []cluster.BrokerID{leader.ID}
}

// Grow returns a copy of replicas, extended with running brokers until it has factor entries or no
// broker has capacity left. The planner's load must already include the partition.
func (pl *Planner) Grow(topic string, replicas []cluster.BrokerID, factor int) []cluster.BrokerID {
	return pl.addReplicas(topic, slices.Clone(replicas), factor, false, 0)
}

func (pl *Planner) addReplicas(
	topic string, replicas []cluster.BrokerID, replicationFactor int, allowDownBrokers bool, partitionsLeft int,
) []cluster.BrokerID {
	shares := pl.topicLoads(topic)
	for len(replicas) < replicationFactor {
		best := pl.lowestCostBroker(func(m *brokerWithLoad) (placementCost, bool) {
			c, fits := pl.addCapacityCost(pl.replicaCost(shares, replicas, m), topic, m, partitionsLeft)
			return c, fits && (m.Running || allowDownBrokers) && !m.closed && !slices.Contains(replicas, m.ID)
		})
		if best == nil {
			break
		}
		pl.reserveCapacity(topic, 1, best.ID)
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

// ChangeReplicationFactor changes the replication factor of the partitions to factor, as far as running brokers have
// capacity, and balances their preferred leaders. The planner's load must already include the partitions. Existing
// replicas stay where possible.
func (pl *Planner) ChangeReplicationFactor(partitions []*Partition, factor int) {
	grown := make([][]cluster.BrokerID, len(partitions))
	for n, p := range partitions {
		grown[n] = pl.Grow(p.Topic, p.Replicas, factor)
	}
	if !fullyReplicated(grown, factor) { // even placement filled some brokers too early; retry by remaining capacity
		for n, p := range partitions {
			pl.reserveCapacity(p.Topic, -1, grown[n][len(p.Replicas):]...)
		}
		for n, p := range partitions {
			grown[n] = pl.addReplicas(p.Topic, slices.Clone(p.Replicas), factor, false, len(partitions)-n)
		}
	}
	for n, p := range partitions {
		shares := pl.topicLoads(p.Topic)
		pl.addLoad(shares, brokerLoad{leaders: -1}, p.Replicas[0])
		p.Replicas = grown[n]
		for len(p.Replicas) > factor {
			pl.removeOneReplica(shares, p)
		}
		pl.addLoad(shares, brokerLoad{leaders: 1}, p.Replicas[0])
	}
	// Each change lowers the imbalance, so this ends.
	for changed := true; changed; {
		changed = false
		for _, p := range partitions {
			changed = pl.choosePreferredLeader(pl.topicLoads(p.Topic), p) || changed
		}
	}
}

func (pl *Planner) running(id cluster.BrokerID) bool {
	return pl.byID[id] != nil && pl.byID[id].Running
}

// removeOneReplica removes one replica: one that is down or lagging if possible, otherwise the one with the highest
// placement cost.
func (pl *Planner) removeOneReplica(topic []brokerLoad, p *Partition) {
	defects := func(id cluster.BrokerID) (n int) {
		if !pl.running(id) {
			n++
		}
		if !slices.Contains(p.ISR, id) {
			n++
		}
		return n
	}
	price := func(id cluster.BrokerID) (c placementCost) {
		if m := pl.byID[id]; m != nil {
			c = pl.replicaCost(topic, p.Replicas, m)
		}
		return c
	}
	worst := slices.MaxFunc(p.Replicas, func(a, b cluster.BrokerID) int {
		return cmp.Or(defects(a)-defects(b), price(a).compare(price(b)),
			slices.Index(p.Replicas, a)-slices.Index(p.Replicas, b))
	})
	p.Replicas = slices.DeleteFunc(p.Replicas, func(id cluster.BrokerID) bool { return id == worst })
	pl.addLoad(topic, brokerLoad{replicas: -1}, worst)
}

// choosePreferredLeader rotates p.Replicas so that the running broker with the fewest preferred leaderships is first.
// It reports whether the order changed.
func (pl *Planner) choosePreferredLeader(topic []brokerLoad, p *Partition) bool {
	pl.addLoad(topic, brokerLoad{leaders: -1}, p.Replicas[0])
	best := 0
	for i, id := range p.Replicas {
		if pl.running(id) && (!pl.running(p.Replicas[best]) ||
			leaderCost(topic, pl.byID[id]).compare(leaderCost(topic, pl.byID[p.Replicas[best]])) < 0) {
			best = i
		}
	}
	p.Replicas = slices.Concat(p.Replicas[best:], p.Replicas[:best])
	pl.addLoad(topic, brokerLoad{leaders: 1}, p.Replicas[0])
	return best > 0
}
