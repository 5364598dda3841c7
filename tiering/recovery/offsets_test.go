package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/group"
	"strandline/internal/cluster"
	"strandline/metadata/image"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
)

func TestOffsetsComeFromTheLatestGenerationThatHasThem(t *testing.T) {
	topic := &foundTopic{}
	topic.ID, topic.Partitions = cluster.TopicID{1}, 1
	at := func(id string, offset cluster.Offset) *backup.Offsets {
		return &backup.Offsets{
			Groups: []backup.Group{{ID: id, Offsets: []backup.Offset{{Topic: backup.TopicID(topic.ID), Offset: offset}}}},
		}
	}
	v := &storeScan{
		img:    image.Empty(),
		topics: map[cluster.TopicID]map[int32]*inventory.ScannedPartition{},
		backups: []backup.Backup{
			{Generation: 2, Offsets: []*backup.Offsets{at("a", 100)}},
			{Generation: 1, Offsets: []*backup.Offsets{at("a", 200), at("b", 300)}},
		},
	}
	v.partition(cluster.TopicPartition{Topic: topic.ID}).End = 250
	planned := func(snapshot *backup.Backup) map[string][]cluster.Offset {
		topic.backup = snapshot
		p := &planner{
			storeScan:  v,
			generation: 3,
			topics:     []*foundTopic{topic},
		}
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

func TestQueuesAreCutAtTheEndAndSkipNothing(t *testing.T) {
	topic := &foundTopic{}
	topic.ID, topic.Partitions = cluster.TopicID{1}, 1
	id := backup.TopicID(topic.ID)
	data, err := backup.Encode(&backup.Offsets{Queues: []backup.Queue{
		{Group: "ahead", Topic: id, Start: 300, Retries: 2},
		{Group: "deleted topic", Topic: backup.TopicID{2}},
		{
			Group: "runs", Topic: id, Start: 200, Runs: []backup.QueueRun{
				{First: 210, Last: 260, State: group.RunDone}, {First: 270, Last: 280, State: group.RunDone},
			},
		},
		{Group: "undecided", Topic: id, Start: cluster.NoOffset},
	}})
	require.NoError(t, err)
	require.EqualValues(t, 2, data[4], "older releases refuse the object")
	saved, err := backup.Decode[backup.Offsets]("key", data)
	require.NoError(t, err)
	data, err = backup.Encode(&backup.Offsets{Groups: []backup.Group{{ID: "g"}}})
	require.NoError(t, err)
	require.EqualValues(t, 1, data[4], "without a queue, the format stays")

	v := &storeScan{
		img:     image.Empty(),
		topics:  map[cluster.TopicID]map[int32]*inventory.ScannedPartition{},
		backups: []backup.Backup{{Generation: 1, Offsets: []*backup.Offsets{saved}}},
	}
	part := v.partition(cluster.TopicPartition{Topic: topic.ID})
	part.Start, part.End = 40, 250
	p := &planner{storeScan: v, generation: 2, topics: []*foundTopic{topic}}
	p.planOffsets()
	got := map[string]group.Queue{}
	for id, queues := range p.queues {
		got[id] = queues[0].Queue
	}
	require.Equal(t, map[string]group.Queue{
		"ahead": {Start: 250, Retries: 2}, "undecided": {Start: 40},
		"runs": {Start: 200, Runs: []group.Run{{First: 210, Last: 249, State: group.RunDone}}},
	}, got)
	require.Equal(t, 3, p.plan.Groups)
}
