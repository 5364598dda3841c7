package sim

import (
	"fmt"
	"slices"

	"strandline/broker/partition"
	"strandline/integration/kit/chaos"
	"strandline/integration/kit/history"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/metadata/watch"
)

var _ chaos.Controlled = (*Cluster)(nil)

// Metadata implements chaos.Controlled.
func (c *Cluster) Metadata(node int32) watch.Watch {
	if n := c.machines[node-1].readyNode(); n != nil {
		return n.Metadata()
	}
	return nil
}

// Replica returns a ready node's replica of a topic's first partition.
func (c *Cluster) Replica(node int32, topic string) (*partition.Partition, error) {
	return c.machines[node-1].readyNode().Replica(topic, 0)
}

// observeMoves judges each change of a partition that a node sees on its own.
func (c *Cluster) observeMoves(_ *image.Image, d *image.Delta) {
	for _, change := range d.Topics {
		for _, n := range change.Partitions {
			tp := cluster.TopicPartition{Topic: change.New.ID, Partition: n}
			_, old, known := d.From.Partition(tp)
			if p := change.New.Partitions[n]; known && p.PartitionEpoch == old.PartitionEpoch+1 {
				if harm := harmOf(d, tp, old, p); harm != "" {
					c.history.Add(history.Event{
						Kind:      history.Harmed,
						Partition: change.New.Name,
						Text:      fmt.Sprintf("%s: %+v became %+v", harm, *old, *p),
					})
				}
			}
		}
	}
}

// harmOf names the promise about moves that a change breaks, or returns "".
func harmOf(d *image.Delta, tp cluster.TopicPartition, old, p *image.Partition) string {
	was, wasOwn := d.From.MoveStartedByController(tp)
	move, own := d.To.MoveStartedByController(tp)
	listed := slices.ContainsFunc(d.From.Movement().Moving, func(m request.Move) bool { return m.Partition == tp })
	completed := wasOwn && !p.Reassigning() && slices.Equal(p.Replicas, was.To)
	switch {
	case slices.ContainsFunc(p.Replicas, func(id cluster.BrokerID) bool {
		return !slices.Contains(old.Replicas, id) && d.From.Movement().IsDrained(id) && d.To.Movement().IsDrained(id)
	}):
		return "a drained broker got a replica"
	case own && (len(move.To) != len(move.From) || racksOf(d.To, move.To) < racksOf(d.To, move.From)):
		return "a move has fewer replicas or racks than its origin"
	case own && !listed && (old.Reassigning() || old.Leader == cluster.NoBroker):
		return "a move began in a partition that is offline, or that a client reassigns"
	case completed && (p.Leader == cluster.NoBroker || len(p.ISR) < int(p.MinISR)):
		return "a move ended below the min ISR"
	case completed && slices.ContainsFunc(p.Replicas, func(id cluster.BrokerID) bool {
		return slices.Contains(old.Adding, id) && !slices.Contains(p.ISR, id)
	}):
		return "a move ended before its new replica was in sync"
	}
	return ""
}

func racksOf(img *image.Image, replicas []cluster.BrokerID) int {
	racks := map[string]bool{}
	for _, id := range replicas {
		if b, ok := img.Broker(id); ok {
			racks[b.Rack] = true
		}
	}
	return len(racks)
}
