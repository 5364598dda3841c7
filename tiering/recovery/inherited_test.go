package recovery

import (
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/manifest"
)

func TestAnInheritedPolicyStartsNoCompactionInTheTier(t *testing.T) {
	policies := []string{"delete", "compact", "compact,delete", "delete,compact", ""}
	for _, was := range policies {
		for _, now := range policies {
			oldFile, newFile := map[string]string{"log.cleanup.policy": was}, map[string]string{"log.cleanup.policy": now}
			old := newWorld(t, "old", 1, oldFile)
			old.create("t", 1, nil)
			p := newWorld(t, "new", 1, newFile).plan(Request{}, old)
			before := config.EffectiveTopic(config.Layers{Static: oldFile, TieredByDefault: true})
			after := config.EffectiveTopic(config.Layers{Topic: p.topics[0].Configs, Static: newFile, TieredByDefault: true})
			require.False(t, after.TierCompacted, "from %q to %q", was, now)
			require.Equal(t, before.CleanupPolicy.Delete(), after.CleanupPolicy.Delete(), "from %q to %q", was, now)
			require.Equal(t, was != now, len(p.plan.Topics[0].Differences) == 1, "from %q to %q", was, now)
		}
	}
}

func TestRecoveredConfigsCanBeAltered(t *testing.T) {
	old := newWorld(t, "old", 1, map[string]string{"log.retention.hours": "1"})
	old.create("t", 1, nil)
	file := map[string]string{"log.local.retention.ms": "86400000"}
	p := newWorld(t, "new", 1, file).plan(Request{}, old)
	require.Equal(t, "3600000", p.topics[0].Configs["retention.ms"])
	require.True(t, configsAreValid(config.Layers{Topic: p.topics[0].Configs, Static: file, TieredByDefault: true}, nil),
		"%v", p.topics[0].Configs)
}

func TestASmallerClusterIsNamedOnce(t *testing.T) {
	old := newWorld(t, "old", 3, nil)
	old.create("a", 3, nil)
	old.create("b", 3, nil)
	p := newWorld(t, "new", 1, nil).plan(Request{}, old)
	require.NotContains(t, p.topics[0].Configs, minISRKey)
	require.Contains(t, p.plan.Topics[1].Differences, ConfigDifference{Key: ReplicationKey, Was: "3", Now: "1"})
	require.Contains(t, p.plan.Warnings,
		"a, b get a replication factor of 1 in place of 3, because this cluster has no more brokers")
}

func TestASnapshotOfAnEarlierReleaseKeepsWhatItHas(t *testing.T) {
	old := newWorld(t, "old", 1, map[string]string{"log.retention.ms": "-1", "log.cleaner.max.compaction.lag.ms": "4000"})
	old.create("t", 1, nil)
	w := newWorld(t, "new", 1, map[string]string{"message.max.bytes": "2000000"})
	v := w.survey(old)
	v.backups[0].Snapshot.TopicDefaults = nil
	p := newPlan(v, Request{}, w.broker, "")
	require.Equal(t, map[string]string{"retention.ms": "-1"}, p.topics[0].Configs)
	require.Contains(t, p.plan.Topics[0].Differences, ConfigDifference{
		Key:     "max.compaction.lag.ms",
		Now:     "9223372036854775807",
		Unknown: true,
	})
}

func TestATopicThatIsLaterThanTheSnapshot(t *testing.T) {
	old, w := newWorld(t, "old", 1, map[string]string{"log.retention.ms": "-1"}), newWorld(t, "new", 1, nil)
	for _, hasSnapshot := range []bool{true, false} {
		v := w.survey(old)
		if !hasSnapshot {
			v.backups = nil
		}
		v.partition(cluster.TopicPartition{Topic: idOf("t")}).Manifest = &manifest.Manifest{
			ClusterID: "old",
			TopicName: "t",
			CreatedMs: 1,
			Configs:   map[string]string{"retention.bytes": "-1"},
		}
		p := newPlan(v, Request{}, w.broker, "")
		var unknown []string
		for _, d := range p.plan.Topics[0].Differences {
			if d.Unknown {
				unknown = append(unknown, d.Key)
			}
		}
		require.Contains(t, unknown, ReplicationKey)
		require.NotContains(t, unknown, "retention.bytes")
		require.Equal(t, hasSnapshot, p.topics[0].Configs["retention.ms"] == "-1")
		require.Equal(t, !hasSnapshot, slices.Contains(unknown, "retention.ms"))
	}
}

func TestAnUndeletedTopicHasItsLastSettings(t *testing.T) {
	old := newWorld(t, "old", 3, nil)
	old.create("t", 3, map[string]string{"retention.ms": "-1"})
	topic, _ := old.img.Topic("t")
	old.delete("t", true)
	here, elsewhere := old.survey(old), newWorld(t, "new", 3, nil).survey(old)
	here.backups, here.deleted = nil, []catalog.DeletedTopic{{Topic: topic.ID, Name: "t", Partitions: 1, DeletedMs: 5}}
	for _, v := range []*storeScan{here, elsewhere} {
		v.now = time.UnixMilli(10)
		part := v.partition(cluster.TopicPartition{Topic: topic.ID})
		part.Manifest, part.Final = &manifest.Manifest{ClusterID: "old", TopicName: "t", CreatedMs: 1},
			&manifest.Manifest{TopicName: "t", CreatedMs: 6}
		part.Summary.LiveCount, part.Summary.LiveBytes = 2, 100
		p := newPlan(v, Request{Names: []string{"t"}}, old.broker, "")
		require.Equal(t, topic.Configs, p.topics[0].Configs)
		require.Equal(t, PlanTopic{
			Name:        "t",
			ID:          topic.ID.String(),
			Action:      Undelete,
			Replication: 3,
			Partitions:  []PlanPartition{{Objects: 2, Bytes: 100}},
		}, p.plan.Topics[0])
	}
}

func TestABackupOfDifferingFilesRecoversWhatKeepsMost(t *testing.T) {
	old := newWorld(t, "old", 1, map[string]string{"log.retention.bytes": "5000"})
	other := config.Broker{Static: map[string]string{
		"log.retention.hours":             "8760",
		"log.cleanup.policy":              "compact",
		"log.cleaner.delete.retention.ms": "99999999",
	}}
	old.do(command.BrokerRegistered{
		ID:       2,
		Features: map[string]request.FeatureRange{image.VersionFeature: {Min: 1, Max: image.BaseLevel}},
		Defaults: other.SharedDefaults(),
	})
	old.create("tiered", 1, nil)
	old.create("untiered", 1, map[string]string{"remote.storage.enable": "false"})
	p := newWorld(t, "new", 1, nil).plan(Request{}, old)

	want := map[string]string{"cleanup.policy": "", "retention.ms": "31536000000", "delete.retention.ms": "99999999"}
	require.Equal(t, want, p.topics[0].Configs)
	require.True(t, configsAreValid(config.Layers{Topic: want, TieredByDefault: true}, nil))
	want["remote.storage.enable"] = "false"
	want["retention.bytes"] = "5000"
	delete(want, policyKey)
	require.Equal(t, want, p.topics[1].Configs)
	require.Contains(t, p.plan.Topics[1].Differences, ConfigDifference{Key: policyKey, Now: "delete", Unknown: true})

	for _, topic := range newWorld(t, "new", 1, other.Static).plan(Request{}, old).topics {
		require.NotContains(t, topic.Configs, policyKey, "the new files keep as much")
	}
}

func TestAListThatIsCutSaysWhereTheRestIs(t *testing.T) {
	names := slices.Repeat([]string{"t"}, namesPerWarningMax)
	require.NotContains(t, listNames(names), "json")
	require.Contains(t, listNames(append(names, "u")), "t and 1 more (see -o json)")
}
