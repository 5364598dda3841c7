package cost

import (
	"context"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// machine stops and starts one broker. Each function returns when it is done.
type machine struct{ kill, stop, start func() }

// BenchmarkClientFailover reports a producer's longest wait for an acknowledgement
// while its leader is killed or stopped. The producer retries every 100 ms.
//
//	go test -run '^$' -bench ClientFailover -benchtime 1x ./integration/cost
func BenchmarkClientFailover(b *testing.B) {
	b.Run("Strandline", func(b *testing.B) {
		c := kit.StartCluster(b, 3, nil)
		var machines []machine
		for i, n := range c.Nodes {
			machines = append(machines, machine{n.Kill, func() { n.Stop() }, func() { c.Start(int32(i + 1)) }})
		}
		(&trio{B: b, addrs: c.Addrs()}).failovers(machines, 20)
	})
	b.Run("Kafka", func(b *testing.B) {
		t := trio{B: b}
		var machines []machine
		for _, n := range kit.StartKafkaCluster(b, 3, "1G") {
			t.addrs, machines = append(t.addrs, n.Addr), append(machines, machine{n.Kill, n.Stop, func() { n.Start() }})
		}
		t.failovers(machines, 3)
	})
}

func (t *trio) failovers(machines []machine, samples int) {
	const topic = "failover"
	producer := t.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))
	defer producer.Close()
	admin := kadm.NewClient(producer)
	_, err := admin.CreateTopic(t.Context(), 1, 3, map[string]*string{"min.insync.replicas": kadm.StringPtr("2")}, topic)
	require.NoError(t, err)
	t.ReportMetric(0, "ns/op")
	for _, kind := range []string{"kill", "orderly"} {
		var waits []time.Duration
		for range samples {
			var p kadm.PartitionDetail
			kit.Eventually(t, kit.ClusterTimeout, "all replicas are in sync", func() bool {
				topics, _ := admin.ListTopics(t.Context(), topic)
				p = topics[topic].Partitions[0]
				return len(p.ISR) == len(machines) && p.Leader > 0
			})
			leader := machines[p.Leader-1]
			end := leader.stop
			if kind == "kill" {
				end = leader.kill
			}
			waits = append(waits, t.longestWait(producer, end))
			leader.start()
		}
		slices.Sort(waits)
		t.ReportMetric(waits[samples/2].Seconds(), fmt.Sprint(kind, "-median-s"))
		t.ReportMetric(waits[samples-1].Seconds(), fmt.Sprint(kind, "-worst-s"))
	}
}

// longestWait produces one record after another, until one has been sent after the
// end of the leader. No record may fail.
func (t *trio) longestWait(producer *kgo.Client, endLeader func()) (longest time.Duration) {
	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{}).FirstErr())
	ending, ended := context.WithCancel(ctx)
	go func() {
		defer ended()
		endLeader()
	}()
	for last := false; !last; {
		last = ending.Err() != nil
		sent := time.Now()
		require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{}).FirstErr())
		longest = max(longest, time.Since(sent))
	}
	return longest
}
