package cluster

import (
	"fmt"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func TestFirstProduceAfterCreationOnAnotherBroker(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, nil)
	placedTopic(t, c, "first", 1, 2, 3)
	controller := c.Controller()
	leader := controller%3 + 1
	admin, producer := kit.Dial(t, c.Node(controller).Addr), kit.Dial(t, c.Node(leader).Addr)
	create := func(name string) {
		resp := admin.Call(&kmsg.CreateTopicsRequest{
			Version:       7,
			TimeoutMillis: 30_000,
			Topics: []kmsg.CreateTopicsRequestTopic{{
				Topic:             name,
				NumPartitions:     -1,
				ReplicationFactor: -1,
				ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: []int32{leader, controller}}},
			}},
		})
		require.Zero(t, resp.(*kmsg.CreateTopicsResponse).Topics[0].ErrorCode)
	}
	checked := 0
	for i := range 30 {
		name, began := fmt.Sprint("t", i), time.Now()
		create(name)
		if time.Since(began) >= time.Second {
			continue // on a busy machine the broker stops waiting for the others
		}
		resp := producer.Call(produceOneRecord(name, 1, time.Minute)).(*kmsg.ProduceResponse)
		require.Zero(t, resp.Topics[0].Partitions[0].ErrorCode, name)
		checked++
	}
	require.NotZero(t, checked)

	c.Node(leader%3 + 1).Freeze()
	create("while-a-broker-hangs")
}
