package clients

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// TestBucketTopicsThroughKills gives each client a bucket topic and a group of two members,
// which also write without a break. One member is in zone b, and the other has no zone.
// The partitions forget the producers once, and then each broker is killed in turn.
func TestBucketTopicsThroughKills(t *testing.T) {
	t.Parallel()
	set := quickGroups()
	set["producer.id.expiration.check.interval.ms"] = "100"
	set["broker.session.timeout.ms"] = "12000" // Metadata lists a killed broker for that long
	c := kit.StartZones(t, set)
	kinds := []string{"java consumer", "confluent eager", "franz-go cooperative"}
	if kit.AllCases() {
		kinds = append(kinds, "sarama eager", "kafka-go eager", "kafka-python eager", "kafkajs eager")
	}
	if only := os.Getenv("TEST_CLIENT"); only != "" {
		kinds = slices.DeleteFunc(kinds, func(kind string) bool { return !strings.HasPrefix(kind, only+" ") })
		require.NotEmpty(t, kinds, "TEST_CLIENT")
	}
	var groups []*group
	for _, kind := range kinds {
		topic := strings.ReplaceAll(kind, " ", "-")
		c.CreateTopic(topic, groupPartitions, -1, kit.BucketTopic)
		groups = append(groups, groupOn(t, c, kind, topic))
	}
	join := func(clientID string) {
		for _, g := range groups {
			g.writer = clientID
			g.start("")
		}
		awaitWrites(groups)
		for _, g := range groups {
			g.settled(g.members...)
			g.caughtUp()
		}
	}
	join("shop,zone=b")
	c.RequireBundledBy(2) // although each broker leads a third of the partitions
	for _, g := range groups {
		c.RequireServedBy(g.topic, 2)
	}
	join("shop")
	c.RequireBundledBy(1, 2, 3)
	forgetProducers(t, c, groups)
	killEachBroker(t, c, groups, func() { awaitWrites(groups) })
	awaitWrites(groups)
	for _, g := range groups {
		g.end()
	}
	for _, g := range groups {
		g.requireWritesInTheLog(c)
	}
}

// awaitWrites waits until every member has a further record acknowledged in each partition.
func awaitWrites(groups []*group) {
	before := map[*member]int{}
	for _, g := range groups {
		for _, m := range g.members {
			before[m] = len(m.written())
		}
	}
	for _, g := range groups {
		for _, m := range g.members {
			kit.Eventually(g.t, groupLimit, fmt.Sprintf("%q of %s writes", m.writer, g.name), func() bool {
				require.NotRegexp(g.t, "(?m)^failed", strings.Join(m.heard(), "\n"), g.name)
				partitions := map[int]bool{}
				for _, ack := range m.written()[before[m]:] {
					partitions[ack[0]%groupPartitions] = true
				}
				return len(partitions) == groupPartitions
			})
		}
	}
}

// forgetProducers pauses the members until their producer ids have expired. The next batch of
// an idempotent one is then above sequence 0, is refused, and must be sent again.
func forgetProducers(t *testing.T, c *kit.Cluster, groups []*group) {
	admin := kadm.NewClient(c.Client())
	change := func(signal syscall.Signal, expiration string) {
		for _, g := range groups {
			for _, m := range g.members {
				require.NoError(t, m.cmd.Process.Signal(signal))
			}
		}
		altered, err := admin.AlterBrokerConfigs(t.Context(),
			[]kadm.AlterConfig{{Name: "producer.id.expiration.ms", Value: &expiration}})
		require.NoError(t, err)
		require.NoError(t, altered[0].Err)
	}
	change(syscall.SIGSTOP, "1000")
	for _, g := range groups {
		kit.Eventually(t, groupLimit, "the producers of "+g.name+" are forgotten", func() bool {
			described, err := admin.DescribeProducers(t.Context(), kadm.TopicsSet{
				g.topic: {0: {}, 1: {}, 2: {}, 3: {}, 4: {}, 5: {}},
			})
			return err == nil && len(described.SortedProducers()) == 0
		})
	}
	change(syscall.SIGCONT, "86400000")
	awaitWrites(groups)
	awaitWrites(groups) // the first acknowledgements may be from before the pause
	refused := 0.0
	for _, s := range c.Nodes {
		refused += s.Metric("strandline_request_errors_total", `api="Produce"`, `error="NOT_ENOUGH_REPLICAS"`)
	}
	idempotent := slices.DeleteFunc(slices.Clone(groups), func(g *group) bool { return g.client == "kafka-go" })
	require.GreaterOrEqual(t, int(refused), 2*len(idempotent))
}

// requireWritesInTheLog requires each acknowledged record at its offset, and each member's
// records in order and without a gap. Only kafka-go, which has no idempotence, may repeat any.
func (g *group) requireWritesInTheLog(c *kit.Cluster) {
	ends, err := g.admin.ListEndOffsets(g.context(), g.topic)
	require.NoError(g.t, err)
	require.NoError(g.t, ends.Error())
	for p := range groupPartitions {
		log := c.Read(g.topic, int32(p), int(ends[g.topic][int32(p)].Offset))
		for _, m := range g.members {
			where, next := fmt.Sprintf("%q in %s-%d", m.writer, g.topic, p), p
			for offset, value := range log {
				if number, own := strings.CutPrefix(value, m.writer+" "); own {
					if n := numbers(number)[0]; n >= next || g.client != "kafka-go" {
						require.Equal(g.t, next, n, "%s, offset %d", where, offset)
						next += groupPartitions
					}
				}
			}
			for _, ack := range m.written() {
				if n, offset := ack[0], ack[1]; n%groupPartitions == p {
					require.Less(g.t, n, next, "%s: an acknowledged record is lost", where)
					if offset >= 0 { // a client may not know the offset of a batch that it sent twice
						require.Equal(g.t, fmt.Sprint(m.writer, " ", n), log[offset], "%s, offset %d", where, offset)
					}
				}
			}
		}
	}
}
