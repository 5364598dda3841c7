package status

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/admin/report"
	"strandline/integration/kit/images"
	"strandline/internal/cluster"
	"strandline/metadata/access"
	"strandline/metadata/command"
	"strandline/metadata/config"
)

// configured creates a topic with one config, and one partition on broker 1. It returns the topic's id.
func (k *kit) configured(name, key, value string) string {
	return k.AddTopic(command.TopicCreated{Name: name, Configs: map[string]string{key: value}},
		images.Healthy(1)).Topic.String()
}

func TestEachTopicHasItsOwnPolicyOrTheBrokers(t *testing.T) {
	bubble(t, func(k *kit) {
		k.r.Broker.Static = map[string]string{"log.cleanup.policy": "compact"}
		k.configured("empty", "cleanup.policy", "")
		k.configured("own", "cleanup.policy", "delete")
		k.topic("inherited", images.Healthy(1))
		require.Equal(k, map[string]report.TopicTraits{"empty": {}, "own": {}, "inherited": {Compacted: true}},
			fetch[map[string]report.TopicTraits](k, report.TraitsPath))
	})
}

func TestTraitsFollowTheRights(t *testing.T) {
	bubble(t, func(k *kit) {
		type traits = map[string]report.TopicTraits
		k.topic("plain", images.Healthy(1))
		k.configured("keys", "cleanup.policy", "compact,delete")
		k.configured("logs", config.WritePathKey, config.WritePathBucket)
		k.configured("copy", config.MirrorNameKey, "old")
		require.Equal(k, traits{
			"plain": {},
			"keys":  {Compacted: true},
			"logs":  {Bucket: true},
			"copy":  {ReadOnly: true, Mirror: "old"},
		}, fetch[traits](k, report.TraitsPath))
		require.Equal(k, traits{"logs": {Bucket: true}}, fetch[traits](k, report.TraitsPath+"?topic=logs"))

		k.mayDescribe(map[access.ResourceType]string{access.Topic: "*"})
		require.Equal(k, traits{"plain": {}, "keys": {}, "logs": {}, "copy": {ReadOnly: true}},
			fetch[traits](k, report.TraitsPath))
		k.mayDescribe(map[access.ResourceType]string{access.Cluster: access.ClusterName, access.Topic: "copy"})
		require.Equal(k, traits{"copy": {ReadOnly: true, Mirror: "old"}}, fetch[traits](k, report.TraitsPath))
	})
}

func TestRecordCountsAreWholeAndMarkTheirDoubts(t *testing.T) {
	bubble(t, func(k *kit) {
		type counts = map[string]report.RecordCount
		plain := k.topic("plain", images.Healthy(1), images.Healthy(2), images.Healthy(2)).Topic.String()
		partial := k.topic("partial", images.Healthy(1), images.Healthy(3)).Topic.String()
		keys := k.configured("keys", "cleanup.policy", "compact")
		mirrored := k.configured("copy", config.MirrorNameKey, "old")
		k.answer(1, ledOffsetsCall.method, map[string]ledOffsets{
			plain:    {1, 10},
			partial:  {1, 5},
			keys:     {1, 7},
			mirrored: {1, 8},
		})
		k.answer(2, ledOffsetsCall.method, map[string]ledOffsets{plain: {2, 30}}) // broker 3 does not answer
		require.Equal(k, counts{
			"plain": {Offsets: 40},
			"keys":  {Offsets: 7, Sparse: true},
			"copy":  {Offsets: 8, Sparse: true},
		}, fetch[counts](k, report.RecordCountsPath))

		everyone := k.caller
		k.mayDescribe(map[access.ResourceType]string{access.Topic: "plain"})
		require.Equal(k, counts{"plain": {Offsets: 40, Sparse: true}}, fetch[counts](k, report.RecordCountsPath),
			"the mark does not tell the cleanup.policy")

		k.caller = everyone
		k.topic(cluster.TransactionsTopic, images.Healthy(1))
		require.True(k, fetch[counts](k, report.RecordCountsPath)["plain"].Sparse)
	})
}
