package cluster

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// TestCoordinatorsMove: all brokers name the same live coordinators (GR-03). A new
// coordinator has every acknowledged commit (GR-11), from the view that it kept as
// a follower.
func TestCoordinatorsMove(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, map[string]string{"offsets.topic.num.partitions": "6"})
	c.CreateTopic("t", 1, -1)
	admin, groups := kadm.NewClient(c.Client()), kit.Numbered("group", 30)
	for id := int32(1); id <= 3; id++ {
		var offsets kadm.Offsets
		offsets.AddOffset("t", 0, int64(id), -1)
		for _, g := range groups {
			commitPatiently(t, admin, g, offsets)
		}
		kit.Eventually(t, kit.ClusterTimeout, "followers keep their views current", func() bool {
			return c.Node(id%3+1).Metric("strandline_coordinator_view_lag_offsets") == 0
		})
		if id == 2 {
			require.Zero(t, c.Node(id).Stop())
		}
		c.Node(id).Kill()
		c.Await("the broker is fenced", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
		admin = kadm.NewClient(c.Client()) // FetchOffsets never forgets a dead coordinator
		for _, g := range groups {
			kit.Eventually(t, kit.ClusterTimeout, "a coordinator answers", func() bool {
				got, err := admin.FetchOffsets(t.Context(), g)
				if err == nil { // the first answer counts
					require.EqualValues(t, id, got["t"][0].At, g)
				}
				return err == nil
			})
		}
		require.Zero(t, c.Node(id%3+1).Metric("strandline_coordinator_views_rebuilt_total"))
		c.Start(id)
		c.AwaitInSync("__consumer_offsets")
		kit.Eventually(t, kit.ClusterTimeout, "the brokers agree on coordinators", func() bool {
			return coordinatorsAgree(t, c, groups)
		})
	}
	require.Len(t, kit.PartitionsOf(c.Metadata(1), "__consumer_offsets")[0].Replicas, 3)
}

// commitPatiently repeats a commit, since kadm gives up on a refused connection.
func commitPatiently(t *testing.T, admin *kadm.Client, group string, offsets kadm.Offsets) {
	kit.Eventually(t, kit.ClusterTimeout, "the commit is acknowledged", func() bool {
		return admin.CommitAllOffsets(t.Context(), group, offsets) == nil
	})
}

func coordinatorsAgree(t *testing.T, c *kit.Cluster, groups []string) bool {
	named := map[string]int32{}
	for _, s := range c.Nodes {
		resp := kit.Dial(t, s.Addr).Call(&kmsg.FindCoordinatorRequest{Version: 4, CoordinatorKeys: groups})
		for _, found := range resp.(*kmsg.FindCoordinatorResponse).Coordinators {
			if id, ok := named[found.Key]; found.ErrorCode != 0 || (ok && id != found.NodeID) {
				return false
			}
			require.Equal(t, c.Node(found.NodeID).Addr, fmt.Sprintf("%s:%d", found.Host, found.Port))
			named[found.Key] = found.NodeID
		}
	}
	return len(named) == len(groups)
}
