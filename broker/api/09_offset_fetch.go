package api

import (
	"context"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/image"
)

// offsetFetch reads committed offsets. Where nothing is committed the offset is
// -1, the leader epoch -1 and the metadata "", never null.
//
// Versions: v0 (for clients older than Kafka 4) and v1 have only per-partition errors. v2 can request all offsets, v5
// adds leader epochs, v7 can require stable offsets, v8 batches several groups, v9 identifies the KIP-848 member, and
// v10 uses topic ids.
func (h *Handler) offsetFetch(ctx context.Context, c call, req *kmsg.OffsetFetchRequest) *kmsg.OffsetFetchResponse {
	img := h.cfg.Cluster.Image()
	resp := kmsg.NewPtrOffsetFetchResponse()
	if req.Version >= 8 {
		type item = kmsg.OffsetFetchRequestGroup
		req.Groups = mergeDuplicates(req.Groups, func(g item) string { return g.Group }, func(g *item, later item) {
			g.Topics = unionOfTopics(g.Topics, later.Topics)
		})
		for i := range req.Groups {
			resp.Groups = append(resp.Groups,
				h.fetchGroupOffsets(ctx, c, img, req.Version, &req.Groups[i], req.RequireStable))
		}
		return resp
	}
	asked := kmsg.NewOffsetFetchRequestGroup()
	asked.Group, asked.MemberEpoch = req.Group, -1
	if req.Topics != nil {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	for i := range req.Topics {
		t := kmsg.NewOffsetFetchRequestGroupTopic()
		t.Topic, t.Partitions = req.Topics[i].Topic, req.Topics[i].Partitions
		asked.Topics = append(asked.Topics, t)
	}
	if req.Version < 2 && asked.Topics == nil {
		asked.Topics = []kmsg.OffsetFetchRequestGroupTopic{}
	}
	g := h.fetchGroupOffsets(ctx, c, img, req.Version, &asked, req.RequireStable)
	resp.ErrorCode, resp.Topics = g.ErrorCode, []kmsg.OffsetFetchResponseTopic{}
	if g.ErrorCode != codeNone && req.Version < 2 {
		resp.ErrorCode, g.Topics = codeNone, offsetFetchErrorTopics(asked.Topics, g.ErrorCode)
	}
	for i := range g.Topics {
		t := kmsg.NewOffsetFetchResponseTopic()
		t.Topic = g.Topics[i].Topic
		for _, p := range g.Topics[i].Partitions {
			t.Partitions = append(t.Partitions, kmsg.OffsetFetchResponseTopicPartition{
				Partition:   p.Partition,
				Offset:      p.Offset,
				LeaderEpoch: p.LeaderEpoch,
				Metadata:    p.Metadata,
				ErrorCode:   p.ErrorCode,
			})
		}
		resp.Topics = append(resp.Topics, t)
	}
	return resp
}

func (h *Handler) fetchGroupOffsets(
	ctx context.Context, c call, img *image.Image, version int16, asked *kmsg.OffsetFetchRequestGroup, requireStable bool,
) kmsg.OffsetFetchResponseGroup {
	answer := kmsg.NewOffsetFetchResponseGroup()
	answer.Group, answer.Topics = asked.Group, []kmsg.OffsetFetchResponseGroupTopic{}
	if answer.ErrorCode = h.authorize(c, access.Describe, access.Group, asked.Group); answer.ErrorCode != codeNone {
		return answer
	}
	req := group.OffsetFetchRequest{
		MemberID:      stringOrEmpty(asked.MemberID),
		MemberEpoch:   asked.MemberEpoch,
		RequireStable: requireStable,
		All:           asked.Topics == nil,
	}
	if version < 9 {
		req.MemberEpoch = -1
	}
	type item = kmsg.OffsetFetchRequestGroupTopic
	asked.Topics = mergeDuplicates(asked.Topics, func(t item) string { return t.Topic + string(t.TopicID[:]) },
		func(t *item, later item) { t.Partitions = append(t.Partitions, later.Partitions...) })
	unknown := map[int]int16{} // error codes, by the topic's index in the request
	for i := range asked.Topics {
		t := &asked.Topics[i]
		t.Partitions = distinct(t.Partitions)
		topic, code := h.permittedTopic(c, access.Describe, img, version >= 10, t.Topic, t.TopicID)
		if code == codeUnknownTopicID || code == codeTopicAuthorizationFailed {
			unknown[i] = code
			continue
		}
		p := group.FetchPartition{Topic: t.Topic}
		if code == codeNone {
			p.Topic, p.TopicID = topic.Name, topic.ID
		}
		for _, p.Partition = range t.Partitions {
			req.Partitions = append(req.Partitions, p)
		}
	}
	res, err := h.cfg.Groups.FetchOffsets(ctx, asked.Group, req)
	switch {
	case err != nil:
		answer.ErrorCode = h.groupErrorCode(9, asked.Group, err)
	case h.mayHaveLostGroupCoordination(img, asked.Group):
		answer.ErrorCode = codeNotCoordinator
	case res.AwaitsCut() && (version < 7 || req.All):
		// Consumers that know UNSTABLE_OFFSET_COMMIT get that instead: librdkafka soon gives up on a group's error.
		answer.ErrorCode = codeOf(group.ErrCoordinatorLoading)
	case req.All:
		answer.Topics = slices.DeleteFunc(allTopicOffsets(img, version, res.Offsets),
			func(t kmsg.OffsetFetchResponseGroupTopic) bool {
				return !h.rights(c).MayList(access.Describe, access.Topic, t.Topic)
			})
	default:
		answer.Topics = requestedTopicOffsets(asked.Topics, unknown, res.Offsets)
	}
	return answer
}

// requestedTopicOffsets builds the OffsetFetch response's topics in request order.
func requestedTopicOffsets(
	asked []kmsg.OffsetFetchRequestGroupTopic, errorCodeByTopicIndex map[int]int16, offsets []group.FetchedOffset,
) []kmsg.OffsetFetchResponseGroupTopic {
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(asked))
	for i := range asked {
		t := kmsg.NewOffsetFetchResponseGroupTopic()
		t.Topic, t.TopicID = asked[i].Topic, asked[i].TopicID
		t.Partitions = make([]kmsg.OffsetFetchResponseGroupTopicPartition, 0, len(asked[i].Partitions))
		code, bad := errorCodeByTopicIndex[i]
		for _, partition := range asked[i].Partitions {
			switch {
			case bad:
				t.Partitions = append(t.Partitions, noCommittedOffset(partition, code))
			case len(offsets) == 0: // unreachable: the coordinator returns an entry for each partition
				t.Partitions = append(t.Partitions, noCommittedOffset(partition, codeUnknownServerError))
			default:
				t.Partitions = append(t.Partitions, toOffsetFetchPartition(offsets[0]))
				offsets = offsets[1:]
			}
		}
		topics = append(topics, t)
	}
	return topics
}

// allTopicOffsets groups all of a group's offsets by topic. Version 10 cannot report topics
// whose id is unknown.
func allTopicOffsets(
	img *image.Image, version int16, offsets []group.FetchedOffset,
) []kmsg.OffsetFetchResponseGroupTopic {
	topics := []kmsg.OffsetFetchResponseGroupTopic{}
	for rest := offsets; len(rest) > 0; {
		name := rest[0].Topic
		n := slices.IndexFunc(rest, func(o group.FetchedOffset) bool { return o.Topic != name })
		if n < 0 {
			n = len(rest)
		}
		t := kmsg.NewOffsetFetchResponseGroupTopic()
		t.Topic = name
		topic, known := img.Topic(name)
		if known {
			t.TopicID = topic.ID
		}
		for _, o := range rest[:n] {
			t.Partitions = append(t.Partitions, toOffsetFetchPartition(o))
		}
		rest = rest[n:]
		if known || version < 10 {
			topics = append(topics, t)
		}
	}
	return topics
}

func offsetFetchErrorTopics(
	asked []kmsg.OffsetFetchRequestGroupTopic, code int16,
) []kmsg.OffsetFetchResponseGroupTopic {
	topics := make([]kmsg.OffsetFetchResponseGroupTopic, 0, len(asked))
	for i := range asked {
		t := kmsg.NewOffsetFetchResponseGroupTopic()
		t.Topic = asked[i].Topic
		for _, partition := range asked[i].Partitions {
			t.Partitions = append(t.Partitions, noCommittedOffset(partition, code))
		}
		topics = append(topics, t)
	}
	return topics
}

func noCommittedOffset(partition int32, code int16) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition:   partition,
		Offset:      int64(cluster.NoOffset),
		LeaderEpoch: int32(cluster.NoLeaderEpoch),
		Metadata:    new(""),
		ErrorCode:   code,
	}
}

func toOffsetFetchPartition(o group.FetchedOffset) kmsg.OffsetFetchResponseGroupTopicPartition {
	return kmsg.OffsetFetchResponseGroupTopicPartition{
		Partition:   o.Partition,
		Offset:      int64(o.Offset),
		LeaderEpoch: int32(o.LeaderEpoch),
		Metadata:    &o.Metadata,
		ErrorCode:   codeOf(o.Err),
	}
}
