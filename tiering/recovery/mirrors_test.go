package recovery

import (
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

func TestANodeOfThePreviousReleaseBlocksTheRecoveryOfAnArchive(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	old.create("orders", 1, map[string]string{config.MirrorNameKey: "old", config.MirrorOwnRetentionKey: "true"})
	w.do(command.NodeRegistered{Node: request.Node{ID: 7, MaxLevel: image.BaseLevel}})
	require.Contains(t, strings.Join(w.plan(Request{}, old).plan.Obstacles, "\n"), "needs format level 10")
	w.do(command.FeatureSet{Name: image.VersionFeature, Level: image.NewestLevel})
	require.Empty(t, w.plan(Request{}, old).plan.Obstacles)
}

func TestGapsReturnUnlessNewRecordsWillFillThem(t *testing.T) {
	old, w := lostCluster(t), newWorld(t, "new", 1, nil)
	old.create("mirrored", 1, map[string]string{config.MirrorNameKey: "old"})
	old.create("promoted", 1, nil)
	for _, name := range []string{"mirrored", "promoted"} {
		skipped := request.SkippedOffsets{}.With(request.OffsetRange{From: 3, To: 9})
		old.do(image.SkippedOffsetsRecords(cluster.TopicPartition{Topic: idOf(name)}, skipped)...)
	}
	counts := map[string]int64{}
	for _, topic := range w.plan(Request{Names: []string{"mirrored", "promoted"}}, old).topics {
		counts[topic.Name] = topic.Skipped[0].Count()
	}
	require.Equal(t, map[string]int64{"mirrored": 6, "promoted": 0}, counts)
}
