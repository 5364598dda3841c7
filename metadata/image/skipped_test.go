package image

import (
	"maps"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/request"
)

func TestADeletedTopicKeepsItsGapsAsLongAsItsSettings(t *testing.T) {
	const windowMs = 1000
	for name, c := range map[string]struct{ partitions, configBytes int }{
		"small":           {partitions: 1},
		"many partitions": {partitions: 500},
		"large configs":   {partitions: 1, configBytes: 2 * maxDeletedTopicBytes},
	} {
		img := Empty()
		apply := func(records ...command.Record) {
			var err error
			img, _, err = img.Apply(Position{Index: img.Index() + 1, Term: 1},
				command.Command{Level: command.Level, ControllerEpoch: 1, Sequence: img.Index(), Records: records})
			require.NoError(t, err)
		}
		apply(command.ControllerStarted{Node: 1}, command.ClusterCreated{ClusterID: "c"})
		apply(command.FeatureSet{Name: VersionFeature, Level: BaseLevel})
		topic := &Topic{
			ID: cluster.TopicID{1}, Name: "t", Tiered: true,
			Configs: map[string]string{"k": strings.Repeat("v", c.configBytes)},
		}
		want := map[int32]request.SkippedOffsets{}
		for n := range int32(c.partitions) {
			topic.Partitions = append(topic.Partitions, &Partition{})
			want[n] = request.SkippedOffsets{Ranges: []request.OffsetRange{{From: 3, To: 9 + cluster.Offset(n)}}}
			apply(SkippedOffsetsRecords(cluster.TopicPartition{Topic: topic.ID, Partition: n}, want[n])...)
		}
		deleteAt := func(nowMs int64, topics ...*Topic) {
			apply(img.DeletedTopicRecords(topics, nowMs, windowMs, func(*Topic) bool { return true })...)
			apply(img.SkippedOffsetsPruningRecords()...)
		}
		deleteAt(0, topic)
		deleteAt(windowMs - 1)
		require.Equal(t, want, maps.Collect(img.DeletedTopics())[topic.ID].Skipped, name)

		deleteAt(windowMs)
		require.Empty(t, img.configs[skippedOffsetsPseudoBroker], name)
	}
}
