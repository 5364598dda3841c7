package recovery

import (
	"math"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/metadata/config"
	"strandline/metadata/image"
	"strandline/metadata/request"
	"strandline/tiering/backup"
	"strandline/tiering/history"
	"strandline/tiering/inventory/inventorytest"
)

func TestAPastTopicHasTheGapsThatTheStoreHasSaved(t *testing.T) {
	archive := map[string]string{config.MirrorNameKey: "old", config.MirrorOwnRetentionKey: "true"}
	// The second gap lies in an upload after the chosen time.
	gaps := map[int32]request.SkippedOffsets{0: {Ranges: []request.OffsetRange{{From: 2, To: 4}, {From: 12, To: 14}}}}
	id := backup.TopicID(inventorytest.TopicIDOf("t"))
	read := func(configs map[string]string, snapshot *backup.Snapshot) *PastTopic {
		s := inventorytest.NewSource(t)
		first := s.Segment(0, 10)
		early, late := s.ManifestOf(1, 100, first), s.ManifestOf(2, 200, first, s.Segment(10, 20))
		early.Configs, late.Configs = configs, configs
		s.Write(early)
		s.Write(late)
		if snapshot != nil {
			snapshot.ClusterID, snapshot.CreatedMs = "owner", 400
			data, err := backup.Encode(snapshot)
			require.NoError(t, err)
			s.Put(backup.ObjectName{Generation: 1, Series: backup.SnapshotSeries}.Key(s.Writer.Layout), data)
		}
		topic, err := ReadPastTopic(
			t.Context(),
			s.Writer,
			history.PastRequest{Topic: "t", AsOfMs: 150, UntilMs: math.MaxInt64},
		)
		require.NoError(t, err)
		return topic
	}
	for name, snapshot := range map[string]*backup.Snapshot{
		"alive": {Topics: []backup.Topic{{ID: id, Name: "t", Partitions: 1, Replication: 1, Configs: archive, Skipped: gaps}}},
		"deleted": {Deleted: map[backup.TopicID]image.DeletedTopic{
			id: {DeletedMs: 300, Name: "t", Replication: 1, Configs: archive, Skipped: gaps},
		}},
	} {
		topic := read(archive, snapshot)
		require.Equal(t, gaps, topic.Skipped, name)
		require.False(t, topic.SkippedUnknown, name)
	}
	require.True(t, read(archive, nil).SkippedUnknown)
	require.True(t, read(archive, &backup.Snapshot{}).SkippedUnknown, "the snapshot has forgotten the deleted topic")
	require.False(t, read(nil, nil).SkippedUnknown, "only an archive keeps records around a gap")
}
