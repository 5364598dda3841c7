package clients

import (
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// TestGroupsGoOnWhileEachBrokerIsKilled: two members of each client read and commit
// everything, with each of three brokers down in turn. No member is restarted.
func TestGroupsGoOnWhileEachBrokerIsKilled(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, map[string]string{
		"group.initial.rebalance.delay.ms": "200", "offsets.topic.num.partitions": "3",
		"group.consumer.min.heartbeat.interval.ms": "100", "group.consumer.heartbeat.interval.ms": "300",
	})
	c.CreateTopic("t", groupPartitions, -1)
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	kinds := []string{"kcat eager", "java consumer", "franz-go cooperative"}
	if kit.Long() {
		kinds = append(kinds, "java eager", "franz-go consumer", "confluent consumer", "sarama eager", "kafka-python eager", "kafkajs eager")
	}
	var groups []*group
	for _, kind := range kinds {
		client, protocol, _ := strings.Cut(kind, " ")
		g := &group{
			t: t, client: client, protocol: protocol, name: client + "-" + protocol, topic: "t", subscription: "t", session: 20 * time.Second,
			bootstrap: strings.Join(c.Addrs(), ","), kgo: producer, admin: kadm.NewClient(producer), seen: map[[2]int]int{},
		}
		t.Cleanup(g.end)
		if client == "kcat" { // its members are always static here
			g.settled(g.start("a"), g.start("b"))
		} else {
			g.settled(g.start(""), g.start(""))
		}
		groups = append(groups, g)
	}
	for id := int32(1); id <= 3; id++ {
		groups[0].produce(20)
		c.Node(id).Kill()
		groups[0].produce(20)
		c.Await("the broker is fenced", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
		for _, g := range groups {
			g.admin = kadm.NewClient(c.Client()) // FetchOffsets never forgets a dead coordinator
			g.caughtUp()
		}
		c.Start(id)
		c.AwaitInSync("t", "__consumer_offsets")
	}
	for _, g := range groups {
		g.settled(g.members...)
		for _, m := range g.members {
			require.NotRegexp(t, "(?m)^(failed|fenced)", strings.Join(m.heard(), "\n"), g.name)
		}
	}
}
