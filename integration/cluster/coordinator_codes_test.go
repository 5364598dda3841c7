package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// Consumers retry only a coordinator's own codes. A code of its log, such as
// NOT_ENOUGH_REPLICAS, ends a member with an error.
func TestGroupsBelowMinISRGetACoordinatorsCode(t *testing.T) {
	t.Parallel()
	const offsets = "__consumer_offsets"
	c := kit.StartCluster(t, 3, map[string]string{"offsets.topic.num.partitions": "1"})
	c.CreateTopic("t", 1, -1)
	first := kadm.Offsets{}
	first.AddOffset("t", 0, 0, -1)
	require.NoError(t, kadm.NewClient(c.Client()).CommitAllOffsets(t.Context(), "g", first))
	c.AwaitInSync(offsets)
	leader := c.Leader(offsets, 0)
	_, stderr, exit := c.Node(leader).CLI("", "topic", "alter", offsets, "--config", "min.insync.replicas=3")
	require.Zero(t, exit, stderr)
	c.Node(leader%3 + 1).Kill()

	conn := kit.Dial(t, c.Node(leader).Addr)
	commit := &kmsg.OffsetCommitRequest{
		Version:    8,
		Group:      "g",
		Generation: -1,
		Topics: []kmsg.OffsetCommitRequestTopic{{
			Topic: "t", Partitions: []kmsg.OffsetCommitRequestTopicPartition{{LeaderEpoch: -1}},
		}},
	}
	join := &kmsg.ConsumerGroupHeartbeatRequest{
		Version:                1,
		Group:                  "h",
		MemberID:               "m",
		RebalanceTimeoutMillis: 60_000,
		SubscribedTopicNames:   []string{"t"},
		Topics:                 []kmsg.ConsumerGroupHeartbeatRequestTopic{},
	}
	kit.Eventually(t, kit.ClusterTimeout, "the coordinator refuses both requests", func() bool {
		refused := true
		for _, code := range []int16{
			conn.Call(commit).(*kmsg.OffsetCommitResponse).Topics[0].Partitions[0].ErrorCode,
			conn.Call(join).(*kmsg.ConsumerGroupHeartbeatResponse).ErrorCode,
		} {
			require.Contains(t, []error{
				nil, kerr.CoordinatorNotAvailable, kerr.NotCoordinator, kerr.CoordinatorLoadInProgress,
			}, kerr.ErrorForCode(code))
			refused = refused && code == kerr.CoordinatorNotAvailable.Code
		}
		return refused
	})
}
