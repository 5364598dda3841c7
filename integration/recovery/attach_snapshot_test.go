package recovery

import (
	"regexp"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

func (s *site) awaitOutput(pattern string, args ...string) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout, "the output matches "+pattern, func() bool {
		stdout, _, _ := s.try(args...)
		return regexp.MustCompile(pattern).MatchString(stdout)
	})
}

// askFor requests a topic's metadata as a client that allows automatic creation.
func (s *site) askFor(topic string) (outcome error) {
	req := kmsg.NewPtrMetadataRequest()
	req.AllowAutoTopicCreation = true
	req.Topics = []kmsg.MetadataRequestTopic{{Topic: &topic}}
	client := s.client()
	kit.Eventually(s.t, kit.ClusterTimeout, "the creation ends", func() bool {
		resp, err := req.RequestWith(s.t.Context(), client)
		require.NoError(s.t, err)
		outcome = kerr.ErrorForCode(resp.Topics[0].ErrorCode)
		return resp.Topics[0].ErrorCode != kerr.LeaderNotAvailable.Code
	})
	return outcome
}

func TestAnAttachmentFollowsTheSourcesSnapshot(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store["schema.registry.listeners"] = "http://127.0.0.1:0"
	store["auto.create.topics.enable"] = "true"
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.fill("orders", 1, 1, "v")
	source.flush()
	view := startSite(t, 1, attachedTo(store))
	require.ErrorIs(t, view.askFor("orders"), kerr.UnknownTopicOrPartition)
	view.attach("--execute")
	frozen := startSite(t, 1, attachedTo(store))
	frozen.attach("--execute", "--as-of", now(t))
	described := frozen.run("topic", "describe", "orders")
	require.Regexp(t, `\nretention.ms .*no effect`, described)
	require.NotContains(t, described, "active segment")

	source.create("refunds", 1)
	source.register("orders-value")
	source.run("topic", "alter", "orders", "--config", "retention.ms=987654321")
	source.flush()
	require.ErrorIs(t, view.askFor("refunds"), kerr.UnknownTopicOrPartition)
	require.NoError(t, view.askFor("own"))
	view.awaitOutput("orders-value", "schema", "list")
	frozen.awaitOutput("orders-value", "schema", "list")
	view.awaitOutput("987654321", "topic", "describe", "orders")
	require.Equal(t, described, frozen.run("topic", "describe", "orders"))
	require.Len(t, view.attach("--execute").Topics, 1)

	source.run("topic", "alter", "orders", "--config", "remote.log.copy.disable=true",
		"--config", "local.retention.ms=-2", "--config", "local.retention.bytes=-2")
	source.flush()
	view.awaitOutput("waiting: .*uploads off", "topic", "describe", "orders")
	source.run("topic", "alter", "orders", "--config", "remote.log.copy.disable=false")
	source.flush()
	view.awaitOutput("behind the source's store", "topic", "describe", "orders")
	require.Equal(t, source.records("orders"), view.records("orders"))
}

func TestNoClientTakesTheNameOfATopicThatTheSourceDeleted(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store["auto.create.topics.enable"] = "true"
	store[windowKey] = "3600000"
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.fill("orders", 1, 1, "v")
	source.flush()
	want := source.records("orders")
	before := now(t)
	source.run("topic", "delete", "orders")
	source.flush()
	view := startSite(t, 1, attachedTo(store))
	require.ErrorIs(t, view.askFor("orders"), kerr.UnknownTopicOrPartition)
	view.attach("--execute", "--as-of", before)
	require.Equal(t, want, view.records("orders"))
}
