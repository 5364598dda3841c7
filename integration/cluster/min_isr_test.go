package cluster

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

func TestATopicShowsTheLowestMinISROfItsPartitions(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	c.CreateTopic("t", 2, 3)
	admin := kadm.NewClient(c.Client())
	shows := func(want string) {
		kit.Eventually(t, kit.ClusterTimeout, "min ISR is "+want, func() bool {
			described, _ := admin.DescribeTopicConfigs(t.Context(), "t")
			topic, _ := described.On("t", nil)
			for _, config := range topic.Configs {
				if config.Key == "min.insync.replicas" {
					return config.MaybeValue() == want
				}
			}
			return false
		})
	}
	shows("2")
	moved, err := admin.AlterPartitionAssignments(t.Context(), kadm.AlterPartitionAssignmentsReq{"t": {1: {1, 2}}})
	require.NoError(t, err)
	require.NoError(t, moved.Error())
	shows("1")
}
