package cluster

import (
	"fmt"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

// placedTopic creates one partition on the given brokers, and commits one record.
func placedTopic(t *testing.T, c *kit.Cluster, name string, replicas ...int32) [16]byte {
	req := &kmsg.CreateTopicsRequest{
		Version:       7,
		TimeoutMillis: 30_000,
		Topics: []kmsg.CreateTopicsRequestTopic{{
			Topic:             name,
			NumPartitions:     -1,
			ReplicationFactor: -1,
			ReplicaAssignment: []kmsg.CreateTopicsRequestTopicReplicaAssignment{{Replicas: replicas}},
		}},
	}
	created := kit.Dial(t, c.Node(1).Addr).Call(req).(*kmsg.CreateTopicsResponse).Topics[0]
	require.Zero(t, created.ErrorCode)
	c.AwaitInSync(name)
	c.Write(name, 0, "first")
	return created.TopicID
}

func produceOneRecord(topic string, acks int16, timeout time.Duration) *kmsg.ProduceRequest {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(time.Now().UnixMilli(), nil, []byte("more"))
	req := kit.Produce(11, topic, 0, b.Build())
	req.Acks, req.TimeoutMillis = acks, int32(timeout.Milliseconds())
	return req
}

func latestOffsetFor(conn *kit.Raw, topic string, replica int32) kmsg.ListOffsetsResponseTopicPartition {
	return conn.Call(&kmsg.ListOffsetsRequest{
		Version:   7,
		ReplicaID: replica,
		Topics: []kmsg.ListOffsetsRequestTopic{{
			Topic: topic, Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Timestamp: -1, CurrentLeaderEpoch: -1}},
		}},
	}).(*kmsg.ListOffsetsResponse).Topics[0].Partitions[0]
}

// Broker 1 leads, broker 2 follows, and broker 3 has no replica.
func TestRequestsToEachRole(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 3, map[string]string{
		"listener.security.protocol.map": "PLAINTEXT:PLAINTEXT,OUTSIDE:PLAINTEXT,CONTROLLER:PLAINTEXT",
		"replica.selector.class":         "org.apache.kafka.common.replica.RackAwareReplicaSelector",
	})
	outside := map[int32]string{}
	for id := int32(1); id <= 3; id++ {
		outside[id] = kit.FreeAddr(t)
		c.Node(id).Set("listeners",
			fmt.Sprintf("PLAINTEXT://%s,OUTSIDE://%s,CONTROLLER://%s", c.Site(id).Client, outside[id], c.Site(id).Controller))
		c.Node(id).Set("broker.rack", fmt.Sprint("rack", id))
	}
	c.Start()
	topicID := placedTopic(t, c, "t", 1, 2)
	notLeader := kerr.NotLeaderForPartition.Code

	for _, row := range []struct {
		broker, replica int32
		version         int16
		offset          int64
		want            int16
	}{
		{2, -1, 11, 0, 0},
		{2, -1, 10, 0, notLeader},
		{2, -2, 10, 0, 0},
		{2, -2, 17, 0, 0},
		{3, -1, 17, 0, notLeader},
		{2, -1, 17, 9, notLeader},
		{1, -1, 17, 9, kerr.OffsetOutOfRange.Code},
		{1, 2, 17, 1, kerr.ClusterAuthorizationFailed.Code},
		{1, 3, 12, 1, notLeader},
	} {
		req := kit.Fetch(row.version, "t", 0, row.offset, 1<<20)
		req.ReplicaID, req.ReplicaState.ID, req.Topics[0].TopicID, req.MinBytes, req.MaxWaitMillis = row.replica,
			row.replica, topicID, 1, 20_000
		resp := kit.Dial(t, outside[row.broker]).Call(req).(*kmsg.FetchResponse)
		p := resp.Topics[0].Partitions[0]
		require.Equal(t, row.want, p.ErrorCode, "%+v", row)
		require.Equal(t, row.want == 0, len(p.RecordBatches) > 0, "%+v", row)
		if row.want == notLeader && row.version >= 16 {
			require.Equal(t, outside[1], fmt.Sprint(resp.Brokers[0].Host, ":", resp.Brokers[0].Port))
		}
	}

	require.EqualValues(t, 1, latestOffsetFor(kit.Dial(t, outside[2]), "t", -2).Offset)

	for rack, serving := range map[string]int32{"rack1": 1, "rack2": 2, "rack3": 1} {
		served := func() float64 {
			return c.Node(serving).Metric("strandline_fetch_bytes_total", `path="copy"`, `tier="local"`)
		}
		before, consumer := served(), c.Client(kgo.Rack(rack), kgo.ConsumeTopics("t"))
		stop := time.AfterFunc(kit.ClusterTimeout, consumer.Close)
		require.Equal(t, 1, consumer.PollFetches(t.Context()).NumRecords())
		stop.Stop()
		require.Greater(t, served(), before, rack)
	}

	for _, id := range []int32{2, 3} {
		conn := kit.Dial(t, outside[id])
		resp := conn.Call(produceOneRecord("t", 1, time.Minute)).(*kmsg.ProduceResponse)
		require.Equal(t, notLeader, resp.Topics[0].Partitions[0].ErrorCode)
		require.Equal(t, outside[1], fmt.Sprint(resp.Brokers[0].Host, ":", resp.Brokers[0].Port))
		require.Equal(t, notLeader, latestOffsetFor(conn, "t", -1).ErrorCode)
		conn.Send(produceOneRecord("t", 0, time.Minute))
		require.True(t, conn.Closed())
	}
	kit.Eventually(t, kit.ClusterTimeout, "the leader has both writes with acks=0", func() bool {
		return latestOffsetFor(kit.Dial(t, outside[1]), "t", -2).Offset == 3
	})
}

func TestProducesOverlapWhileAFollowerIsAway(t *testing.T) {
	t.Parallel()
	c := kit.NewCluster(t, 1, map[string]string{
		"broker.session.timeout.ms": "120000",
		"replica.lag.time.max.ms":   "120000",
	})
	follower := c.Add(nil)
	c.Start()
	placedTopic(t, c, "t", 1, 2)
	conn, observer := kit.Dial(t, c.Node(1).Addr), kit.Dial(t, c.Node(1).Addr)
	follower.Freeze()
	late := conn.Call(produceOneRecord("t", -1, 50*time.Millisecond)).(*kmsg.ProduceResponse)
	require.Equal(t, kerr.RequestTimedOut.Code, late.Topics[0].Partitions[0].ErrorCode)

	const inFlight = 20
	req := produceOneRecord("t", -1, time.Minute)
	for range inFlight {
		conn.Send(req)
	}
	kit.Eventually(t, kit.ClusterTimeout, "all are appended", func() bool {
		return latestOffsetFor(observer, "t", 2).Offset == 2+inFlight
	})
	require.EqualValues(t, 1, latestOffsetFor(observer, "t", -1).Offset)
	follower.Signal(syscall.SIGCONT)
	for i := range inFlight {
		frame, err := conn.Frame()
		require.NoError(t, err)
		resp := kmsg.ProduceResponse{Version: req.Version}
		require.NoError(t, resp.ReadFrom(frame[5:]))
		require.EqualValues(t, 2+i, resp.Topics[0].Partitions[0].BaseOffset)
	}

	// A leader that accepts no more clients still accepts its follower.
	limit := &kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeBroker, ResourceName: "1",
		Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{
			Name: "max.connections.per.ip", Value: new("1"),
		}},
	}}}
	require.Zero(t, conn.Call(limit).(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
	follower.Restart(false)
	require.Zero(t, conn.Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode)
	observer = kit.Dial(t, follower.Addr)
	kit.Eventually(t, kit.ClusterTimeout, "the follower has the record", func() bool {
		return latestOffsetFor(observer, "t", -2).Offset == 3+inFlight
	})
}
