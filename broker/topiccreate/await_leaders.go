package topiccreate

import (
	"context"
	"sync"
	"time"

	"strandline/internal/cluster"
	"strandline/internal/peer"
	"strandline/metadata/request"
)

// awaitLeadersTimeout is how long a CreateTopics or CreatePartitions response waits for the new leaders to be ready.
// After that, clients get a retriable error until the replicas are open.
const awaitLeadersTimeout = time.Second

const awaitLeadersMethod = "topics.settle"

type awaitLeadersRequest struct {
	Topics []string `json:"topics"`
}

// topicsWithNewPartitions returns the topics to which a request has added partitions.
func topicsWithNewPartitions(req request.Request, result request.Result) (names []string) {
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

// awaitAllLeaders waits until every active broker knows the topics and has become leader of the partitions assigned to
// it.
func (s *Submitter) awaitAllLeaders(ctx context.Context, topics []string) {
	if len(topics) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, awaitLeadersTimeout)
	defer cancel()
	var asking sync.WaitGroup
	for _, b := range s.cfg.Metadata.Image().Brokers() {
		if b.Active() && b.ID != s.cfg.Self {
			// The creation is committed, so a failed call only costs a client a retry.
			asking.Go(func() {
				_, _ = peer.CallBroker[struct{}](ctx, s.cfg.Mesh, b.ID, awaitLeadersMethod, awaitLeadersRequest{topics})
			})
		}
	}
	s.awaitLeadership(ctx, topics)
	asking.Wait()
}

// handleAwaitLeaders answers the call that awaitAllLeaders makes on another broker.
func (s *Submitter) handleAwaitLeaders(
	ctx context.Context, _ peer.Identity, req awaitLeadersRequest,
) (struct{}, error) {
	ctx, cancel := context.WithTimeout(ctx, awaitLeadersTimeout)
	defer cancel()
	err := s.cfg.Metadata.CatchUp(ctx)
	if err == nil {
		s.awaitLeadership(ctx, req.Topics)
	}
	return struct{}{}, err
}

// awaitLeadership waits until this broker leads its partitions of the topics.
func (s *Submitter) awaitLeadership(ctx context.Context, topics []string) {
	for _, name := range topics {
		topic, ok := s.cfg.Metadata.Image().Topic(name)
		if !ok {
			continue // the topic was deleted meanwhile
		}
		for p := range topic.Partitions {
			if !s.cfg.AwaitLeadership(ctx, cluster.TopicPartition{Topic: topic.ID, Partition: int32(p)}) {
				return
			}
		}
	}
}
