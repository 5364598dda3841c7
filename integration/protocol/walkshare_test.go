package protocol

import (
	"cmp"
	"slices"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func shareJoining(id string, topics ...string) *kmsg.ShareGroupHeartbeatRequest {
	return &kmsg.ShareGroupHeartbeatRequest{
		Version:              1,
		GroupID:              id,
		MemberID:             "member",
		RackID:               new("rack"),
		SubscribedTopicNames: topics,
	}
}

// shareAssigned has a member join, and returns its next heartbeat once it has partitions.
// Apache Kafka assigns them in a later heartbeat.
func (w *world) shareAssigned(id, topic string) *kmsg.ShareGroupHeartbeatRequest {
	req := shareJoining(id, topic)
	require.True(w.t, w.await(func() bool {
		resp := ask[*kmsg.ShareGroupHeartbeatResponse](w.c, req)
		same(w.t, nil, resp.ErrorCode)
		req.MemberEpoch = resp.MemberEpoch
		return len(resp.Assignment.TopicPartitions) > 0
	}))
	return req
}

func shareHeartbeat(
	joined bool, change func(*world, *kmsg.ShareGroupHeartbeatRequest),
) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		topic, _ := w.topic()
		req := shareJoining(w.group(), topic)
		if joined {
			req = w.shareAssigned(req.GroupID, topic)
		}
		change(w, req)
		return req
	}
}

type shareChange = kmsg.ShareGroupHeartbeatRequest

var shareHeartbeatRow = walkRow{scenarios: []scenario{
	{
		name: "the first",
		ask:  shareHeartbeat(false, func(_ *world, r *shareChange) { r.SubscribedTopicNames = []string{"no-such-topic"} }),
	},
	{
		name: "the next", ask: shareHeartbeat(true, func(*world, *shareChange) {}),
		mean: func(_ *world, resp kmsg.Response) {
			r := resp.(*kmsg.ShareGroupHeartbeatResponse)
			r.MemberEpoch = min(r.MemberEpoch, 1) // Apache Kafka needs one more epoch
			slices.Sort(r.Assignment.TopicPartitions[0].Partitions)
		},
	},
	{name: "of an epoch to come", ask: shareHeartbeat(true, func(_ *world, r *shareChange) { r.MemberEpoch = 9 })},
	{name: "that leaves", ask: shareHeartbeat(true, func(_ *world, r *shareChange) { r.MemberEpoch = -1 })},
	{name: "a stranger's", ask: shareHeartbeat(true, func(_ *world, r *shareChange) { r.MemberID = "stranger" })},
	{name: "in no such group", ask: shareHeartbeat(false, func(_ *world, r *shareChange) { r.MemberEpoch = 3 })},
	{name: "of no epoch", ask: shareHeartbeat(false, func(_ *world, r *shareChange) { r.MemberEpoch = -2 })},
	{name: "no group id", ask: shareHeartbeat(false, func(_ *world, r *shareChange) { r.GroupID = "" })},
	{name: "no member id", ask: shareHeartbeat(false, func(_ *world, r *shareChange) { r.MemberID = "" })},
	{
		name: "no subscription",
		ask:  shareHeartbeat(false, func(_ *world, r *shareChange) { r.SubscribedTopicNames = []string{} }),
	},
	{name: "to a classic group", ask: shareHeartbeat(false, func(w *world, r *shareChange) { w.member(r.GroupID, "t") })},
}}

// ofShareGroup asks about a group that prepare has made of a new id and a new topic.
func ofShareGroup(
	prepare func(w *world, id, topic string), request func(id, topic string) kmsg.Request,
) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		topic, _ := w.topic()
		id := w.group()
		prepare(w, id, topic)
		return request(id, topic)
	}
}

func noShareGroup(*world, string, string)          {}
func busyShareGroup(w *world, id, topic string)    { w.shareAssigned(id, topic) }
func classicShareGroup(w *world, id, topic string) { w.member(id, topic) }

func resetShareGroup(w *world, id, topic string) {
	resp := ask[*kmsg.AlterShareGroupOffsetsResponse](w.c, resetting(1)(id, topic))
	same(w.t, nil, cmp.Or(resp.ErrorCode, resp.Topics[0].Partitions[0].ErrorCode))
}

func describingShare(id, _ string) kmsg.Request {
	return &kmsg.ShareGroupDescribeRequest{GroupIDs: []string{id}, IncludeAuthorizedOperations: true}
}

var shareDescribeRow = walkRow{scenarios: []scenario{
	{
		name: "one with a member", ask: ofShareGroup(busyShareGroup, describingShare),
		mean: func(_ *world, resp kmsg.Response) {
			g := &resp.(*kmsg.ShareGroupDescribeResponse).Groups[0]
			g.GroupEpoch, g.AssignmentEpoch, g.Members[0].MemberEpoch = 0, g.AssignmentEpoch-g.GroupEpoch,
				g.Members[0].MemberEpoch-g.GroupEpoch
			slices.Sort(g.Members[0].Assignment.TopicPartitions[0].Partitions)
		},
	},
	{name: "an empty one", ask: ofShareGroup(resetShareGroup, describingShare)},
	{name: "none", ask: ofShareGroup(noShareGroup, describingShare)},
	{name: "a classic one", ask: ofShareGroup(classicShareGroup, describingShare)},
	{
		name: "no group id",
		ask:  ofShareGroup(noShareGroup, func(string, string) kmsg.Request { return describingShare("", "") }),
	},
}}

func startOffsets(suffix string, partitions ...int32) func(id, topic string) kmsg.Request {
	return func(id, topic string) kmsg.Request {
		g := kmsg.DescribeShareGroupOffsetsRequestGroup{GroupID: id}
		if partitions != nil {
			g.Topics = []kmsg.DescribeShareGroupOffsetsRequestGroupTopic{{Topic: topic + suffix, Partitions: partitions}}
		}
		return &kmsg.DescribeShareGroupOffsetsRequest{Version: 1, Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{g}}
	}
}

var describeShareOffsetsRow = walkRow{scenarios: []scenario{
	{name: "all", ask: ofShareGroup(resetShareGroup, startOffsets(""))},
	{name: "one", ask: ofShareGroup(resetShareGroup, startOffsets("", 1))},
	{name: "an undecided start", ask: ofShareGroup(busyShareGroup, startOffsets("", 1))},
	{name: "a partition without state", ask: ofShareGroup(resetShareGroup, startOffsets("", 0))},
	{name: "no such topic", ask: ofShareGroup(resetShareGroup, startOffsets("-not", 1))},
	{name: "no such group", ask: ofShareGroup(noShareGroup, startOffsets(""))},
}}

func resetting(partition int32) func(id, topic string) kmsg.Request {
	return func(id, topic string) kmsg.Request {
		return &kmsg.AlterShareGroupOffsetsRequest{GroupID: id, Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{
				Topic:      topic,
				Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{Partition: partition, StartOffset: 1}},
			},
		}}
	}
}

func startsAfter(w *world) any {
	resp := ask[*kmsg.DescribeShareGroupOffsetsResponse](w.c, startOffsets("", 1)(w.names[1], w.names[0]))
	p := resp.Groups[0].Topics[0].Partitions[0]
	return []int64{p.StartOffset, p.Lag}
}

var alterShareOffsetsRow = walkRow{scenarios: []scenario{
	{name: "of a new group", after: startsAfter, ask: ofShareGroup(noShareGroup, resetting(1))},
	{name: "of one with a member", after: startsAfter, ask: ofShareGroup(busyShareGroup, resetting(1))},
	{name: "of a classic group", ask: ofShareGroup(classicShareGroup, resetting(1))},
	{name: "no such partition", ask: ofShareGroup(noShareGroup, resetting(7))},
	{
		name: "no such topic",
		ask:  ofShareGroup(noShareGroup, func(id, topic string) kmsg.Request { return resetting(1)(id, topic+"-not") }),
	},
	{
		name: "no group id",
		ask:  ofShareGroup(noShareGroup, func(_, topic string) kmsg.Request { return resetting(1)("", topic) }),
	},
}}

func deletingStarts(id, topic string) kmsg.Request {
	return &kmsg.DeleteShareGroupOffsetsRequest{
		GroupID: id,
		Topics:  []kmsg.DeleteShareGroupOffsetsRequestTopic{{Topic: topic}},
	}
}

var deleteShareOffsetsRow = walkRow{scenarios: []scenario{
	{name: "of an empty group", after: startsAfter, ask: ofShareGroup(resetShareGroup, deletingStarts)},
	{name: "of one with a member", ask: ofShareGroup(busyShareGroup, deletingStarts)},
	{name: "of a topic without state", ask: ofShareGroup(func(w *world, id, _ string) {
		other, _ := w.topic()
		resetShareGroup(w, id, other)
	}, deletingStarts)},
	{
		name: "no such topic", ask: ofShareGroup(resetShareGroup, func(id, topic string) kmsg.Request {
			return deletingStarts(id, topic+"-not")
		}),
	},
	{name: "no such group", ask: ofShareGroup(noShareGroup, deletingStarts)},
	{
		name: "no group id",
		ask:  ofShareGroup(noShareGroup, func(_, topic string) kmsg.Request { return deletingStarts("", topic) }),
	},
}}

var unregisterControllerRow = walkRow{scenarios: []scenario{
	{
		name: "no such controller",
		ask:  func(*world, int16) kmsg.Request { return &kmsg.UnregisterControllerRequest{ControllerID: 99} },
	},
	{name: "the active one", ask: func(w *world, _ int16) kmsg.Request {
		all := ask[*kmsg.MetadataResponse](w.c, &kmsg.MetadataRequest{Version: 12, Topics: []kmsg.MetadataRequestTopic{}})
		return &kmsg.UnregisterControllerRequest{ControllerID: all.ControllerID}
	}},
}}
