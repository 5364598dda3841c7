package controller

import (
	"math/rand/v2"
	"slices"

	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/moves"
	"strandline/metadata/placement"
	"strandline/metadata/request"
)

// replicaLoad counts the replicas on each broker and in each log directory, including replicas placed earlier in the
// current request. Create a new replicaLoad for each request.
type replicaLoad struct {
	img     *image.Image
	rand    *rand.Rand
	added   map[cluster.DirectoryID]int // replicas that this request has placed in each directory
	planned *placement.Planner          // nil until a replica is placed
	limits  func() moves.ReplicaLimits
	counted placement.Capacity // nil until a replica is added
}

func (c *Controller) newReplicaLoad() *replicaLoad {
	return &replicaLoad{img: c.img, rand: c.cfg.Rand, limits: c.replicaLimits, added: map[cluster.DirectoryID]int{}}
}

// replicaLimits returns the replica limits that brokers have reported in heartbeats to
// this controller. For any other broker, the limit in its registration applies.
func (c *Controller) replicaLimits() moves.ReplicaLimits {
	limits := moves.ReplicaLimits{}
	for id, s := range c.sessions {
		limits[id] = s.replicaLimit
	}
	return limits
}

// capacity returns each broker's replica count and limit. The first call computes them.
func (l *replicaLoad) capacity() placement.Capacity {
	if l.counted == nil {
		l.counted = moves.Capacity(l.img, l.limits())
	}
	return l.counted
}

// reserveReplicas counts one new replica on each of the brokers. If any broker would exceed its replica limit, it
// reserves nothing and returns an error (N13).
func (l *replicaLoad) reserveReplicas(topic string, brokers []cluster.BrokerID) error {
	if len(brokers) == 0 {
		return nil
	}
	if short := l.capacity().Reserve(topic, brokers); short != nil {
		return l.replicaLimitError(len(brokers), short)
	}
	return nil
}

func (l *replicaLoad) replicaLimitError(newReplicas int, fullBrokers []cluster.BrokerID) error {
	return request.Refuse(request.ErrPolicyViolation, "The change adds %d replica(s). %s",
		newReplicas, l.capacity().ExplainShortage(fullBrokers))
}

// planner returns the planner of new replicas. The first call builds it from the image.
func (l *replicaLoad) planner() *placement.Planner {
	if l.planned == nil {
		l.planned = moves.Planner(l.img, l.capacity(), l.rand)
	}
	return l.planned
}

// pickDir returns the broker's log directory with the fewest replicas. It picks a cordoned one only if no other is
// online.
func (l *replicaLoad) pickDir(b *image.Broker) cluster.DirectoryID {
	usable := slices.DeleteFunc(slices.Clone(b.LogDirs), func(d cluster.DirectoryID) bool {
		return slices.Contains(b.OfflineDirs, d)
	})
	if open := slices.DeleteFunc(slices.Clone(usable), l.img.Cordoned); len(open) > 0 {
		usable = open
	}
	switch len(usable) {
	case 0:
		return cluster.DirectoryID{}
	case 1:
		return usable[0]
	}
	best := usable[0]
	for _, d := range usable[1:] {
		if l.img.ReplicasIn(d)+l.added[d] < l.img.ReplicasIn(best)+l.added[best] {
			best = d
		}
	}
	l.added[best]++
	return best
}
