package placement

import (
	"fmt"
	"maps"
	"math"
	"slices"
	"strings"

	"strandline/internal/cluster"
)

// Fill is how many replicas a broker holds, and how many it may hold.
type Fill struct{ Held, Limit int }

// Room has the usage of each broker that has a replica limit. Replicas of internal topics
// do not count, and always fit. A nil Capacity has no limits.
type Room map[cluster.BrokerID]Fill

// Left returns how many more replicas of a topic a broker takes.
func (r Room) Left(topic string, id cluster.BrokerID) int {
	if f, limited := r[id]; limited && !cluster.InternalTopic(topic) {
		return max(f.Limit-f.Held, 0)
	}
	return math.MaxInt32
}

// Add counts n replicas of a topic on each of the brokers. n may be negative.
func (r Room) Add(topic string, n int, brokers ...cluster.BrokerID) {
	if cluster.InternalTopic(topic) {
		return
	}
	for _, id := range brokers {
		if f, limited := r[id]; limited {
			r[id] = Fill{f.Held + n, f.Limit}
		}
	}
}

// Take counts a replica for each time that a broker is named, if all of them fit. Otherwise
// it counts none, and returns the brokers that lack room.
func (r Room) Take(topic string, brokers []cluster.BrokerID) (short []cluster.BrokerID) {
	wanted := map[cluster.BrokerID]int{}
	for _, id := range brokers {
		wanted[id]++
	}
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		if wanted[id] > r.Left(topic, id) {
			short = append(short, id)
		}
	}
	if short == nil {
		r.Add(topic, 1, brokers...)
	}
	return short
}

// Explain returns sentences that state the limits of brokers that lack room, and the remedy.
func (r Room) Explain(short []cluster.BrokerID) string {
	const most = 5
	var fills []string
	for _, id := range short[:min(len(short), most)] {
		fills = append(fills, fmt.Sprintf("broker %d holds %d and its limit is %d", id, r[id].Held, r[id].Limit))
	}
	if len(short) > most {
		fills = append(fills, fmt.Sprintf("%d more brokers lack room", len(short)-most))
	}
	return "The replicas do not fit: " + strings.Join(fills, "; ") + ". Delete topics, add a broker, or restart with a higher " +
		"limit of open files (ulimit -n). broker.replicas.max overrides the limit."
}
