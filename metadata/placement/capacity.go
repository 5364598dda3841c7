package placement

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"strandline/internal/cluster"
)

// ReplicaUsage is how many replicas a broker holds, and how many it may hold.
type ReplicaUsage struct{ Held, Limit int }

// Capacity has the usage of each broker that has a replica limit. Replicas of internal topics
// do not count, and always fit. A nil Capacity has no limits.
type Capacity map[cluster.BrokerID]ReplicaUsage

// Remaining returns how many more replicas of a topic a broker takes.
func (c Capacity) Remaining(topic string, id cluster.BrokerID) int {
	if f, limited := c[id]; limited && !cluster.IsInternalTopic(topic) {
		return max(f.Limit-f.Held, 0)
	}
	return math.MaxInt32
}

// Add counts n replicas of a topic on each of the brokers. n may be negative.
func (c Capacity) Add(topic string, n int, brokers ...cluster.BrokerID) {
	if cluster.IsInternalTopic(topic) {
		return
	}
	for _, id := range brokers {
		if f, limited := c[id]; limited {
			c[id] = ReplicaUsage{f.Held + n, f.Limit}
		}
	}
}

// Reserve reserves one replica for each entry in brokers, which may repeat. If they do not all fit, it
// reserves nothing and returns the brokers that lack capacity.
func (c Capacity) Reserve(topic string, brokers []cluster.BrokerID) (fullBrokers []cluster.BrokerID) {
	wanted := map[cluster.BrokerID]int{}
	for _, id := range brokers {
		wanted[id]++
	}
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		if wanted[id] > c.Remaining(topic, id) {
			fullBrokers = append(fullBrokers, id)
		}
	}
	if fullBrokers == nil {
		c.Add(topic, 1, brokers...)
	}
	return fullBrokers
}

// ExplainShortage returns sentences that state the limits of brokers that lack room, and the remedy.
func (c Capacity) ExplainShortage(fullBrokers []cluster.BrokerID) string {
	const most = 5
	var fills []string
	for _, id := range fullBrokers[:min(len(fullBrokers), most)] {
		fills = append(fills, fmt.Sprintf("broker %d holds %d and its limit is %d", id, c[id].Held, c[id].Limit))
	}
	if len(fullBrokers) > most {
		fills = append(fills, fmt.Sprintf("%d more brokers lack room", len(fullBrokers)-most))
	}
	return "The replicas do not fit: " + strings.Join(fills, "; ") +
		". Add a broker, or restart with a higher limit of open files (ulimit -n). " +
		"broker.replicas.max overrides the limit. Otherwise delete topics that you no longer need."
}
