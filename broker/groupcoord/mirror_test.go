package groupcoord

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/command"
	"strandline/metadata/config"
)

func TestMirroredOffsets(t *testing.T) {
	bubble(t, func(t *testing.T, k *kit) {
		tp := cluster.TopicPartition{Topic: k.w.topic("t", 1)}
		copies := func(id string, offset cluster.Offset, want group.MirrorOutcome, committed cluster.Offset) {
			t.Helper()
			outcomes, err := k.groups.copyOffsets(t.Context(), copyOffsetsRequest{
				[]byte(id), []copiedOffset{{Partition: tp, Offset: offset}},
			})
			require.NoError(t, err)
			require.Equal(t, []group.MirrorOutcome{want}, outcomes)
			require.Equal(t, committed, k.committed(id, "t"))
		}
		copies("g", 9, group.MirrorRefused, cluster.NoOffset)
		k.w.apply(command.ConfigsChanged{
			Topic:   tp.Topic,
			Changes: []command.ConfigChange{{Key: config.MirrorNameKey, Value: "old"}},
		})
		copies("g", 9, group.MirrorStored, 9)
		k.restart()
		copies("g", 4, group.MirrorStored, 4)
		k.stable("g", "t")
		copies("g", 4, group.MirrorMoved, 4)
		copies("g", 5, group.MirrorOvertaken, 4)

		k.w.topic("other", 1)
		k.stable("elsewhere", "other")
		copies("elsewhere", 5, group.MirrorStored, 5)
		k.stable("early", "t")
		copies("early", 5, group.MirrorBlocked, cluster.NoOffset)

		require.NoError(t, k.commit("moved", "t", 7, group.JoinResponse{Generation: -1}))
		copies("moved", 5, group.MirrorMoved, 7)
		copies("moved", 8, group.MirrorOvertaken, 7)
		_, err := k.groups.DeleteOffsets(t.Context(), "moved", group.OffsetDeleteRequest{
			Partitions: []group.PartitionName{{Topic: "t"}},
		})
		require.NoError(t, err)
		copies("moved", 5, group.MirrorStored, 5)
	})
}
