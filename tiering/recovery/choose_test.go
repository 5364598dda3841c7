package recovery

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/metadata/catalog"
	"strandline/metadata/command"
	"strandline/metadata/image"
	"strandline/tiering/backup"
	"strandline/tiering/inventory"
	"strandline/tiering/manifest"
)

func TestARefusalGivesTheIDThatBringsADeletedTopicBack(t *testing.T) {
	w := newWorld(t, "c", 1, nil)
	w.owns = true
	old := catalog.DeletedTopic{Topic: idOf("old"), Name: "t", Partitions: 1, DeletedMs: 1000}
	deleted := []catalog.DeletedTopic{old}
	plan := func(nameOrID string) Plan {
		v := w.survey()
		v.now = time.UnixMilli(3000)
		v.deleted = deleted
		return newPlan(v, Request{Names: []string{nameOrID}}, w.broker, "").plan
	}

	w.create("t", 1, nil) // as a producer does
	refused := plan("t")
	require.Len(t, refused.Obstacles, 1)
	require.Contains(t, refused.Obstacles[0],
		"--topic "+old.Topic.String()+" brings back the topic that was deleted at 1970-01-01T00:00:01Z")

	w.do(command.TopicDeleted{Topic: idOf("t")})
	deleted = append(deleted, catalog.DeletedTopic{Topic: idOf("t"), Name: "t", Partitions: 1, DeletedMs: 2000})
	require.Equal(t, idOf("t").String(), plan("t").Topics[0].ID, "the name chooses the topic that was deleted last")

	advised := plan(old.Topic.String())
	require.Empty(t, advised.Obstacles)
	require.Len(t, advised.Topics, 1)
	require.Equal(t, old.Topic.String(), advised.Topics[0].ID)
}

// One round of the sweeper can mark several deletions in the store, in any order.
func TestANameChoosesTheLastDeletedTopicOfALostCluster(t *testing.T) {
	// evidence tells a scan that the topic of its partition existed at a time.
	type evidence func(v *storeScan, p *inventory.ScannedPartition, atMs int64)
	for name, show := range map[string]evidence{
		"the deletion in the snapshot": func(v *storeScan, p *inventory.ScannedPartition, atMs int64) {
			v.backups[0].Snapshot.Deleted[backup.TopicID(p.TP.Topic)] = image.DeletedTopic{DeletedMs: atMs, Replication: 1}
		},
		"a manifest": func(_ *storeScan, p *inventory.ScannedPartition, atMs int64) {
			p.Manifest = &manifest.Manifest{Partition: p.TP, TopicName: "t", PartitionCount: 1, CreatedMs: atMs}
		},
		"an upload": func(_ *storeScan, p *inventory.ScannedPartition, atMs int64) { p.UploadedMs = atMs },
	} {
		t.Run(name, func(t *testing.T) {
			fresh := newWorld(t, "fresh", 1, nil)
			v := fresh.survey(newWorld(t, "lost", 1, nil))
			v.now = time.UnixMilli(5000)
			v.backups[0].Snapshot.Deleted = map[backup.TopicID]image.DeletedTopic{}
			addDeleted := func(id cluster.TopicID, existedMs, markedMs int64) {
				p := inventory.NewScannedPartition(cluster.TopicPartition{Topic: id})
				p.Final = &manifest.Manifest{TopicName: "t", PartitionCount: 1, Deleted: true, CreatedMs: markedMs}
				if existedMs != 0 {
					show(v, p, existedMs)
				}
				v.topics[id] = map[int32]*inventory.ScannedPartition{0: p}
			}
			addDeleted(idOf("first"), 1000, 4000)
			addDeleted(idOf("second"), 2000, 3000)
			addDeleted(idOf("never uploaded"), 0, 4500)

			plan := newPlan(v, Request{Names: []string{"t"}}, fresh.broker, "").plan

			require.Len(t, plan.Topics, 1)
			require.Equal(t, idOf("second").String(), plan.Topics[0].ID)
		})
	}
}
