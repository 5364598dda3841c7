package api

import (
	"context"

	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/group/streams"
	"strandline/metadata/access"
)

// topologyDescriptionNotStored is the TopologyDescriptionStatus meaning that the topology's processor graph is not
// stored. Kafka stores the graph only if a plugin is configured.
const topologyDescriptionNotStored = 1

// streamsGroupDescribe shows Streams groups with their topology and members.
//
// Versions: v1 adds the assignor name and the option to request the topology's processor graph.
func (h *Handler) streamsGroupDescribe(
	ctx context.Context, c call, req *kmsg.StreamsGroupDescribeRequest,
) *kmsg.StreamsGroupDescribeResponse {
	resp := kmsg.NewPtrStreamsGroupDescribeResponse()
	req.Groups = distinct(req.Groups)
	resp.Groups = make([]kmsg.StreamsGroupDescribeResponseGroup, len(req.Groups))
	c.forEachGroupParallel(len(req.Groups), func(i int) {
		g, id := &resp.Groups[i], req.Groups[i]
		g.Default()
		g.Group = id
		if !h.streamsProtocolEnabled() {
			g.ErrorCode = codeUnsupportedVersion
			return
		}
		if g.ErrorCode = h.authorize(c, access.Describe, access.Group, id); g.ErrorCode != codeNone {
			return
		}
		d, err := h.cfg.GroupAdmin.DescribeStreams(ctx, id)
		switch {
		case err != nil:
			g.ErrorCode, g.ErrorMessage = h.groupErrorCode(req.Key(), id, err), new(messageOf(err))
			return
		case !h.mayDescribeTopics(c, d.Topology.Topics()):
			g.ErrorCode, g.ErrorMessage = codeTopicAuthorizationFailed,
				new("The group uses a topic that the client may not describe.")
			return
		}
		g.State = string(d.State)
		g.Epoch = d.Epoch
		g.AssignmentEpoch = d.AssignmentEpoch
		g.AssignorName = new(streams.Assignor)
		g.Topology = &kmsg.StreamsGroupDescribeResponseGroupTopology{
			Epoch:         d.Topology.Epoch,
			Subtopologies: mapSlice(d.Topology.Subtopologies, subtopologyToWire),
		}
		g.Members = mapSlice(d.Members, streamsMember)
		if req.IncludeTopologyDescription {
			g.TopologyDescriptionStatus = topologyDescriptionNotStored
		}
		if req.IncludeAuthorizedOperations {
			g.AuthorizedOperations = h.authorizedOperations(c, groupOperations, access.Group, id)
		}
	})
	return resp
}

func subtopologyToWire(s streams.Subtopology) kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology {
	topic := func(t streams.InternalTopic) kmsg.TopicInfo {
		configs := mapSlice(t.Configs, func(p streams.KeyValue) kmsg.TopicInfoConfig {
			return kmsg.TopicInfoConfig{Key: p.Key, Value: p.Value}
		})
		return kmsg.TopicInfo{
			Topic:             t.Name,
			NumPartitions:     t.Partitions,
			ReplicationFactor: t.Replication,
			Configs:           configs,
		}
	}
	return kmsg.StreamsGroupDescribeResponseGroupTopologySubtopology{
		SubtopologyID:           s.ID,
		SourceTopics:            s.Sources,
		RepartitionSinkTopics:   s.Sinks,
		StateChangelogTopics:    mapSlice(s.Changelogs, topic),
		RepartitionSourceTopics: mapSlice(s.Repartitions, topic),
	}
}

func streamsMember(m streams.MemberDescription) kmsg.StreamsGroupDescribeResponseGroupMember {
	type tag = kmsg.StreamsGroupDescribeResponseGroupMemberClientTag
	offset := func(o streams.TaskOffset) kmsg.TaskOffset {
		return kmsg.TaskOffset{SubtopologyID: o.Subtopology, Partition: o.Partition, Offset: o.Offset}
	}
	out := kmsg.StreamsGroupDescribeResponseGroupMember{
		MemberID:       m.MemberID,
		MemberEpoch:    m.Epoch,
		InstanceID:     m.InstanceID,
		RackID:         m.RackID,
		ClientID:       m.Client.ID,
		ClientHost:     m.Client.Host,
		TopologyEpoch:  m.TopologyEpoch,
		ProcessID:      m.ProcessID,
		TaskOffsets:    mapSlice(m.Offsets, offset),
		TaskEndOffsets: mapSlice(m.EndOffsets, offset),
		ClientTags:     mapSlice(m.Tags, func(p streams.KeyValue) tag { return tag{Key: p.Key, Value: p.Value} }),
		Assignment: kmsg.StreamsAssignment{
			ActiveTasks:  taskIDs(m.Assigned.Active),
			StandbyTasks: taskIDs(m.Assigned.Standby),
		},
		TargetAssignment: kmsg.StreamsAssignment{
			ActiveTasks:  taskIDs(m.Target.Active),
			StandbyTasks: taskIDs(m.Target.Standby),
		},
	}
	if e := m.Endpoint; e != nil {
		out.UserEndpoint = &kmsg.StreamsGroupDescribeResponseGroupMemberUserEndpoint{Host: e.Host, Port: e.Port}
	}
	return out
}
