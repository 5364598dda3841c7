package api

import (
	"cmp"
	"context"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/broker/partition"
	"strandline/broker/queue"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

type (
	shareOffsetsTopic     = kmsg.DescribeShareGroupOffsetsResponseGroupTopic
	shareOffsetsPartition = kmsg.DescribeShareGroupOffsetsResponseGroupTopicPartition
)

// describeShareGroupOffsets returns the start offset of each partition that the share groups consume.
//
// Versions: v1 adds the lag, which requires offset lookups at each partition's leader.
func (h *Handler) describeShareGroupOffsets(
	ctx context.Context, c call, req *kmsg.DescribeShareGroupOffsetsRequest,
) *kmsg.DescribeShareGroupOffsetsResponse {
	img := h.cfg.Cluster.Image()
	resp := kmsg.NewPtrDescribeShareGroupOffsetsResponse()
	type item = kmsg.DescribeShareGroupOffsetsRequestGroup
	req.Groups = mergeDuplicates(req.Groups, func(g item) string { return g.GroupID }, func(g *item, later item) {
		g.Topics = unionOfTopics(g.Topics, later.Topics)
	})
	resp.Groups = make([]kmsg.DescribeShareGroupOffsetsResponseGroup, len(req.Groups))
	starts, ends := h.newOffsetLookup(partition.EarliestTimestamp), h.newOffsetLookup(partition.LatestTimestamp)
	var lags []func()
	for i, asked := range req.Groups {
		g := &resp.Groups[i]
		g.GroupID = asked.GroupID
		if g.ErrorCode = h.authorizeShareGroupDescribe(c, g.GroupID); g.ErrorCode != codeNone ||
			(asked.Topics != nil && len(asked.Topics) == 0) {
			continue
		}
		stored, err := h.cfg.ShareGroups.Queues(ctx, g.GroupID)
		if err != nil {
			g.ErrorCode, g.ErrorMessage = h.groupErrorCode(req.Key(), g.GroupID, err), new(messageOf(err))
			continue
		}
		queues := make(map[cluster.TopicPartition]group.Queue, len(stored))
		for _, q := range stored {
			queues[cluster.TopicPartition{Topic: q.Topic, Partition: q.Partition}] = q.Queue
		}
		if asked.Topics == nil {
			asked.Topics = h.authorizedSharePartitions(c, img, stored)
		}
		for _, t := range asked.Topics {
			topic, out := h.newShareOffsetsTopic(c, img, t)
			g.Topics = append(g.Topics, out)
			for j := range out.Partitions {
				p := &out.Partitions[j]
				q, ok := queues[cluster.TopicPartition{Topic: out.TopicID, Partition: p.Partition}]
				if !ok || !hasPartition(topic, p.Partition) {
					continue
				}
				p.StartOffset, p.LeaderEpoch = int64(q.Start), int32(max(q.LeaderEpoch, 0))
				if req.Version >= 1 && q.Start >= 0 {
					start, end := starts.lookUp(ctx, topic, p.Partition), ends.lookUp(ctx, topic, p.Partition)
					lags = append(lags, func() { setLag(p, q, start, end) })
				}
			}
		}
	}
	var asking sync.WaitGroup
	asking.Go(func() { h.forwardListOffsets(ctx, offsetLookupVersion, starts.leaders) })
	h.forwardListOffsets(ctx, offsetLookupVersion, ends.leaders)
	asking.Wait()
	for _, set := range lags {
		set()
	}
	return resp
}

// authorizedSharePartitions lists a share group's partitions by topic, omitting topics that the client may not
// describe.
func (h *Handler) authorizedSharePartitions(
	c call, img *image.Image, queues []group.StoredQueue,
) (topics []kmsg.DescribeShareGroupOffsetsRequestGroupTopic) {
	for _, q := range queues {
		t, ok := img.TopicByID(q.Topic)
		if !ok || !h.rights(c).MayList(access.Describe, access.Topic, t.Name) {
			continue
		}
		if len(topics) == 0 || topics[len(topics)-1].Topic != t.Name {
			topics = append(topics, kmsg.DescribeShareGroupOffsetsRequestGroupTopic{Topic: t.Name})
		}
		last := &topics[len(topics)-1]
		last.Partitions = append(last.Partitions, q.Partition)
	}
	return topics
}

// newShareOffsetsTopic builds a topic's response entry with no offsets filled in yet. An unknown topic is no error.
func (h *Handler) newShareOffsetsTopic(
	c call, img *image.Image, asked kmsg.DescribeShareGroupOffsetsRequestGroupTopic,
) (*image.Topic, shareOffsetsTopic) {
	out := shareOffsetsTopic{Topic: asked.Topic}
	topic, code := h.permittedTopic(c, access.Describe, img, false, asked.Topic, [16]byte{})
	if code == codeNone {
		out.TopicID = topic.ID
	}
	for _, n := range asked.Partitions {
		p := shareOffsetsPartition{Partition: n, StartOffset: int64(cluster.NoOffset), Lag: -1}
		if code == codeTopicAuthorizationFailed {
			p.ErrorCode, p.ErrorMessage = code, defaultErrorMessage(code)
		}
		out.Partitions = append(out.Partitions, p)
	}
	return topic, out
}

// setLag sets a share partition's lag, excluding records deleted from the log since its state was last saved.
func setLag(p *shareOffsetsPartition, q group.Queue, start, end *kmsg.ListOffsetsResponseTopicPartition) {
	p.ErrorCode = cmp.Or(end.ErrorCode, start.ErrorCode)
	p.ErrorMessage = defaultErrorMessage(p.ErrorCode)
	if p.ErrorCode == codeNone {
		q = queue.NewTrimmed(q, cluster.Offset(start.Offset)).Stored()
		p.StartOffset, p.Lag = int64(q.Start), q.Lag(cluster.Offset(end.Offset))
	}
}

// defaultErrorMessage is Kafka's message for a code; nil for codeNone.
func defaultErrorMessage(code int16) *string {
	if code == codeNone {
		return nil
	}
	return new(kerr.TypedErrorForCode(code).Description)
}

// offsetLookupVersion is the version of ListOffsets that offsetLookup sends.
const offsetLookupVersion = 7

// offsetLookup looks up either the high watermarks or the log start offsets of partitions, and caches the results.
type offsetLookup struct {
	h         *Handler
	results   map[cluster.TopicPartition]*kmsg.ListOffsetsResponseTopicPartition
	leaders   forwardedOffsetRequests
	timestamp int64
}

func (h *Handler) newOffsetLookup(timestamp int64) *offsetLookup {
	return &offsetLookup{
		h:         h,
		timestamp: timestamp,
		results:   map[cluster.TopicPartition]*kmsg.ListOffsetsResponseTopicPartition{},
	}
}

// lookUp returns a pointer to a partition's offset result. For a partition led by another broker, the result is filled
// in only when forwardListOffsets runs on o.leaders.
func (o *offsetLookup) lookUp(
	ctx context.Context, t *image.Topic, partitionIndex int32,
) *kmsg.ListOffsetsResponseTopicPartition {
	tp := cluster.TopicPartition{Topic: t.ID, Partition: partitionIndex}
	if result := o.results[tp]; result != nil {
		return result
	}
	result := new(emptyListOffsetsResult(partitionIndex, codeLeaderNotAvailable))
	o.results[tp] = result
	item := kmsg.ListOffsetsRequestTopicPartition{
		Partition:          partitionIndex,
		CurrentLeaderEpoch: int32(cluster.NoLeaderEpoch),
		Timestamp:          o.timestamp,
	}
	switch leader := t.Partitions[partitionIndex].Leader; {
	case leader == cluster.BrokerID(o.h.cfg.Broker.NodeID):
		result.ErrorCode = codeNone
		o.h.listOffset(ctx, &kmsg.ListOffsetsRequest{Version: offsetLookupVersion, ReplicaID: -1}, t, &item, result)
	case leader != cluster.NoBroker && o.h.cfg.AskLeader != nil:
		req := o.leaders.add(t, partitionIndex, result)
		req.ReplicaID = -1
		req.Topics = append(req.Topics, kmsg.ListOffsetsRequestTopic{
			Topic:      t.Name,
			Partitions: []kmsg.ListOffsetsRequestTopicPartition{item},
		})
	}
	return result
}
