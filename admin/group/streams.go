package group

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/client"
)

// StreamsTasks lists the tasks of a member of a Streams group. A task is named as in the application's
// log: subtopology, underscore, partition.
type StreamsTasks struct {
	ProcessID string   `json:"processId"`
	Active    []string `json:"active"`
	Standby   []string `json:"standby"`
}

// describeStreamsGroups retries the groups in refused as Streams groups, and adds those it finds to described.
func describeStreamsGroups(
	ctx context.Context, conn *client.Connection, described map[string]Group, refused map[string]error,
) {
	var names []string
	for name, err := range refused {
		if errors.Is(err, kerr.GroupIDNotFound) {
			names = append(names, name)
		}
	}
	if len(names) == 0 {
		return
	}
	// Look up the coordinators here, because kgo does not route StreamsGroupDescribe requests to them.
	byCoordinator := map[Coordinator][]string{}
	for name, c := range conn.Admin().FindGroupCoordinators(ctx, names...) {
		at := Coordinator{c.NodeID, c.Host, c.Port}
		if c.Err == nil {
			byCoordinator[at] = append(byCoordinator[at], name)
		} else {
			refused[name] = client.GroupError(name, c.Err, "")
		}
	}
	for at, names := range byCoordinator {
		resp, err := conn.Broker(int(at.ID)).RetriableRequest(ctx, &kmsg.StreamsGroupDescribeRequest{Groups: names})
		if err != nil {
			if ctx.Err() != nil || client.ConnectionLost(err) { // otherwise the broker lacks the API, and has no such groups
				for _, name := range names {
					refused[name] = client.GroupError(name, err, "")
				}
			}
			continue
		}
		for _, g := range resp.(*kmsg.StreamsGroupDescribeResponse).Groups {
			switch err := kerr.ErrorForCode(g.ErrorCode); {
			case err == nil:
				delete(refused, g.Group)
				described[g.Group] = streamsGroup(g, at)
			case !errors.Is(err, kerr.GroupIDNotFound) && !errors.Is(err, kerr.UnsupportedVersion):
				refused[g.Group] = client.GroupError(g.Group, err, "")
			}
		}
	}
	dropAbsentPartitions(ctx, conn.Admin(), described)
}

// streamsGroup converts a Streams group description. A member's assignment is the input partitions of its active tasks.
func streamsGroup(g kmsg.StreamsGroupDescribeResponseGroup, at Coordinator) Group {
	d := Group{
		Group:           g.Group,
		Type:            "streams",
		State:           g.State,
		ProtocolType:    "streams",
		Assignor:        *cmp.Or(g.AssignorName, new(string)),
		Epoch:           &g.Epoch,
		AssignmentEpoch: &g.AssignmentEpoch,
		Coordinator:     at,
		Members:         []Member{},
		Offsets:         []Offset{},
	}
	inputs := map[string][]string{}
	for _, s := range cmp.Or(g.Topology, &kmsg.StreamsGroupDescribeResponseGroupTopology{}).Subtopologies {
		inputs[s.SubtopologyID] = s.SourceTopics
		for _, t := range s.RepartitionSourceTopics {
			inputs[s.SubtopologyID] = append(inputs[s.SubtopologyID], t.Topic)
		}
	}
	partitions := func(tasks []kmsg.TaskIDs) []Assignment {
		set := kadm.TopicsSet{}
		for _, t := range tasks {
			for _, topic := range inputs[t.SubtopologyID] {
				set.Add(topic, t.Partitions...)
			}
		}
		return assignment(set)
	}
	for _, m := range g.Members {
		d.Members = append(d.Members, Member{
			MemberID:         m.MemberID,
			InstanceID:       m.InstanceID,
			ClientID:         m.ClientID,
			Host:             m.ClientHost,
			Epoch:            &m.MemberEpoch,
			Assignment:       partitions(m.Assignment.ActiveTasks),
			TargetAssignment: partitions(m.TargetAssignment.ActiveTasks),
			Tasks: &StreamsTasks{
				m.ProcessID, taskNames(m.Assignment.ActiveTasks),
				taskNames(slices.Concat(m.Assignment.StandbyTasks, m.Assignment.WarmupTasks)),
			},
		})
	}
	return d
}

// dropAbsentPartitions removes nonexistent partitions from assignments. They appear when a Streams task reads topics
// with different partition counts. If the counts cannot be read, the lag calculation reports the error.
func dropAbsentPartitions(ctx context.Context, adm *kadm.Client, groups map[string]Group) {
	var lists []*[]Assignment
	names := kadm.TopicsSet{}
	for _, g := range groups {
		for i := range g.Members {
			if m := &g.Members[i]; m.Tasks != nil {
				lists = append(lists, &m.Assignment, &m.TargetAssignment)
				for _, a := range slices.Concat(m.Assignment, m.TargetAssignment) {
					names.Add(a.Topic)
				}
			}
		}
	}
	if len(names) == 0 {
		return
	}
	topics, _ := adm.ListTopics(ctx, names.Topics()...)
	for _, list := range lists {
		for i, a := range *list {
			if width := int32(len(topics[a.Topic].Partitions)); width > 0 {
				(*list)[i].Partitions = slices.DeleteFunc(a.Partitions, func(p int32) bool { return p >= width })
			}
		}
		*list = slices.DeleteFunc(*list, func(a Assignment) bool { return len(a.Partitions) == 0 })
	}
}

func taskNames(tasks []kmsg.TaskIDs) []string {
	names := []string{}
	for _, t := range tasks {
		for _, p := range t.Partitions {
			names = append(names, fmt.Sprintf("%s_%d", t.SubtopologyID, p))
		}
	}
	return names
}
