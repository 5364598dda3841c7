package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/cluster"
	"strandline/tiering/manifest"
)

func TestPlanNamesATopicThatGetsDefaultRetention(t *testing.T) {
	topic := &foundTopic{manifest: &manifest.Manifest{}}
	topic.Name, topic.Configs = "orders", map[string]string{"retention.bytes": "-1"}
	p := &planner{survey: &survey{topics: map[cluster.TopicID]map[int32]*surveyed{topic.ID: {0: {}}}}}
	p.planTopic(topic)
	require.Len(t, p.plan.Warnings, 1)
	require.Contains(t, p.plan.Warnings[0], "orders is in no snapshot, so it gets this cluster's default for retention.ms, cleanup.policy;")
}
