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

// quickGroups are broker settings under which groups form at once.
func quickGroups() map[string]string {
	return map[string]string{
		"group.initial.rebalance.delay.ms": "200", "offsets.topic.num.partitions": "3",
		"group.consumer.min.heartbeat.interval.ms": "100", "group.consumer.heartbeat.interval.ms": "300",
	}
}

// groupOn returns a group without members. Its kind is a client and a protocol.
func groupOn(t *testing.T, c *kit.Cluster, kind, topic string) *group {
	client, protocol, _ := strings.Cut(kind, " ")
	producer := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	g := &group{
		t:            t,
		client:       client,
		protocol:     protocol,
		name:         client + "-" + protocol,
		topic:        topic,
		subscription: topic,
		session:      20 * time.Second,
		bootstrap:    strings.Join(c.Addrs(), ","),
		kgo:          producer,
		admin:        kadm.NewClient(producer),
		seen:         map[[2]int]int{},
	}
	t.Cleanup(g.end)
	return g
}

// killEachBroker takes each of three brokers down in turn. Before and after each kill, write
// gives the groups new records. The groups must read and commit them, and no member may fail.
func killEachBroker(t *testing.T, c *kit.Cluster, groups []*group, write func()) {
	for id := int32(1); id <= 3; id++ {
		write()
		t.Logf("%s: broker %d is killed", time.Now().Format(time.TimeOnly), id)
		c.Node(id).Kill()
		write()
		c.Await("the broker is fenced", func(m *kmsg.MetadataResponse) bool { return len(m.Brokers) == 2 })
		for _, g := range groups {
			g.admin = kadm.NewClient(c.Client()) // FetchOffsets never forgets a dead coordinator
			g.caughtUp()
		}
		c.Start(id)
		for _, g := range groups {
			c.AwaitInSync(g.topic, "__consumer_offsets")
		}
	}
	for _, g := range groups {
		g.settled(g.members...)
		for _, m := range g.members {
			require.NotRegexp(t, "(?m)^(failed|fenced)", strings.Join(m.heard(), "\n"), g.name)
		}
	}
}

// TestGroupsGoOnWhileEachBrokerIsKilled: two members of each client read and commit
// everything, with each of three brokers down in turn. No member is restarted.
func TestGroupsGoOnWhileEachBrokerIsKilled(t *testing.T) {
	t.Parallel()
	c := kit.StartCluster(t, 3, quickGroups())
	c.CreateTopic("t", groupPartitions, -1)
	kinds := []string{"kcat eager", "java consumer", "franz-go cooperative"}
	if kit.AllCases() {
		kinds = append(kinds, "java eager", "franz-go consumer", "confluent consumer", "sarama eager", "kafka-python eager",
			"kafkajs eager")
	}
	var groups []*group
	for _, kind := range kinds {
		g := groupOn(t, c, kind, "t")
		if g.client == "kcat" { // its members are always static here
			g.settled(g.start("a"), g.start("b"))
		} else {
			g.settled(g.start(""), g.start(""))
		}
		groups = append(groups, g)
	}
	killEachBroker(t, c, groups, func() { groups[0].produce(20) })
}
