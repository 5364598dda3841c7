package configs

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

func protectedListener(t *testing.T) {
	n := with(t, "listeners=INNER://127.0.0.1:0,PLAINTEXT://127.0.0.1:0", "inter.broker.listener.name=INNER",
		"listener.security.protocol.map=INNER:PLAINTEXT,PLAINTEXT:PLAINTEXT", "max.connections=0")
	require.Len(t, brokers(t, n), 1)
}

func TestBrokerOverridesApplyLiveAndAfterARestart(t *testing.T) {
	t.Parallel()
	n := start(t)
	n.mustAlter(ofBroker, "", "num.io.threads=16", "plugin.token=s3cret")
	n.mustAlter(ofBroker, "1", "num.io.threads=12", "max.connections.per.ip=0",
		"max.connections.per.ip.overrides=localhost:20", "remote.log.reader.threads=16")
	n.eventually("the change is applied", func() bool {
		return strings.Contains(n.Log(), "until the broker is restarted")
	})
	for _, key := range []string{"num.io.threads", "plugin.token", "remote.log.reader.threads"} {
		require.Equal(t, 1, strings.Count(n.Log(), "key="+key+" "), key)
	}
	require.NotContains(t, n.Log(), "s3cret")
	check := func() {
		response := n.describe(ofBroker, "1")
		require.Equal(t, "12", *response["num.io.threads"].Value)
		require.True(t, response["plugin.token"].IsSensitive)
		for range 21 {
			kit.Dial(t, n.Addr)
		}
		n.eventually("the limit is hit", func() bool {
			return n.Metric("strandline_limit_hits_total", `limit="connections_per_ip"`) > 0
		})
	}
	check()
	n.Restart(true)
	n = n.to(t)
	check()
}

func TestProducerExpirationChangesLive(t *testing.T) {
	t.Parallel()
	n := start(t)
	topic := n.create(1)
	b := recordbatch.NewBuilder(recordbatch.Options{Producer: &recordbatch.Producer{ID: 5000}})
	b.Add(time.Now().UnixMilli(), nil, []byte("v"))
	require.Zero(t, n.put(topic, 0, b.Build()).ErrorCode)
	known := func() int {
		req := kmsg.NewPtrDescribeProducersRequest()
		req.Topics = []kmsg.DescribeProducersRequestTopic{{Topic: topic, Partitions: []int32{0}}}
		return len(ask[*kmsg.DescribeProducersResponse](n, req).Topics[0].Partitions[0].ActiveProducers)
	}
	require.Equal(t, 1, known())
	n.mustAlter(ofBroker, "", "producer.id.expiration.ms=1")
	n.eventually("the producer is forgotten", func() bool { return known() == 0 })
}

func partitionVerification(t *testing.T) {
	n := with(t, "transaction.partition.verification.enable=false")
	topic, producer := n.create(1), recordbatch.Producer{ID: 5000}
	taken := func(version int16) bool {
		producer.ID++ // unknown to any coordinator
		b := recordbatch.NewBuilder(recordbatch.Options{Producer: &producer, Transactional: true})
		b.Add(time.Now().UnixMilli(), nil, []byte("v"))
		req := kit.Produce(version, topic, 0, b.Build())
		req.TransactionID = &topic
		return kit.Dial(t, n.Addr).Call(req).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode == 0
	}
	require.True(t, taken(11))
	require.False(t, taken(12), "transaction version 2 always asks")
	n.mustAlter(ofBroker, "", "transaction.partition.verification.enable=true")
	n.eventually("batches are verified", func() bool { return !taken(11) })
}
