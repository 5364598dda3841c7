package protocol

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"
)

// electionsOf asks about a partition with a leader, an unknown one and an unknown topic.
func electionsOf(kind int8) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		name, _ := w.topic()
		return &kmsg.ElectLeadersRequest{
			ElectionType:  kind,
			TimeoutMillis: 20_000,
			Topics: []kmsg.ElectLeadersRequestTopic{
				{Topic: name, Partitions: []int32{1, 7, -1}}, {Topic: w.name(), Partitions: []int32{0}},
			},
		}
	}
}

var electRow = walkRow{scenarios: []scenario{
	{name: "preferred", ask: electionsOf(0)},
	{name: "unclean", from: 1, ask: electionsOf(1)},
	{name: "no such kind", from: 1, ask: electionsOf(2)},
	{name: "named without a name", from: 1, ask: electionsOf(0x53)},
	{name: "none", ask: func(*world, int16) kmsg.Request {
		return &kmsg.ElectLeadersRequest{TimeoutMillis: 20_000, Topics: []kmsg.ElectLeadersRequestTopic{}}
	}},
	{name: "all", ask: func(w *world, _ int16) kmsg.Request {
		w.topic()
		return &kmsg.ElectLeadersRequest{TimeoutMillis: 20_000}
	}, mean: func(_ *world, resp kmsg.Response) {
		r := resp.(*kmsg.ElectLeadersResponse)
		r.Topics = slices.DeleteFunc(r.Topics, func(t kmsg.ElectLeadersResponseTopic) bool { return t.Topic != "name-0" })
	}},
}}

func moveTo(replicas []int32, resize bool) func(*world, int16) kmsg.Request {
	return func(w *world, _ int16) kmsg.Request {
		name, _ := w.topic()
		partitions := []kmsg.AlterPartitionAssignmentsRequestTopicPartition{
			{Partition: 1, Replicas: replicas}, {Partition: 7, Replicas: replicas},
		}
		return &kmsg.AlterPartitionAssignmentsRequest{
			TimeoutMillis:                20_000,
			AllowReplicationFactorChange: resize,
			Topics: []kmsg.AlterPartitionAssignmentsRequestTopic{
				{Topic: name, Partitions: partitions}, {Topic: w.name(), Partitions: partitions},
			},
		}
	}
}

var reassignRow = walkRow{since: map[string]int16{"AllowReplicationFactorChange": 1}, scenarios: []scenario{
	{name: "where it is", ask: moveTo([]int32{1}, true)},
	{name: "the same factor", from: 1, ask: moveTo([]int32{1}, false)},
	{name: "cancel", ask: moveTo(nil, true)},
	{name: "no replicas", ask: moveTo([]int32{}, true)},
	{name: "a broker twice", ask: moveTo([]int32{1, 1}, true)},
	{name: "no such broker", ask: moveTo([]int32{1, 77}, true)},
	{name: "a negative broker", ask: moveTo([]int32{-1}, true)},
	{
		name: "nothing",
		ask:  func(*world, int16) kmsg.Request { return &kmsg.AlterPartitionAssignmentsRequest{TimeoutMillis: 20_000} },
	},
}}

var reassignmentsRow = walkRow{scenarios: []scenario{
	{name: "all", ask: func(*world, int16) kmsg.Request { return kmsg.NewPtrListPartitionReassignmentsRequest() }},
	{name: "some", ask: func(w *world, _ int16) kmsg.Request {
		name, _ := w.topic()
		return &kmsg.ListPartitionReassignmentsRequest{
			TimeoutMillis: 20_000,
			Topics: []kmsg.ListPartitionReassignmentsRequestTopic{
				{Topic: name, Partitions: []int32{1, 7, -1}}, {Topic: w.name(), Partitions: []int32{0}},
			},
		}
	}},
}}
