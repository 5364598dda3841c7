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

// partitionWatch makes the group notice added partitions, which is normally the job of the leader that computed the
// assignment. It is on while there may be no such leader: after a load, a downgrade, or the restart of a static leader.
// The next rebalance turns it off, so an assignor that leaves partitions out on purpose causes no second one.
type partitionWatch struct {
	on bool
	// checked says that every partition was assigned at this version of the topics.
	checked bool
	version int64
}

// rebalanceIfWatchFindsPartition starts a rebalance if the watch is on and a partition is unassigned.
func (g *Group) rebalanceIfWatchFindsPartition(ev *eventEffects) {
	if !g.watch.on {
		return
	}
	version := g.cfg.Topics().Version()
	if g.watch.checked && g.watch.version == version {
		return
	}
	g.watch.checked, g.watch.version = true, version
	if g.hasUnassignedPartition() {
		ev.Causes = append(ev.Causes, group.RebalanceCause{Kind: group.PartitionUnassigned})
		g.prepareRebalance(ev)
	}
}

// hasUnassignedPartition reports whether a partition of a subscribed topic is in no member's assignment. It returns
// false if a subscription or an assignment is not in the consumers' format.
func (g *Group) hasUnassignedPartition() bool {
	if !g.topicsKnown {
		return false
	}
	assigned := map[group.PartitionName]bool{}
	for _, m := range g.members {
		var a kmsg.ConsumerMemberAssignment
		if len(m.assignment) > 0 && a.ReadFrom(m.assignment) != nil {
			return false
		}
		for _, t := range a.Topics {
			for _, p := range t.Partitions {
				assigned[group.PartitionName{Topic: t.Topic, Partition: p}] = true
			}
		}
	}
	topics := g.cfg.Topics()
	for topic := range g.topics {
		for p := range topics.PartitionCount(topic) {
			if !assigned[group.PartitionName{Topic: topic, Partition: p}] {
				return true
			}
		}
	}
	return false
}
