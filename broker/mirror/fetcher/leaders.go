package fetcher

import (
	"context"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/internal/cluster"
)

// firstMetadataWithReliableEpochs is the first version whose leader epochs are never stale after a reassignment.
const firstMetadataWithReliableEpochs = 9

// sourceLeader says where to fetch a partition.
type sourceLeader struct {
	broker  int32
	epoch   int32           // -1 if unknown
	topicID cluster.TopicID // zero if the source has no topic ids
}

// leaderTable is the outcome of one Metadata request. It never changes.
type leaderTable struct {
	requestedAt time.Time
	replaced    chan struct{} // closed once a later table exists
	client      sourceClient

	err         error
	topicErrors map[string]error
	leaders     map[partitionKey]sourceLeader // by the topic's name
	leading     map[int32]bool                // the brokers in leaders
}

func (t *leaderTable) load(ctx context.Context, topics []string) error {
	req := kmsg.NewPtrMetadataRequest()
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	ctx, cancel := context.WithTimeout(ctx, maxMetadataInterval) // the next request goes to another broker
	defer cancel()
	raw, err := t.client.request(ctx, anyBroker, req)
	if err != nil && ctx.Err() != nil {
		return fmt.Errorf("the source did not answer within %v", maxMetadataInterval)
	} else if err != nil {
		return err
	}
	resp := raw.(*kmsg.MetadataResponse)
	t.topicErrors = map[string]error{}
	t.leaders = map[partitionKey]sourceLeader{}
	t.leading = map[int32]bool{}
	for _, topic := range resp.Topics {
		if topic.Topic == nil {
			continue
		}
		t.topicErrors[*topic.Topic] = kerr.ErrorForCode(topic.ErrorCode)
		for _, p := range topic.Partitions {
			if resp.Version < firstMetadataWithReliableEpochs {
				p.LeaderEpoch = -1
			}
			t.leaders[partitionKey{topic: *topic.Topic, partition: p.Partition}] = sourceLeader{
				p.Leader, p.LeaderEpoch, topic.TopicID,
			}
			t.leading[p.Leader] = true
		}
	}
	return nil
}

func (t *leaderTable) find(c *copier) (sourceLeader, error) {
	leader, ok := t.leaders[c.nameKey()]
	switch {
	case t.err != nil:
		return leader, t.err
	case t.topicErrors[c.topic] != nil:
		return leader, t.topicErrors[c.topic]
	case !ok:
		return leader, kerr.UnknownTopicOrPartition
	case leader.broker < 0:
		return leader, kerr.LeaderNotAvailable
	}
	return leader, nil
}
