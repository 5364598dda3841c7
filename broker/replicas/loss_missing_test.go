package replicas

import (
	"path"
	"testing"
	"testing/synctest"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// Partition 0 loses its folder, and 1 its segment and recovery point. Partition 2 is whole, and 3 has no records.
func TestALoneBrokerReportsLossesDuringACleanStopOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl := disktest.NewCrash(1), newController(t)
		n := startNode(t, fs, ctl, nil, oneDir)
		n.activate()
		topic := ctl.create("t", 4, nil)
		synctest.Wait()
		for i := range int32(3) {
			n.produce(topic, i, 10)
		}
		n.stop()
		require.NoError(t, fs.RemoveAll(path.Join(oneDir, "t-0")))
		require.NoError(t, fs.Remove(path.Join(oneDir, "t-1", segment.Name(0, segment.LogSuffix))))
		points := []byte("0\n3\nt 0 10\nt 2 10\nt 3 0\n")
		require.NoError(t, disk.WriteFileAtomic(fs, path.Join(oneDir, logdir.RecoveryCheckpointName), points))

		n = startNode(t, fs, ctl, nil, oneDir)
		require.Equal(t, []cluster.TopicPartition{{Topic: topic}, {Topic: topic, Partition: 1}}, n.m.MissingReplicas())
		n.activate()
		n.stop()
		n = startNode(t, fs, ctl, nil, oneDir)
		require.Empty(t, n.m.MissingReplicas())
		n.stop()
	})
}
