package clients

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// No client looks for added partitions within the test's time. librdkafka and kafka-python run with
// auto.offset.reset=latest. Java and franz-go are left out, because they assign from metadata that they keep for five
// minutes.
func TestRunningGroupsReadAddedPartitionsFromTheirStart(t *testing.T) {
	t.Parallel()
	names := []string{"librdkafka"}
	if kit.AllCases() {
		names = append(names, "sarama", "kafka-go", "kafkajs", "kafka-python")
	}
	settings := map[string][]string{"librdkafka": {"enable.auto.offset.store=false"}}
	c := kit.StartCluster(t, 1, quickGroups())
	for _, name := range names {
		t.Run(name, func(t *testing.T) {
			c.CreateTopic(name, 1, 1)
			l := newLedger(t, c, name)
			defer l.report()
			stop := carefulClients[name].start(l, "consumer", settings[name])
			kit.Eventually(t, groupLimit, "the group reads", func() bool {
				c.Write(name, 0, "before")
				l.mu.Lock()
				defer l.mu.Unlock()
				return l.read["before"]
			})

			grown, err := kadm.NewClient(c.Client()).UpdatePartitions(t.Context(), 3, name)
			require.NoError(t, err)
			require.NoError(t, grown.Error())
			for p := int32(1); p < 3; p++ {
				value := fmt.Sprint("added-", p)
				c.Write(name, p, value)
				l.note("written", value)
			}
			l.awaitReads()
			stop()
		})
	}
}
