package serve

import (
	"context"
	"sync"
	"time"

	"strandline/metadata/cluster"
	"strandline/metadata/peer"
	"strandline/metadata/request"
)

// settleMax bounds how long the answer to a creation waits for the brokers. After
// that, clients get a retriable error until the replicas are open.
const settleMax = time.Second

const settleMethod = "topics.settle"

type settleRequest struct {
	Topics []string `json:"topics"`
}

// grownTopics returns the topics to which a request has added partitions.
func grownTopics(req request.Request, result request.Result) (names []string) {
	switch req := req.(type) {
	case request.CreateTopics:
		created, _ := result.(request.CreateTopicsResult)
		for _, topic := range created.Topics {
			if topic.Err == nil && !req.ValidateOnly {
				names = append(names, topic.Name)
			}
		}
	case request.CreatePartitions:
		outcomes, ok := result.(request.Outcomes)
		for i, topic := range req.Topics {
			if ok && outcomes.Errs[i] == nil && !req.ValidateOnly {
				names = append(names, topic.Name)
			}
		}
	}
	return names
}

// settle waits until every active broker knows the topics and leads its partitions of them.
func (n *Node) settle(ctx context.Context, topics []string) {
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, settleMax)
	defer cancel()
	var asking sync.WaitGroup
	for _, b := range n.meta.Image().Brokers() {
		if to, ok := n.brokerEndpoint(b.ID); ok && b.Active() && int32(b.ID) != n.cfg.Broker.NodeID {
			// The creation is committed, so a failed call only costs a client a retry.
			asking.Go(func() { _, _ = peer.Call[struct{}](ctx, n.mesh, to, settleMethod, settleRequest{topics}) })
		}
	}
	for _, name := range topics {
		n.awaitLeadership(ctx, name)
	}
	asking.Wait()
}

// offerSettling answers the calls that settle makes on other brokers.
func (n *Node) offerSettling() {
	peer.Handle(n.mesh, settleMethod, peer.InterBroker, func(ctx context.Context, _ peer.Identity, req settleRequest) (struct{}, error) {
		ctx, cancel := context.WithTimeout(ctx, settleMax)
		defer cancel()
		if err := n.meta.CatchUp(ctx); err != nil {
			return struct{}{}, err
		}
		for _, name := range req.Topics {
			n.awaitLeadership(ctx, name)
		}
		return struct{}{}, nil
	})
}

// awaitLeadership waits until this broker leads its partitions of a topic.
func (n *Node) awaitLeadership(ctx context.Context, name string) {
	topic, ok := n.meta.Image().Topic(name)
	if !ok {
		return // deleted meanwhile
	}
	tick := time.NewTicker(200 * time.Microsecond)
	defer tick.Stop()
	for p := range topic.Partitions {
		for !n.replicas.LeadershipApplied(cluster.TopicPartition{Topic: topic.ID, Partition: int32(p)}) {
			select {
			case <-tick.C:
			case <-ctx.Done():
				return
			}
		}
	}
}
