package consumer

import (
	"cmp"
	"slices"

	"strandline/broker/group/roster"
	"strandline/internal/cluster"
)

// balancePassesMax limits the balancing passes over all topics. Balancing stops at the first pass that moves no
// partition, usually after a few.
const balancePassesMax = 64

type topicPartition struct {
	topic     cluster.TopicID
	partition int32
}

// uniformAssignor holds the state of one uniform assignment. It refers to subscribers by their
// index in id order.
type uniformAssignor struct {
	subscribers []subscriber
	partitions  map[cluster.TopicID]int32
	topics      []cluster.TopicID
	// readers has the sorted subscriber indexes of each topic.
	readers map[cluster.TopicID][]int
	// owner holds each partition's subscriber, or noSubscriber if it is unassigned.
	owner map[cluster.TopicID][]int
	// load counts each subscriber's partitions in total, and holds counts them by topic.
	load  []int
	holds []map[cluster.TopicID]int
}

const noSubscriber = -1

func assignUniformly(subscribers []subscriber, partitions map[cluster.TopicID]int32) []assignment {
	order := make([]int, len(subscribers))
	for i := range order {
		order[i] = i
	}
	slices.SortFunc(order, func(i, j int) int { return cmp.Compare(subscribers[i].id, subscribers[j].id) })
	u := newUniformAssignor(subscribers, order, partitions)
	if u.isHomogeneous() {
		u.assignHomogeneous()
	} else {
		u.keepCurrentAssignments()
		u.assignUnowned()
		u.balance()
		u.balanceTransitively()
		u.restorePreviousOwners()
	}
	targets := make([]assignment, len(subscribers))
	for i := range targets {
		targets[i] = assignment{}
	}
	for _, topic := range u.topics {
		for p, i := range u.owner[topic] {
			if i != noSubscriber {
				to := targets[order[i]]
				to[topic] = append(to[topic], int32(p))
			}
		}
	}
	return targets
}

func newUniformAssignor(subscribers []subscriber, order []int, partitions map[cluster.TopicID]int32) *uniformAssignor {
	u := &uniformAssignor{
		partitions: partitions,
		readers:    map[cluster.TopicID][]int{},
		owner:      map[cluster.TopicID][]int{},
		load:       make([]int, len(order)),
	}
	for i, at := range order {
		s := subscribers[at]
		u.subscribers = append(u.subscribers, s)
		u.holds = append(u.holds, map[cluster.TopicID]int{})
		for _, topic := range s.topics {
			u.readers[topic] = append(u.readers[topic], i)
		}
	}
	u.topics = roster.SortedTopics(u.readers)
	for _, topic := range u.topics {
		u.owner[topic] = slices.Repeat([]int{noSubscriber}, int(partitions[topic]))
	}
	return u
}

// isHomogeneous reports whether all subscribers read the same topics.
func (u *uniformAssignor) isHomogeneous() bool {
	for _, topic := range u.topics {
		if len(u.readers[topic]) != len(u.subscribers) {
			return false
		}
	}
	return true
}

// setOwner makes subscriber i the owner of a partition.
func (u *uniformAssignor) setOwner(tp topicPartition, i int) {
	if from := u.owner[tp.topic][tp.partition]; from != noSubscriber {
		u.load[from]--
		u.holds[from][tp.topic]--
	}
	u.owner[tp.topic][tp.partition] = i
	u.load[i]++
	u.holds[i][tp.topic]++
}

// eachCurrentPartition calls visit with the partitions that subscriber i already has and may keep.
func (u *uniformAssignor) eachCurrentPartition(i int, visit func(topicPartition)) {
	s := u.subscribers[i]
	for _, topic := range s.current.Topics() {
		if !s.subscribesTo(topic) {
			continue
		}
		for _, p := range s.current[topic] {
			if p >= 0 && p < u.partitions[topic] && u.owner[topic][p] == noSubscriber {
				visit(topicPartition{topic: topic, partition: p})
			}
		}
	}
}

// keepCurrentAssignments gives each subscriber its current partitions.
func (u *uniformAssignor) keepCurrentAssignments() {
	for i := range u.subscribers {
		u.eachCurrentPartition(i, func(at topicPartition) { u.setOwner(at, i) })
	}
}

// assignHomogeneous assigns partitions when all subscriptions are equal, so each member's quota
// is known. If the quotas are uneven, subscribers that already have more partitions get
// the larger ones.
func (u *uniformAssignor) assignHomogeneous() {
	total := 0
	for _, topic := range u.topics {
		total += int(u.partitions[topic])
	}
	each, larger := total/len(u.subscribers), total%len(u.subscribers)
	quota := slices.Repeat([]int{each}, len(u.subscribers))
	var small []int
	for i := range u.subscribers {
		has := 0
		u.eachCurrentPartition(i, func(topicPartition) { has++ })
		if has > each && larger > 0 {
			quota[i]++
			larger--
		} else {
			small = append(small, i)
		}
	}
	for _, i := range small[:larger] {
		quota[i]++
	}
	for i := range u.subscribers {
		u.eachCurrentPartition(i, func(at topicPartition) {
			if u.load[i] < quota[i] {
				u.setOwner(at, i)
			}
		})
	}
	next := 0
	for _, topic := range u.topics {
		for p, owner := range u.owner[topic] {
			if owner != noSubscriber {
				continue
			}
			for u.load[next] >= quota[next] {
				next++
			}
			u.setOwner(topicPartition{topic: topic, partition: int32(p)}, next)
		}
	}
}

// topicsByDemand sorts topics by partitions per subscriber, highest first, so that the most constrained come first.
func (u *uniformAssignor) topicsByDemand() []cluster.TopicID {
	return slices.SortedFunc(slices.Values(u.topics), func(a, b cluster.TopicID) int {
		// Cross-multiply to compare the fractions without dividing.
		more := cmp.Compare(int64(u.partitions[b])*int64(len(u.readers[a])),
			int64(u.partitions[a])*int64(len(u.readers[b])))
		return cmp.Or(more, cmp.Compare(len(u.readers[a]), len(u.readers[b])), roster.CompareTopics(a, b))
	})
}

// assignUnowned gives each unassigned partition to the subscriber with the fewest partitions.
func (u *uniformAssignor) assignUnowned() {
	least := u.newLoadHeap(1)
	for _, topic := range u.topicsByDemand() {
		least.reset(u.readers[topic])
		for p, owner := range u.owner[topic] {
			if owner != noSubscriber {
				continue
			}
			to := least.top()
			u.setOwner(topicPartition{topic: topic, partition: int32(p)}, to)
			least.fix(to)
		}
	}
}

// balance moves each topic's partitions from its most loaded subscriber to its
// least loaded one, until no move helps.
func (u *uniformAssignor) balance() {
	topics := u.topicsByDemand()
	most, least := u.newLoadHeap(-1), u.newLoadHeap(1)
	for range balancePassesMax {
		moved := false
		for _, topic := range topics {
			moved = u.balanceTopic(topic, most, least) || moved
		}
		if !moved {
			return
		}
	}
}

// balanceTransitively evens out partition counts through chains of moves, as far as possible. For example, if A has two
// more partitions than C and only B shares a topic with each, B takes one from A and C takes one from B.
func (u *uniformAssignor) balanceTransitively() {
	done := make([]bool, len(u.subscribers))
	for {
		order := make([]int, 0, len(u.subscribers))
		for i := range u.subscribers {
			order = append(order, i)
		}
		slices.SortFunc(order, func(a, b int) int { return cmp.Or(cmp.Compare(u.load[b], u.load[a]), cmp.Compare(a, b)) })
		// Searches run in order of decreasing load. A subscriber visited by a failed search cannot help a later search
		// either, so the searches share one visited set.
		clear(done)
		seen := map[cluster.TopicID]bool{}
		improved := false
		for _, from := range order {
			if improved = u.shiftPartitionToLessLoaded(from, done, seen); improved {
				break
			}
		}
		if !improved {
			return
		}
	}
}

// transferStep is one move in a chain of partition moves. It records the giving subscriber and the partition's topic.
type transferStep struct {
	from  int
	topic cluster.TopicID
}

// shiftPartitionToLessLoaded finds the shortest chain of moves from the given subscriber to one with two fewer
// partitions, and moves one partition along each link.
func (u *uniformAssignor) shiftPartitionToLessLoaded(
	from int, visitedSubscribers []bool, visitedTopics map[cluster.TopicID]bool,
) bool {
	if visitedSubscribers[from] {
		return false
	}
	visitedSubscribers[from] = true
	came := map[int]transferStep{}
	for queue := []int{from}; len(queue) > 0; queue = queue[1:] {
		i := queue[0]
		for _, topic := range u.topics {
			if visitedTopics[topic] || u.holds[i][topic] == 0 {
				continue
			}
			visitedTopics[topic] = true
			for _, to := range u.readers[topic] {
				if visitedSubscribers[to] {
					continue
				}
				visitedSubscribers[to] = true
				came[to] = transferStep{from: i, topic: topic}
				if u.load[from]-u.load[to] >= 2 {
					u.moveAlongPath(from, to, came)
					return true
				}
				queue = append(queue, to)
			}
		}
	}
	return false
}

// moveAlongPath moves a partition along each step of the path from one subscriber to another.
func (u *uniformAssignor) moveAlongPath(from, to int, stepInto map[int]transferStep) {
	for to != from {
		h := stepInto[to]
		u.setOwner(topicPartition{topic: h.topic, partition: u.partitionToMove(h.from, h.topic)}, to)
		to = h.from
	}
}

// partitionToMove picks which of an owner's partitions of a topic to give away.
func (u *uniformAssignor) partitionToMove(owner int, topic cluster.TopicID) int32 {
	var found int32
	for p, i := range u.owner[topic] {
		if i != owner {
			continue
		}
		if found = int32(p); !u.subscribers[owner].current.Has(topic, found) {
			break
		}
	}
	return found
}

// restorePreviousOwners gives partitions back to their previous owners, if that leaves the
// loads as even as they are.
func (u *uniformAssignor) restorePreviousOwners() {
	for i, s := range u.subscribers {
		for _, topic := range s.current.Topics() {
			if !s.subscribesTo(topic) {
				continue
			}
			for _, p := range s.current[topic] {
				if p >= 0 && p < u.partitions[topic] && u.load[u.owner[topic][p]] > u.load[i] {
					u.setOwner(topicPartition{topic: topic, partition: p}, i)
				}
			}
		}
	}
}

// balanceTopic moves a topic's partitions while an owner has at least two more partitions than another subscriber. It
// prefers to move partitions that the owner did not have in the previous assignment.
func (u *uniformAssignor) balanceTopic(
	topic cluster.TopicID, mostLoaded, leastLoaded *subscriberLoadHeap,
) (moved bool) {
	leastLoaded.reset(u.readers[topic])
	mostLoaded.reset(u.readers[topic])
	if u.load[mostLoaded.top()]-u.load[leastLoaded.top()] < 2 {
		return false
	}
	owned := map[int][]int32{}
	for _, before := range []bool{true, false} {
		for p, i := range u.owner[topic] {
			if u.subscribers[i].current.Has(topic, int32(p)) == before {
				owned[i] = append(owned[i], int32(p))
			}
		}
	}
	for !mostLoaded.empty() {
		from, to := mostLoaded.top(), leastLoaded.top()
		if u.load[from]-u.load[to] < 2 {
			return moved
		}
		has := owned[from]
		if len(has) == 0 {
			mostLoaded.pop()
			continue
		}
		p := has[len(has)-1]
		owned[from], owned[to] = has[:len(has)-1], append(owned[to], p)
		u.setOwner(topicPartition{topic: topic, partition: p}, to)
		moved = true
		for _, i := range []int{from, to} {
			mostLoaded.fix(i)
			leastLoaded.fix(i)
		}
	}
	return moved
}

// newLoadHeap returns a heap of subscribers by partition count: a min-heap if sign is 1, a max-heap if it is -1.
func (u *uniformAssignor) newLoadHeap(sign int) *subscriberLoadHeap {
	return &subscriberLoadHeap{load: u.load, sign: sign, at: slices.Repeat([]int{noSubscriber}, len(u.subscribers))}
}

// subscriberLoadHeap is a heap of subscribers by partition count. The lower index wins a tie.
type subscriberLoadHeap struct {
	load []int
	sign int
	list []int
	// at has each subscriber's position in list, or -1.
	at []int
}

func (h *subscriberLoadHeap) reset(list []int) {
	for _, i := range h.list {
		h.at[i] = noSubscriber
	}
	// A sorted list is a valid heap.
	h.list = append(h.list[:0], list...)
	slices.SortFunc(h.list, func(a, b int) int {
		return cmp.Or(h.sign*cmp.Compare(h.load[a], h.load[b]), cmp.Compare(a, b))
	})
	for at, i := range h.list {
		h.at[i] = at
	}
}

func (h *subscriberLoadHeap) empty() bool { return len(h.list) == 0 }
func (h *subscriberLoadHeap) top() int    { return h.list[0] }

func (h *subscriberLoadHeap) pop() {
	last := len(h.list) - 1
	h.swap(0, last)
	h.at[h.list[last]] = noSubscriber
	h.list = h.list[:last]
	if last > 0 {
		h.fix(h.list[0])
	}
}

// fix restores the heap order after subscriber i's partition count has changed.
func (h *subscriberLoadHeap) fix(i int) {
	at := h.at[i]
	if at == noSubscriber {
		return
	}
	for at > 0 && h.before(at, (at-1)/2) {
		h.swap(at, (at-1)/2)
		at = (at - 1) / 2
	}
	for {
		child := 2*at + 1
		if child+1 < len(h.list) && h.before(child+1, child) {
			child++
		}
		if child >= len(h.list) || !h.before(child, at) {
			return
		}
		h.swap(at, child)
		at = child
	}
}

func (h *subscriberLoadHeap) before(a, b int) bool {
	i, j := h.list[a], h.list[b]
	return cmp.Or(h.sign*cmp.Compare(h.load[i], h.load[j]), cmp.Compare(i, j)) < 0
}

func (h *subscriberLoadHeap) swap(a, b int) {
	h.list[a], h.list[b] = h.list[b], h.list[a]
	h.at[h.list[a]], h.at[h.list[b]] = a, b
}
