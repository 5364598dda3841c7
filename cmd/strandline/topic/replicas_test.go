package topic

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestResizeSparesInternalAndOfflinePartitions(t *testing.T) {
	r := &replicationChange{
		topicFlags: &topicFlags{all: true, replication: 1},
		last: clusterLayout{map[int32]string{1: "", 2: ""}, []*partitionAssignment{
			{topic: "__consumer_offsets", leader: 1, replicas: []int32{1, 2}},
			{topic: "offline", leader: -1, replicas: []int32{1, 2}},
			{topic: "plain", leader: 1, replicas: []int32{1, 2}},
		}},
	}
	change, err := r.plan()
	require.NoError(t, err)
	require.Equal(t, r.last.partitions[2:], change)
	require.Len(t, change[0].replicas, 1)
	require.ErrorContains(t, r.failed.Err(), "topic offline partition 0: LEADER_NOT_AVAILABLE")
}
