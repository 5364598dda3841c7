package sim

import (
	"context"
	"fmt"
	"time"

	"strandline/cmd/serve"
	"strandline/integration/kit/history"
	"strandline/metadata/cluster"
	"strandline/metadata/image"
)

const observeEvery = 25 * time.Millisecond

// observed is what the history holds of one partition's metadata.
type observed struct {
	state     *image.Partition
	published cluster.Offset
}

// observe records what clients cannot see: when and by which epoch segments are published.
func (c *Cluster) observe(ctx context.Context) {
	seen := map[string]*observed{}
	var index uint64
	for ; ctx.Err() == nil; time.Sleep(observeEvery) {
		for _, m := range c.machines {
			node := m.readyNode()
			if node == nil || node.Image().Index() <= index {
				continue
			}
			img := node.Image()
			index = img.Index()
			for topic := range img.Topics() {
				if len(topic.Partitions) > 1 {
					continue // a predecessor of the workload's topic
				}
				if seen[topic.Name] == nil {
					seen[topic.Name] = &observed{}
				}
				c.observeTopic(m, node, topic, seen[topic.Name])
			}
		}
	}
}

func (m *machine) readyNode() *serve.Node {
	if p := m.process.Load(); p != nil && p.ctx.Err() == nil {
		return p.node.Load()
	}
	return nil
}

// observeTopic reads the catalog after the image. Whatever the catalog lacks then is
// published under the image's leader epoch or a later one.
func (c *Cluster) observeTopic(m *machine, node *serve.Node, topic *image.Topic, seen *observed) {
	tp, state := cluster.TopicPartition{Topic: topic.ID}, topic.Partitions[0]
	if seen.state == nil || state.PartitionEpoch > seen.state.PartitionEpoch {
		seen.state = state
		summary, _ := node.Catalog().Summary(tp)
		text := fmt.Sprintf("leader %d, epoch %d/%d, replicas %v, ISR %v, ELR %v, last known %v",
			state.Leader, state.LeaderEpoch, state.PartitionEpoch, state.Replicas, state.ISR, state.ELR, state.LastKnownELR)
		m.process.Load().logger.Info("STATE of " + topic.Name + ": " + text)
		c.history.Add(history.Event{
			Kind: history.TierEnd, Partition: topic.Name, Node: m.id, Epoch: int32(state.LeaderEpoch), End: int64(summary.RemoteEnd), Text: text,
		})
	}
	if summary, _ := node.Catalog().Summary(tp); summary.RemoteEnd <= seen.published {
		return
	}
	for s, err := range node.Catalog().Live(tp, seen.published) {
		if err != nil {
			return // the node is closing
		}
		seen.published = s.End
		c.history.Add(history.Event{Kind: history.Published, Partition: topic.Name, Epoch: int32(s.StartEpoch), Offset: int64(s.Base), End: int64(s.End)})
	}
}
