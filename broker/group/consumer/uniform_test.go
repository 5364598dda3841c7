package consumer

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"pgregory.net/rapid"

	"strandline/internal/cluster"
)

// The heap keeps the right subscriber on top as loads change.
func TestLoadHeap(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		n := rapid.IntRange(1, 20).Draw(t, "n")
		load := rapid.SliceOfN(rapid.IntRange(0, 9), n, n).Draw(t, "load")
		sign := rapid.SampledFrom([]int{1, -1}).Draw(t, "sign")
		u := &uniformAssignor{load: load, subscribers: make([]subscriber, n)}
		h := u.newLoadHeap(sign)
		for range 3 {
			in := map[int]bool{}
			var list []int
			for i := range n {
				if rapid.Bool().Draw(t, "in") {
					in[i], list = true, append(list, i)
				}
			}
			h.reset(list)
			for range rapid.IntRange(0, 30).Draw(t, "steps") {
				if h.empty() {
					break
				}
				if rapid.IntRange(0, 5).Draw(t, "step") == 0 {
					delete(in, h.top())
					h.pop()
				} else {
					i := rapid.IntRange(0, n-1).Draw(t, "who")
					load[i] = rapid.IntRange(0, 9).Draw(t, "load")
					h.fix(i)
				}
				first := noSubscriber
				for i := range n {
					if in[i] && (first == noSubscriber || sign*load[i] < sign*load[first]) {
						first = i
					}
				}
				require.Equal(t, first == noSubscriber, h.empty())
				if first != noSubscriber {
					require.Equal(t, first, h.top())
				}
			}
		}
	})
}

// scattered draws subscribers with some partitions assigned and the rest
// unassigned.
func scattered(t *rapid.T) (*uniformAssignor, party) {
	p := party{partitions: drawTopics(t)}
	p.draw(t, false)
	order := make([]int, len(p.subscribers))
	for i := range order {
		order[i] = i
	}
	u := newUniformAssignor(p.subscribers, order, p.partitions)
	for _, topic := range u.topics {
		few := u.readers[topic][:rapid.IntRange(1, len(u.readers[topic])).Draw(t, "few")]
		for n := range p.partitions[topic] {
			if rapid.IntRange(0, 2).Draw(t, "owned") > 0 {
				u.setOwner(topicPartition{topic: topic, partition: n}, rapid.SampledFrom(few).Draw(t, "owner"))
			}
		}
	}
	return u, p
}

// Each unassigned partition goes to the subscriber that then has the fewest.
func TestHandOut(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u, p := scattered(t)
		had := map[topicPartition]int{}
		for _, topic := range u.topics {
			for n, i := range u.owner[topic] {
				had[topicPartition{topic, int32(n)}] = i
			}
		}
		load := append([]int{}, u.load...)
		u.assignUnowned()
		previous := cluster.TopicID{}
		for k, topic := range u.topicsByDemand() {
			if k > 0 {
				before := float64(p.partitions[previous]) / float64(len(u.readers[previous]))
				now := float64(p.partitions[topic]) / float64(len(u.readers[topic]))
				require.GreaterOrEqual(t, before, now)
			}
			previous = topic
			for n, i := range u.owner[topic] {
				if had[topicPartition{topic, int32(n)}] != noSubscriber {
					require.Equal(t, had[topicPartition{topic, int32(n)}], i)
					continue
				}
				least := u.readers[topic][0]
				for _, r := range u.readers[topic] {
					if load[r] < load[least] {
						least = r
					}
				}
				require.Equal(t, least, i)
				load[i]++
			}
		}
		require.Equal(t, load, u.load)
	})
}

// After balancing, no partition could move to a subscriber with at least two
// fewer. A donor keeps its previous partitions if it can.
func TestBalance(t *testing.T) {
	rapid.Check(t, func(t *rapid.T) {
		u, _ := scattered(t)
		u.assignUnowned()
		total := 0
		for _, n := range u.load {
			total += n
		}
		u.balance()
		for _, topic := range u.topics {
			for n, i := range u.owner[topic] {
				require.NotEqual(t, noSubscriber, i)
				total--
				for _, r := range u.readers[topic] {
					require.Less(t, u.load[i]-u.load[r], 2, "%s-%d", nameOf(topic), n)
				}
			}
		}
		require.Zero(t, total)
	})
	// Of two topics' worth, what is new to a goes.
	topic := idOf("t", 0)
	targets := assign(Uniform, []subscriber{
		{id: "a", topics: []cluster.TopicID{topic}, current: assignment{topic: {1, 3}}},
		{id: "b", topics: []cluster.TopicID{topic, idOf("u", 0)}},
	}, map[cluster.TopicID]int32{topic: 4, idOf("u", 0): 1})
	require.Equal(t, assignment{topic: {1, 3}}, targets[0])
}

// manyToOne is many that come to a member that has everything, each with topics
// of its own.
func manyToOne() party {
	p := party{partitions: map[cluster.TopicID]int32{}}
	first := subscriber{id: "first", current: assignment{}}
	for i := range 60 {
		topic := idOf(fmt.Sprintf("t%02d", i), 0)
		p.partitions[topic] = 200
		first.topics = append(first.topics, topic)
		first.current[topic] = partitionRange(0, 200)
	}
	p.subscribers = append(p.subscribers, first)
	for i := range 300 {
		p.subscribers = append(p.subscribers, subscriber{
			id:      fmt.Sprintf("m%03d", i),
			topics:  first.topics[i%31 : i%31+30],
			current: assignment{},
		})
	}
	return p
}

func TestManyComeToOne(t *testing.T) {
	p := manyToOne()
	targets := p.uniformly()
	p.check(t, targets)
	for i, target := range targets {
		require.InDelta(t, 12000/301, countOf(target), 1, p.subscribers[i].id)
	}
}

// Partitions go in bulk, not one search each.
func BenchmarkManyComeToOne(b *testing.B) {
	p := manyToOne()
	for b.Loop() {
		p.uniformly()
	}
}
