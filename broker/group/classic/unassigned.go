package classic

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
)

// Topics tells a group how many partitions the cluster's topics have. Its answers never change.
type Topics interface {
	// PartitionCount returns 0 if the topic does not exist.
	PartitionCount(topic string) int32
	// Version differs between two Topics whose partition counts differ.
	Version() int64
}

// partitionWatch makes the group notice added partitions. Clients leave that to the leader that computed the
// assignment, which looks every few minutes or never. Each rebalance resets the watch, so an assignor that leaves
// partitions out on purpose causes no second one.
type partitionWatch struct {
	// on says that any unassigned partition counts, because there may be no such leader: after a load, a downgrade, or
	// the restart of a static leader.
	on bool
	// counts has the partition counts of the subscribed topics when the join completed. The leader may have computed its
	// assignment before any later partition was added.
	counts map[string]int32
	// checked says that the watch found nothing at this version of the topics.
	checked bool
	version int64
}

// notePartitionCounts makes the watch notice the partitions that are added from now on.
func (g *Group) notePartitionCounts() {
	if !g.cfg.RebalancesOnGrowth {
		return
	}
	topics := g.cfg.Topics()
	g.watch.counts = make(map[string]int32, len(g.topics))
	for topic := range g.topics {
		g.watch.counts[topic] = topics.PartitionCount(topic)
	}
}

// rebalanceIfWatchFindsPartition starts a rebalance if a partition that the watch covers is unassigned.
func (g *Group) rebalanceIfWatchFindsPartition(ev *eventEffects) {
	if g.state != group.Stable || (!g.watch.on && len(g.watch.counts) == 0) {
		return
	}
	topics := g.cfg.Topics()
	if g.watch.checked && g.watch.version == topics.Version() {
		return
	}
	g.watch.checked, g.watch.version = true, topics.Version()
	if (g.watch.on && g.hasUnassignedPartition()) || g.hasUnassignedAddedPartition(topics) {
		ev.Causes = append(ev.Causes, group.RebalanceCause{Kind: group.PartitionUnassigned})
		g.prepareRebalance(ev)
	}
}

// hasUnassignedAddedPartition reports whether a partition that was added after the join is in no member's assignment.
// A topic that was created after the join is the leader's business, until the leader has assigned some of it.
func (g *Group) hasUnassignedAddedPartition(topics Topics) bool {
	var assigned assignedPartitions
	for topic, before := range g.watch.counts {
		count := topics.PartitionCount(topic)
		if count <= before {
			continue
		}
		if assigned == nil {
			assigned = g.assignedPartitions()
		}
		if assigned == nil {
			return false
		}
		if (before > 0 || len(assigned[topic]) > 0) && assigned.lacksAny(topic, before, count) {
			return true
		}
	}
	return false
}

// hasUnassignedPartition reports whether a partition of a subscribed topic is in no member's assignment. It returns
// false if a subscription or an assignment is not in the consumers' format.
func (g *Group) hasUnassignedPartition() bool {
	assigned := g.assignedPartitions()
	if assigned == nil {
		return false
	}
	topics := g.cfg.Topics()
	for topic := range g.topics {
		if assigned.lacksAny(topic, 0, topics.PartitionCount(topic)) {
			return true
		}
	}
	return false
}

// assignedPartitions holds the partitions in the members' assignments, by topic.
type assignedPartitions map[string]map[int32]bool

// assignedPartitions returns nil if a subscription or an assignment is not in the consumers' format.
func (g *Group) assignedPartitions() assignedPartitions {
	if !g.topicsKnown {
		return nil
	}
	assigned := assignedPartitions{}
	for _, m := range g.members {
		var a kmsg.ConsumerMemberAssignment
		if len(m.assignment) > 0 && a.ReadFrom(m.assignment) != nil {
			return nil
		}
		for _, t := range a.Topics {
			if assigned[t.Topic] == nil {
				assigned[t.Topic] = map[int32]bool{}
			}
			for _, p := range t.Partitions {
				assigned[t.Topic][p] = true
			}
		}
	}
	return assigned
}

// lacksAny reports whether a partition from first up to, but not including, end is unassigned.
func (a assignedPartitions) lacksAny(topic string, first, end int32) bool {
	for p := first; p < end; p++ {
		if !a[topic][p] {
			return true
		}
	}
	return false
}
