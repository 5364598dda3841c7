package seams

import (
	"github.com/twmb/franz-go/pkg/kmsg"
)

// applications has the Streams group of each topic. portrayOffsets shows their offsets.
var applications = map[string]string{
	"orders": "count-orders",
	"events": "count-events",
	"prices": "count-prices",
	"stock":  "count-stock",
}

// runApplication joins a Streams group, commits an offset as its member, and leaves. A
// recovery brings back only the group's offsets, which the next member must keep.
func runApplication(w *world) {
	t, ok := w.anyTopic()
	if !ok {
		return
	}
	group, n := applications[t.Topic], w.rng.Int32N(int32(len(t.Partitions)))
	at := w.twin.offsetAt(t.Topic, n, latest) / pick(w, int64(1), 2)
	w.note("%s joins, and commits %d in %s-%d", group, at, t.Topic, n)
	w.both(func(c *cluster) {
		none := []kmsg.TaskIDs{}
		join := &kmsg.StreamsGroupHeartbeatRequest{
			Group:                  group,
			MemberID:               "instance",
			ProcessID:              new("process"),
			RebalanceTimeoutMillis: 60000,
			ActiveTasks:            none,
			StandbyTasks:           none,
			WarmupTasks:            none,
			Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
				Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
					SubtopologyID: "0", SourceTopics: []string{t.Topic},
				}},
			},
		}
		coordinator := func() kmsg.Requestor {
			found := c.FindGroupCoordinators(ctx, group)[group]
			return c.client.Broker(int(found.NodeID))
		}
		c.offsets(group) // waits for the coordinator
		joined := get(c, func() (*kmsg.StreamsGroupHeartbeatResponse, error) {
			return join.RequestWith(ctx, coordinator())
		})
		for _, req := range []kmsg.Request{
			&kmsg.OffsetCommitRequest{
				Group:      group,
				MemberID:   join.MemberID,
				Generation: joined.MemberEpoch,
				Topics: []kmsg.OffsetCommitRequestTopic{{
					Topic: t.Topic, TopicID: c.topics()[t.Topic].ID,
					Partitions: []kmsg.OffsetCommitRequestTopicPartition{{
						Partition:   n,
						Offset:      at,
						LeaderEpoch: -1,
						Metadata:    &group,
					}},
				}},
			},
			&kmsg.StreamsGroupHeartbeatRequest{
				Group:                  group,
				MemberID:               join.MemberID,
				MemberEpoch:            -1,
				RebalanceTimeoutMillis: -1,
			},
		} {
			get(c, func() (kmsg.Response, error) { return coordinator().Request(ctx, req) })
		}
	})
}
