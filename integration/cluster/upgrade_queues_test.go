package cluster

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// groupKindsAreRefused expects node 3 to run an earlier release.
func groupKindsAreRefused(t *testing.T, c *kit.Cluster) {
	const remedy = "level 5 of strandline.version on every node: upgrade node 3 (version "
	conn, none := kit.Dial(t, c.Node(1).Addr), []kmsg.TaskIDs{}
	defer conn.Close()
	share := conn.Call(&kmsg.ShareGroupHeartbeatRequest{
		Version:              1,
		GroupID:              "workers",
		MemberID:             "early",
		SubscribedTopicNames: []string{"t"},
	}).(*kmsg.ShareGroupHeartbeatResponse)
	require.Equal(t, kerr.UnsupportedVersion.Code, share.ErrorCode)
	require.Contains(t, *share.ErrorMessage, remedy)
	streams := conn.Call(&kmsg.StreamsGroupHeartbeatRequest{
		Group:                  "app",
		MemberID:               "early",
		ProcessID:              new("early"),
		RebalanceTimeoutMillis: 60000,
		ActiveTasks:            none,
		StandbyTasks:           none,
		WarmupTasks:            none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{{
				SubtopologyID: "0", SourceTopics: []string{"t"},
			}},
		},
	}).(*kmsg.StreamsGroupHeartbeatResponse)
	require.Equal(t, kerr.UnsupportedVersion.Code, streams.ErrorCode)
	require.Contains(t, *streams.ErrorMessage, remedy)
}

// shareGroupsStart accepts the first records of topic t, which the earlier release wrote.
func shareGroupsStart(t *testing.T, c *kit.Cluster) {
	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	admin := kadm.NewClient(c.Client())
	kit.Eventually(t, kit.ClusterTimeout, "the queue starts at 0", func() bool {
		resets, err := admin.AlterShareGroupOffsets(ctx, "workers", kadm.OffsetsList{{Topic: "t"}}.Offsets())
		return err == nil && resets.Error() == nil
	})
	worker := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("t"))
	defer worker.Close()
	fetches := worker.PollRecords(ctx, 1)
	require.NoError(t, fetches.Err())
	first := fetches.Records()[0]
	require.Equal(t, "v-0", string(first.Value))
	first.Ack(kgo.AckAccept)
	require.NoError(t, worker.FlushAcks(ctx))
	kit.Eventually(t, kit.ClusterTimeout, "the acceptance is stored", func() bool {
		described, err := admin.DescribeShareGroupOffsets(ctx, "workers")
		return err == nil && described["workers"].Offsets["t"][0].StartOffset > 0
	})
}
