package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
)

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
