package protocol

import (
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"
)

type (
	streamsBeat  = kmsg.StreamsGroupHeartbeatRequest
	streamsReply = kmsg.StreamsGroupHeartbeatResponse
	subtopology  = kmsg.StreamsGroupHeartbeatRequestTopologySubtopology
)

// streamsJoin is the first heartbeat of an application that re-keys one topic and joins it with
// another. The group has no delays. Its names are those of the two topics, the group, the
// repartition topic and the changelog.
func streamsJoin(w *world, internalTopicsExist bool) *streamsBeat {
	left, _ := w.topic()
	right, _ := w.topic()
	id := w.group()
	set := &kmsg.IncrementalAlterConfigsRequest{Version: 1, Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: 32,
		ResourceName: id,
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{
			{Name: "streams.initial.rebalance.delay.ms", Value: new("0")},
			{Name: "streams.assignment.interval.ms", Value: new("0")},
			{Name: "streams.num.standby.replicas", Value: new("1")},
		},
	}}}
	same(w.t, nil, ask[*kmsg.IncrementalAlterConfigsResponse](w.c, set).Resources[0].ErrorCode)
	require.True(w.t, w.await(func() bool {
		get := &kmsg.DescribeConfigsRequest{
			Version: 4,
			Resources: []kmsg.DescribeConfigsRequestResource{{
				ResourceType: 32,
				ResourceName: id,
				ConfigNames:  []string{"streams.num.standby.replicas"},
			}},
		}
		return *ask[*kmsg.DescribeConfigsResponse](w.c, get).Resources[0].Configs[0].Value == "1"
	}))
	internal := func() []kmsg.TopicInfo {
		t := kmsg.TopicInfo{ReplicationFactor: 1, Configs: []kmsg.TopicInfoConfig{{Key: "retention.ms", Value: "-1"}}}
		if internalTopicsExist {
			t.Topic, _ = w.topic()
		} else {
			t.Topic = w.name()
		}
		return []kmsg.TopicInfo{t}
	}
	repartition, changelog, none := internal(), internal(), []kmsg.TaskIDs{}
	return &streamsBeat{
		Version:                  1,
		Group:                    id,
		MemberID:                 "member",
		InstanceID:               new("instance"),
		RackID:                   new("rack"),
		RebalanceTimeoutMillis:   45_000,
		ProcessID:                new("process"),
		EndpointInformationEpoch: -1,
		UserEndpoint:             &kmsg.StreamsGroupHeartbeatRequestUserEndpoint{Host: "app", Port: 80},
		ClientTags:               []kmsg.StreamsGroupHeartbeatRequestClientTag{{Key: "zone", Value: "a"}},
		TaskOffsets:              []kmsg.TaskOffset{{SubtopologyID: "1", Partition: 1, Offset: 5}},
		TaskEndOffsets:           []kmsg.TaskOffset{{SubtopologyID: "1", Partition: 1, Offset: 7}},
		ActiveTasks:              none,
		StandbyTasks:             none,
		WarmupTasks:              none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{Epoch: 2, Subtopologies: []subtopology{
			{SubtopologyID: "0", SourceTopics: []string{left}, RepartitionSinkTopics: []string{repartition[0].Topic}},
			{
				SubtopologyID:           "1",
				SourceTopics:            []string{right},
				RepartitionSourceTopics: repartition,
				StateChangelogTopics:    changelog,
				CopartitionGroups: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopologyCopartitionGroup{{
					SourceTopics: []int16{0}, RepartitionSourceTopics: []int16{0},
				}},
			},
		}},
	}
}

func (w *world) beatStreams(r *streamsBeat) *streamsReply {
	w.t.Helper()
	resp := ask[*streamsReply](w.c, r)
	same(w.t, nil, resp.ErrorCode)
	return resp
}

// firstBeat changes a join, and its second subtopology.
func firstBeat(change func(w *world, r *streamsBeat, s *subtopology)) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		r := streamsJoin(w, true)
		change(w, r, &r.Topology.Subtopologies[1])
		return r
	}
}

// nextBeat changes the heartbeat that follows a join.
func nextBeat(change func(r *streamsBeat)) func(*world, int16) kmsg.Request {
	return firstBeat(func(w *world, r *streamsBeat, _ *subtopology) {
		r.MemberEpoch, r.Topology = w.beatStreams(r).MemberEpoch, nil
		change(r)
	})
}

// secondJoin changes the join of another process.
func secondJoin(change func(r *streamsBeat)) func(*world, int16) kmsg.Request {
	return firstBeat(func(w *world, r *streamsBeat, _ *subtopology) {
		w.beatStreams(r)
		r.MemberID, r.InstanceID, r.ProcessID, r.UserEndpoint, r.TaskOffsets = "second", nil, new("other"), nil, nil
		change(r)
	})
}

// streamsMeaning drops the texts of statuses, which standbys were chosen, and the endpoint
// epoch, which a client only echoes.
func streamsMeaning(_ *world, resp kmsg.Response) {
	r := resp.(*streamsReply)
	r.EndpointInformationEpoch, r.StandbyTasks = 0, nil
	for i := range r.Status {
		r.Status[i].StatusDetail = ""
	}
}

// createdForStreams waits for the internal topics, and returns their partition counts.
func createdForStreams(w *world) any {
	counts := map[string]int{}
	w.await(func() bool {
		for _, t := range ask[*kmsg.MetadataResponse](w.c, &kmsg.MetadataRequest{
			Version: 12,
			Topics:  []kmsg.MetadataRequestTopic{{Topic: &w.names[3]}, {Topic: &w.names[4]}},
		}).Topics {
			counts[*t.Topic] = len(t.Partitions)
		}
		return counts[w.names[3]] > 0 && counts[w.names[4]] > 0
	})
	return counts
}

var streamsHeartbeatRow = walkRow{scenarios: meaning(streamsMeaning, []scenario{
	{name: "the first", ask: firstBeat(func(*world, *streamsBeat, *subtopology) {})},
	{name: "without internal topics", after: createdForStreams, ask: func(w *world, _ int16) kmsg.Request {
		r := streamsJoin(w, false)
		r.UserEndpoint = nil
		return r
	}},
	{name: "without a source", ask: firstBeat(func(_ *world, r *streamsBeat, s *subtopology) {
		r.UserEndpoint, s.SourceTopics = nil, []string{"no-such-topic"}
	})},
	{name: "not copartitioned", ask: firstBeat(func(_ *world, r *streamsBeat, s *subtopology) {
		r.UserEndpoint, s.RepartitionSourceTopics[0].NumPartitions = nil, 3
	})},
	{
		name: "with a sized changelog",
		ask:  firstBeat(func(_ *world, _ *streamsBeat, s *subtopology) { s.StateChangelogTopics[0].NumPartitions = 2 }),
	},
	{name: "with an unwritten repartition topic", ask: firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) {
		r.Topology.Subtopologies[0].RepartitionSinkTopics = nil
	})},
	{
		name: "of the broker's topic",
		ask:  firstBeat(func(_ *world, _ *streamsBeat, s *subtopology) { s.SourceTopics[0] = "__consumer_offsets" }),
	},
	{
		name: "of no topic name",
		ask:  firstBeat(func(_ *world, _ *streamsBeat, s *subtopology) { s.SourceTopics[0] = "a b" }),
	},
	{name: "by a pattern", ask: firstBeat(func(_ *world, _ *streamsBeat, s *subtopology) {
		c := &s.CopartitionGroups[0]
		s.SourceTopicRegex, c.SourceTopics, c.SourceTopicRegex, c.RepartitionSourceTopics = []string{"a.*"}, []int16{1},
			[]int16{1}, []int16{1}
	})},
	{name: "without a topology", ask: firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) { r.Topology = nil })},
	{
		name: "without a timeout",
		ask:  firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) { r.RebalanceTimeoutMillis = -1 }),
	},
	{name: "with tasks already", ask: firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) {
		some := []kmsg.TaskIDs{{SubtopologyID: "1", Partitions: []int32{1}}}
		r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = some, some, some
	})},
	{name: "no group id", ask: firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) { r.Group = "" })},
	{name: "no member id", ask: firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) { r.MemberID = "" })},
	{
		name: "in no such group",
		ask:  firstBeat(func(_ *world, r *streamsBeat, _ *subtopology) { r.MemberEpoch, r.Topology = 3, nil }),
	},
	{
		name: "to a classic group with members",
		ask:  firstBeat(func(w *world, r *streamsBeat, _ *subtopology) { w.member(r.Group, w.names[0]) }),
	},
	{
		name: "to a group with offsets", after: func(w *world) any { return len(w.offsets(w.names[2]).Topics) },
		ask: firstBeat(func(w *world, r *streamsBeat, _ *subtopology) { someOffset(w, r.Group) }),
	},
	{name: "the next", ask: nextBeat(func(r *streamsBeat) {
		r.EndpointInformationEpoch, r.ActiveTasks = 77, []kmsg.TaskIDs{
			{SubtopologyID: "0", Partitions: []int32{0, 1}}, {SubtopologyID: "1", Partitions: []int32{0, 1}},
		}
	})},
	{
		name: "with no such task", ask: nextBeat(func(r *streamsBeat) {
			r.ActiveTasks = []kmsg.TaskIDs{{SubtopologyID: "1", Partitions: []int32{2}}}
		}),
	},
	{name: "with one list of tasks", ask: nextBeat(func(r *streamsBeat) { r.WarmupTasks = nil })},
	{name: "that asks for a shutdown", ask: nextBeat(func(r *streamsBeat) {
		r.ShutdownApplication, r.ActiveTasks, r.StandbyTasks, r.WarmupTasks = true, nil, nil, nil
	})},
	{name: "of an epoch to come", ask: nextBeat(func(r *streamsBeat) { r.MemberEpoch = 9 })},
	{name: "of no epoch", ask: nextBeat(func(r *streamsBeat) { r.MemberEpoch = -7 })},
	{name: "that leaves", ask: nextBeat(func(r *streamsBeat) { r.MemberEpoch = -1 })},
	{name: "that leaves for a time", ask: nextBeat(func(r *streamsBeat) { r.MemberEpoch = -2 })},
	{name: "a stranger's", ask: nextBeat(func(r *streamsBeat) { r.MemberID, r.InstanceID = "stranger", nil })},
	{name: "a second process's", ask: secondJoin(func(*streamsBeat) {})},
	{name: "of an instance in use", ask: secondJoin(func(r *streamsBeat) { r.InstanceID = new("instance") })},
	{name: "of an older topology", ask: secondJoin(func(r *streamsBeat) { r.Topology.Epoch = 1 })},
	{
		name: "of another topology",
		ask:  secondJoin(func(r *streamsBeat) { r.Topology.Subtopologies[1].StateChangelogTopics = nil }),
	},
})}

func meaning(mean func(*world, kmsg.Response), scenarios []scenario) []scenario {
	for i := range scenarios {
		scenarios[i].mean = mean
	}
	return scenarios
}

func describingStreams(made func(w *world, r *streamsBeat)) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		r := streamsJoin(w, true)
		made(w, r)
		return &kmsg.StreamsGroupDescribeRequest{
			Groups:                      []string{r.Group},
			IncludeAuthorizedOperations: true,
			IncludeTopologyDescription:  true,
		}
	}
}

// joinAndStay sends two heartbeats. Kafka forgets a part of what it learns from a group's first.
func joinAndStay(w *world, r *streamsBeat) {
	r.MemberEpoch, r.Topology = w.beatStreams(r).MemberEpoch, nil
	w.beatStreams(r)
}

var streamsDescribeRow = walkRow{scenarios: []scenario{
	{name: "one with a member", ask: describingStreams(joinAndStay)},
	{name: "one that is not ready", ask: describingStreams(func(w *world, r *streamsBeat) {
		r.UserEndpoint, r.Topology.Subtopologies[0].SourceTopics = nil, []string{"no-such-topic"}
		joinAndStay(w, r)
	})},
	{name: "an empty one", ask: describingStreams(func(w *world, r *streamsBeat) {
		joinAndStay(w, r)
		r.MemberEpoch = -1
		w.beatStreams(r)
	})},
	{name: "none", ask: describingStreams(func(*world, *streamsBeat) {})},
	{name: "of another protocol", ask: describingStreams(func(w *world, r *streamsBeat) { w.member(r.Group, "t") })},
}}
