package operating

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/admin/report"
	"strandline/integration/kit"
)

// produceSteadily writes the same numbered records to each partition, as an idempotent producer. The returned function
// ends that, and checks that each partition has every record once and in order.
func (d desk) produceSteadily(topic string, partitions ...int32) (check func()) {
	producer := d.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100*time.Millisecond))
	var written []string
	var stop atomic.Bool
	var failure error
	workers := kit.NewWorkers(d.t)
	workers.Go(func() {
		for tick := time.Tick(20 * time.Millisecond); !stop.Load() && failure == nil; <-tick {
			value := fmt.Sprint(strings.Repeat("x", 4<<10), len(written))
			var records []*kgo.Record
			for _, p := range partitions {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte(value)})
			}
			failure = producer.ProduceSync(d.t.Context(), records...).FirstErr()
			written = append(written, value)
		}
	})
	return func() {
		stop.Store(true)
		workers.Wait()
		require.NoError(d.t, failure)
		for _, p := range partitions {
			require.True(d.t, slices.Equal(written, d.Read(topic, p, len(written))), "the records of partition %d", p)
		}
	}
}

func (d desk) awaitLoadPlan(what string, ok func(report.RebalancePlan) bool) {
	d.t.Helper()
	kit.Eventually(d.t, kit.ClusterTimeout, what, func() bool {
		var p report.RebalancePlan
		require.NoError(d.t, json.Unmarshal([]byte(d.run("cluster rebalance --by load -o json")), &p))
		return p.Load.Lacks == "" && p.Brokers[0].Load.Mean > 10<<10 && ok(p)
	})
}

func TestBalancingByLoadThroughAKillOfTheController(t *testing.T) {
	t.Parallel()
	d := newDesk(t, map[string]string{"load.window.ms": "3000"}, "", "", "", "")
	d.Start(1, 2, 3, 4)
	topic := kmsg.CreateTopicsRequestTopic{Topic: "orders", NumPartitions: -1, ReplicationFactor: -1}
	for p := range int32(16) {
		on := kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: p, Replicas: []int32{1 + p%4, 1 + (p+1)%4}}
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, on)
	}
	d.awaitHealth()
	create := kmsg.CreateTopicsRequest{Topics: []kmsg.CreateTopicsRequestTopic{topic}, TimeoutMillis: 60_000}
	created, err := create.RequestWith(t.Context(), d.Client())
	require.NoError(t, err)
	require.Zero(t, created.Topics[0].ErrorCode)
	d.AwaitInSync("orders")
	check := d.produceSteadily("orders", 0, 4, 8, 12)

	d.fails(2, "cluster rebalance --by size", "want count or load")
	d.awaitLoadPlan("the plan copies replicas", func(p report.RebalancePlan) bool { return p.Bytes > 2<<20 })
	require.Regexp(t, `(?s)\n1 +- +\S+ ?.iB/s +\S+ ?.iB/s.*\n2 +- +\S+ ?.iB/s +0 ?B/s.*\norders +12 +1 +1,2 `,
		d.run("cluster load"))
	_, page := d.Node(1).Get("/console/load")
	require.Regexp(t, `(?s)id="verdict".*cluster rebalance.*Busiest partitions.*>orders<`, page)

	require.Regexp(t, `(?s)to even out traffic.*At 1.0 KiB/s, the moves take about`,
		d.run("cluster rebalance --by load --execute --no-wait --rate 1KiB"))
	d.awaitStatus("moves run", func(s report.Cluster) bool { return s.Moves != nil && len(s.Moves.Running) > 0 })
	controller := d.Controller()
	d.Node(controller).Kill()
	d.Start(controller)
	d.fails(1, "cluster rebalance --by load --execute --rate 0", "ended early: the controller has changed")
	d.awaitHealth()
	require.Contains(t, d.run("cluster status"), "the controller has changed")

	d.run("cluster rebalance --by load --execute")
	d.awaitLoadPlan("the load is even", func(p report.RebalancePlan) bool {
		return p.Load.Imbalance <= 0.15 && len(p.Moves) == 0
	})
	require.Equal(t, []int{8, 8, 8, 8}, d.replicas())
	check()
}
