package protocol

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
	"strandline/metadata/config"
)

func TestProduceToABucketTopic(t *testing.T) {
	t.Parallel()
	c := kit.StartZones(t, map[string]string{
		"bucket.write.linger.ms":         "20",
		"compat.legacy.clients":          "true",
		"authorizer.class.name":          config.StandardAuthorizer,
		"allow.everyone.if.no.acl.found": "true",
		"node.principals":                "User:ANONYMOUS",
	})
	create := func(name string, configs ...string) (leader, follower *kit.Raw) {
		c.CreateTopic(name, 1, 3, configs...)
		c.AwaitInSync(name)
		id := c.Leader(name, 0)
		return kit.Dial(t, c.Addrs()[id-1]), kit.Dial(t, c.Addrs()[id%3])
	}
	cli := func(args ...string) {
		_, stderr, code := c.Node(1).CLI("", args...)
		require.Zero(t, code, stderr)
	}
	batchOf := func(value string, producer *recordbatch.Producer) recordbatch.Batch {
		b := recordbatch.NewBuilder(recordbatch.Options{Producer: producer, Transactional: value == "transactional"})
		b.Add(time.Now().UnixMilli(), nil, []byte(value))
		return b.Build()
	}
	produce := func(t *testing.T, conn *kit.Raw, req *kmsg.ProduceRequest) (kmsg.ProduceResponseTopicPartition, int32) {
		resp, err := conn.Try(req)
		require.NoError(t, err)
		return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0], resp.(*kmsg.ProduceResponse).ThrottleMillis
	}

	t.Run("a follower answers as the leader of an ordinary topic", func(t *testing.T) {
		settings := []string{"compression.type=lz4", "max.message.bytes=1000"}
		ordinary, _ := create("ordinary", settings...)
		_, receiver := create("bucket", append(settings, kit.BucketTopic)...)
		set, _, err := new(recordbatch.Downgrader).Append(nil, batchOf("old", nil), 1, 0, 1000, true)
		require.NoError(t, err)
		damaged := batchOf("damaged", nil)
		damaged[len(damaged)-1]++
		var codes []int16
		for i, x := range []struct {
			version, acks int16
			records       []byte
		}{
			{2, 1, set},
			{2, 1, nil},
			{3, -1, batchOf("v3", nil)},
			{9, 1, batchOf("v9", nil)},
			{12, -1, batchOf("once", &recordbatch.Producer{ID: 1})},
			{12, -1, batchOf("once", &recordbatch.Producer{ID: 1})},
			{9, -1, batchOf("gap", &recordbatch.Producer{ID: 1, BaseSequence: 5})},
			{9, -1, batchOf("transactional", &recordbatch.Producer{ID: 2})},
			{9, 2, batchOf("acks", nil)},
			{9, 1, set},
			{9, 1, nil},
			{9, 1, damaged},
			{9, 1, batchOf(strings.Repeat("large", 300), nil)},
		} {
			var got [2]kmsg.ProduceResponseTopicPartition
			for j, conn := range []*kit.Raw{ordinary, receiver} {
				req := kit.Produce(x.version, []string{"ordinary", "bucket"}[j], 0, x.records)
				req.Acks = x.acks
				got[j], _ = produce(t, conn, req)
				got[j].ErrorMessage = nil // it names the topic
			}
			require.Equal(t, got[0], got[1], "request %d", i)
			codes = append(codes, got[1].ErrorCode)
		}
		require.Equal(t, []int16{0, 0, 0, 0, 0, 0, 45, 53, 21, 87, 87, 2, 10}, codes)
		require.Equal(t, []string{"old", "v3", "v9", "once"}, c.Read("bucket", 0, 4))
		kit.Eventually(t, kit.ClusterTimeout, "both followers read converted batches from bundles", func() bool {
			return len(slices.DeleteFunc(slices.Clone(c.Nodes), func(s *kit.Server) bool {
				return s.Metric("strandline_replication_referenced_bytes_total") == 0
			})) == 2
		})
	})

	t.Run("a pipeline without acks keeps its order through switches", func(t *testing.T) {
		leader, _ := create("switched")
		var want []string
		for _, path := range []string{"bucket", "direct", "bucket", "direct"} {
			switched := make(chan int)
			go func() {
				_, _, code := c.Node(1).CLI("", "topic", "alter", "switched", "--config", "write.path="+path)
				switched <- code
			}()
			for tick := time.Tick(2 * time.Millisecond); switched != nil; {
				select {
				case <-tick:
				case code := <-switched:
					require.Zero(t, code)
					switched = nil
				}
				want = append(want, fmt.Sprint(len(want)))
				req := kit.Produce(9, "switched", 0, batchOf(want[len(want)-1], nil))
				req.Acks = 0
				leader.Send(req)
			}
		}
		require.Equal(t, want, c.Read("switched", 0, len(want)))
	})

	t.Run("a broker without a replica relays writes with acks=0", func(t *testing.T) {
		for name, configs := range map[string][]string{"relayed": nil, "relayed-bucket": {kit.BucketTopic}} {
			c.CreateTopic(name, 1, 2, configs...)
			c.AwaitInSync(name)
			outsider := int32(1 + 2 + 3)
			for _, topic := range c.Metadata(1).Topics {
				if *topic.Topic == name {
					outsider -= topic.Partitions[0].Replicas[0] + topic.Partitions[0].Replicas[1]
				}
			}
			for _, value := range []string{"a", "b"} {
				conn := kit.Dial(t, c.Node(outsider).Addr)
				sendNow(conn, name, batchOf(value, nil))
				require.True(t, conn.Closed(), "the client must look for the leader")
			}
			require.ElementsMatch(t, []string{"a", "b"}, c.Read(name, 0, 2))
		}
	})

	t.Run("the receiver applies quotas and ACLs", func(t *testing.T) {
		_, receiver := create("guarded", kit.BucketTopic)
		req := kit.Produce(9, "guarded", 0, batchOf(strings.Repeat("x", 1000), nil))
		cli("quota", "set", "--default-client-id", "producer_byte_rate=2000")
		kit.Eventually(t, kit.ClusterTimeout, "a throttled write", func() bool {
			result, throttle := produce(t, receiver, req)
			require.Zero(t, result.ErrorCode)
			return throttle > 0
		})
		cli("acl", "grant", "--principal", "another", "--producer", "--topic", "guarded")
		kit.Eventually(t, kit.ClusterTimeout, "a denied write", func() bool {
			result, _ := produce(t, receiver, req)
			return result.ErrorCode == kerr.TopicAuthorizationFailed.Code
		})
	})
}
