package status

import (
	"net/http"
	"testing"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

func TestADryRunCountsReplicasAndBytes(t *testing.T) {
	bubble(t, func(k *kit) {
		id := k.topic("shop", images.Healthy(1, 2), leaderless(2)).Topic.String()
		k.Apply(command.MovementSet{Movement: request.Movement{Drained: ids{1}}})
		k.answer(1, replicaSizesCall.method, replicaSizes{id: {0: 100}})
		k.answer(2, replicaSizesCall.method, replicaSizes{id: {0: 90}})
		plan := fetch[report.RebalancePlan](k, report.RebalancePlanPath)
		require.EqualValues(k, 100, plan.Bytes, "the leader's size counts")
		require.Equal(k, 1, plan.Skipped)
		require.Equal(k, []report.BrokerLoad{
			{ID: 1, Replicas: 1, Leaders: 1, Excluded: report.ExcludedDrained},
			{ID: 2, Replicas: 2, Leaders: 1, ReplicasAfter: 2, LeadersAfter: 1},
			{ID: 3, ReplicasAfter: 1, LeadersAfter: 1},
		}, plan.Brokers)
		require.Nil(k, k.meta.submitted)
		k.meta.err = request.ErrNotController
		require.Equal(k, http.StatusServiceUnavailable, k.get(report.RebalancePlanPath).Status,
			"stale metadata gives no plan")
	})
}

func TestTheProgressOfMoves(t *testing.T) {
	bubble(t, func(k *kit) {
		tp := k.topic("shop", movingTo3, images.Healthy(1))
		k.meta.moves = request.MovesStatus{
			Moving:  []request.Move{{Partition: tp, From: ids{1}, To: ids{3}}},
			Pending: []cluster.TopicPartition{{Topic: tp.Topic, Partition: 1}},
		}
		k.answer(1, replicaSizesCall.method, replicaSizes{tp.Topic.String(): {0: 100, 1: 7}})
		for name, c := range map[string]struct {
			copied, left int64
			epoch        cluster.LeaderEpoch
			storeError   string
			waits        bool
		}{
			"not begun":              {0, 107, -1, "", false},
			"not begun, store fails": {0, 107, -1, "down", true},
			"begun, store fails":     {30, 77, 0, "down", false},
			"larger than the leader": {120, 7, 0, "", false},
		} {
			k.answer(3, replicaSizesCall.method, replicaSizes{tp.Topic.String(): {0: c.copied}})
			k.answer(3, report.ProbeMethod, report.ProbeResult{
				StoreError: c.storeError,
				Copies:     []report.SurvivingReplica{{LastEpoch: c.epoch}},
			})
			m := fetch[report.MoveProgress](k, report.MovesPath)
			assert.Equal(k, []any{2, c.copied, c.left, c.waits}, []any{
				m.Left, m.BytesCopied, m.BytesLeft, m.Waiting != "",
			}, name)
		}
	})
}
