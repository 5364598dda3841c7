package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/tiering/backup"
)

func TestOffsetsComeFromTheLatestGenerationThatHasThem(t *testing.T) {
	topic := &foundTopic{}
	topic.ID, topic.Partitions = cluster.TopicID{1}, 1
	at := func(id string, offset cluster.Offset) *backup.Offsets {
		return &backup.Offsets{Groups: []backup.Group{{ID: id, Offsets: []backup.Offset{{Topic: backup.TopicID(topic.ID), Offset: offset}}}}}
	}
	v := &survey{img: image.Empty(), topics: map[cluster.TopicID]map[int32]*surveyed{}, backups: []backup.Backup{
		{Generation: 2, Offsets: []*backup.Offsets{at("a", 100)}},
		{Generation: 1, Offsets: []*backup.Offsets{at("a", 200), at("b", 300)}},
	}}
	v.partition(cluster.TopicPartition{Topic: topic.ID}).end = 250
	planned := func(snapshot *backup.Backup) map[string][]cluster.Offset {
		topic.backup = snapshot
		p := &planner{survey: v, generation: 3, topics: []*foundTopic{topic}, offsets: map[string][]group.CommitPartition{}}
		p.planOffsets()
		all := map[string][]cluster.Offset{}
		for id, offsets := range p.offsets {
			for _, o := range offsets {
				all[id] = append(all[id], o.Offset)
			}
		}
		return all
	}
	both := map[string][]cluster.Offset{"a": {100}, "b": {250}}
	require.Equal(t, both, planned(nil))
	require.Equal(t, both, planned(&v.backups[1]))
	require.Equal(t, map[string][]cluster.Offset{"a": {100}}, planned(&v.backups[0]), "the second cluster has deleted b")
}
