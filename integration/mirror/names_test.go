package mirror

import (
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// askForCreation asks a broker to create missing topics, and reports whether it has the last one.
func askForCreation(t *testing.T, broker *kgo.Broker, topics ...string) bool {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = true
	for _, name := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
	}
	resp, err := req.RequestWith(t.Context(), broker)
	return err == nil && resp.Topics[len(topics)-1].ErrorCode == 0
}

// joinStreamsGroup returns the status details of a first heartbeat, whose topology has one changelog.
func joinStreamsGroup(t *testing.T, broker *kgo.Broker, input, changelog string) (details string) {
	none := []kmsg.TaskIDs{}
	req := &kmsg.StreamsGroupHeartbeatRequest{
		Group:                  "app",
		MemberID:               "m",
		RebalanceTimeoutMillis: 60_000,
		ActiveTasks:            none,
		StandbyTasks:           none,
		WarmupTasks:            none,
		Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
			Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
				{SubtopologyID: "0", SourceTopics: []string{input}, StateChangelogTopics: []kmsg.TopicInfo{{Topic: changelog}}},
			},
		},
	}
	resp, err := req.RequestWith(t.Context(), broker)
	require.NoError(t, err)
	for _, s := range resp.Status {
		details += s.StatusDetail
	}
	return details
}

func TestAStreamsGroupLeavesItsChangelogToTheMirror(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 1)
	source.CreateTopic("input", 1, 1)
	here.create(source, "")
	here.awaitCopy(source, "input")
	here.commit("other", "input", 0) // so that the group coordinator exists
	source.Node(1).Stop()
	broker := here.Client().Broker(1)
	kit.Eventually(t, kit.ClusterTimeout, "the changelog is refused", func() bool {
		return strings.Contains(joinStreamsGroup(t, broker, "input", "app-store"), "app-store (a mirror may need this name")
	})
	here.refuses("topic describe app-store", "app-store")
}

func TestAutomaticCreationLeavesNamesToTheMirror(t *testing.T) {
	t.Parallel()
	source, here := start(t, 1), start(t, 3)
	for _, topic := range []string{"orders", "promoted", "excluded"} {
		source.CreateTopic(topic, 1, 1)
	}
	source.Write("orders", 0, "a")
	here.create(source, "--exclude excluded.*")
	here.awaitCopy(source, "orders")
	client := here.Client()
	awaitCreation := func(broker int, topics ...string) {
		t.Helper()
		kit.Eventually(t, kit.ClusterTimeout, "the last topic is created", func() bool {
			return askForCreation(t, client.Broker(broker), topics...)
		})
	}
	for _, broker := range []int{1, 3} { // the mirror coordinator, and another
		_, err := here.admin.DeleteTopic(t.Context(), "orders")
		require.NoError(t, err)
		awaitCreation(broker, "orders", fmt.Sprint("only-here-", broker))
		here.awaitCopy(source, "orders")
	}
	awaitCreation(2, "excluded")

	here.run("mirror failover old --topic promoted --execute")
	_, err := here.admin.DeleteTopic(t.Context(), "promoted")
	require.NoError(t, err)
	awaitCreation(2, "promoted")

	listed, err := source.admin.ListTopics(t.Context())
	require.NoError(t, err)
	require.Len(t, listed, 3, "asking creates nothing at the source")
	source.Node(1).Stop()
	kit.Eventually(t, kit.ClusterTimeout, "a silent source keeps a selected name free", func() bool {
		require.False(t, askForCreation(t, client.Broker(2), "unknown"))
		return strings.Contains(here.Node(2).Log(), "does not say whether it has the topic")
	})
	awaitCreation(2, "excluded-too")
}
