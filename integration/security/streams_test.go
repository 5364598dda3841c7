package security

import (
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// A heartbeat creates internal topics only with its sender's rights and quota.
func TestInternalTopicsOfAStreamsGroup(t *testing.T) {
	t.Parallel()
	g := startGuarded(t)
	g.run(t, "topic create app-in", "acl grant --principal bob --operation Read --group app")
	root, bob := g.as(t, "root"), g.as(t, "bob")
	root.Call(&kmsg.FindCoordinatorRequest{Version: 3, CoordinatorKey: "app"})
	join := func(group string, changelogs ...kmsg.TopicInfo) (details string, err error) {
		none := []kmsg.TaskIDs{}
		err = settled(t, func() int16 {
			resp := bob.Call(&kmsg.StreamsGroupHeartbeatRequest{
				Version:                1,
				Group:                  group,
				MemberID:               "m",
				RebalanceTimeoutMillis: 60_000,
				ActiveTasks:            none,
				StandbyTasks:           none,
				WarmupTasks:            none,
				Topology: &kmsg.StreamsGroupHeartbeatRequestTopology{
					Subtopologies: []kmsg.StreamsGroupHeartbeatRequestTopologySubtopology{
						{SubtopologyID: "0", SourceTopics: []string{"app-in"}, StateChangelogTopics: changelogs},
					},
				},
			}).(*kmsg.StreamsGroupHeartbeatResponse)
			for _, s := range resp.Status {
				details += s.StatusDetail
			}
			return resp.ErrorCode
		})
		return details, err
	}
	store := kmsg.TopicInfo{Topic: "app-store"}
	_, err := join("app", store)
	require.ErrorIs(t, err, kerr.TopicAuthorizationFailed)

	g.run(t, "acl grant --principal bob --operation Describe --topic app- --prefixed")
	details, err := join("app", store)
	require.NoError(t, err)
	require.Contains(t, details, "Creation failed: app-store (Authorization failed.")

	g.run(t, "acl grant --principal bob --streams app --input app-in")
	details, _ = join("app", store)
	require.NotContains(t, details, "Creation failed")
	details, _ = join("app", store)
	require.NotContains(t, details, "missing")
	require.Regexp(t, `audit=change principal=User:bob .*api=StreamsGroupHeartbeat item="topic app-store"`, g.Log())

	g.run(t, "acl grant --principal alice --operation Describe --group app")
	described := g.as(t, "alice").
		Call(&kmsg.StreamsGroupDescribeRequest{Groups: []string{"app"}}).(*kmsg.StreamsGroupDescribeResponse).Groups[0]
	require.Equal(t, kerr.TopicAuthorizationFailed.Code, described.ErrorCode)
	require.Nil(t, described.Topology)

	g.run(t, "acl grant --principal bob --operation Read --group wide",
		"quota set --user bob controller_mutation_rate=0.01")
	details, _ = join("wide", kmsg.TopicInfo{Topic: "app-one"}, kmsg.TopicInfo{Topic: "app-two"})
	require.Contains(t, details, "Creation failed: app-two (The throttling quota")
}
