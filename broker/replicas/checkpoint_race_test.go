package replicas

import (
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/logdir"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
)

// A checkpoint that is under way while a topic is deleted, and made again under
// the same name, says nothing of the new one: a log start of the old one would
// make the next start throw the new one's records away.
func TestCheckpointBesideADeletion(t *testing.T) {
	for name, kind := range map[string]checkpointKind{
		"log start":      logStarts,
		"recovery point": recoveryPoints,
		"high watermark": highWatermarks,
	} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) { checkpointBesideADeletion(t, kind) })
		})
	}
}

func checkpointBesideADeletion(t *testing.T, kind checkpointKind) {
	fs, ctl := disktest.NewCrash(1), newController(t)
	n := startNode(t, fs, ctl, nil, twoDirs[0])
	n.activate()
	old := ctl.create("t", 1, flushedTopic)
	synctest.Wait()
	var topic cluster.TopicID
	deleteFirst := func(d *dir) *logdir.Checkpoint {
		if topic == (cluster.TopicID{}) {
			ctl.apply(command.TopicDeleted{Topic: old})
			topic = ctl.create("t", 1, flushedTopic)
			synctest.Wait()
		}
		return kind.file(d)
	}
	n.m.raiseCheckpoint(checkpointKind{deleteFirst, func(partition.Checkpoints) cluster.Offset { return 500 }},
		n.m.hosted.lookup(cluster.TopicPartition{Topic: old}))
	n.m.checkpoint(kind)
	n.produce(topic, 0, 3)
	noted, _ := kind.file(n.m.dirs[0]).Get(logdir.Key{Topic: "t", Partition: 0})
	require.Zero(t, noted)
	n.kill()

	again := startNode(t, fs.Kill(), ctl.fork(t), nil, twoDirs[0])
	again.activate()
	p := again.get(topic, 0)
	require.Equal(t, cluster.Offset(0), p.LogStartOffset())
	require.Equal(t, cluster.Offset(3), p.HighWatermark())
	again.stop()
}
