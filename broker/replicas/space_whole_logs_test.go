package replicas

import (
	"path"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/keyindex"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// wholeLogs are the settings of a topic that keeps whole logs, and is compacted soon.
func wholeLogs() map[string]string {
	configs := compacted("compact")
	configs["remote.storage.enable"], configs["local.retention.bytes"] = "true", "-1"
	return configs
}

// fixedRoom reports the free space that the test sets.
type fixedRoom struct {
	disk.FS
	free atomic.Int64
}

func (f *fixedRoom) Usage(string) (disk.Usage, error) {
	return disk.Usage{FreeBytes: f.free.Load(), TotalBytes: 1 << 40}, nil
}

func TestOnlyALargeWholeLogGivesWayAndOnlyOnAFullDisk(t *testing.T) {
	for name, c := range map[string]struct {
		keptBytes   int64
		full, gives bool
	}{
		"small":                 {wholeLogKeptBytes, true, false},
		"large, under pressure": {100, false, false},
		"large, on a full disk": {100, true, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			fs, ctl, remote := &fixedRoom{FS: disktest.NewCrash(1)}, newController(t), &tier{}
			fs.free.Store(1 << 39)
			n := tieredNode(t, fs, ctl, remote, func(cfg *Config) {
				cfg.Broker = brokerConfig(t, map[string]string{"log.local.retention.ms": "1"})
			})
			defer n.stop()
			n.m.Space.wholeLogKeptBytes = c.keptBytes
			topic := ctl.create("t", 1, wholeLogs())
			synctest.Wait()
			p := n.get(topic, 0)
			for range 3 {
				n.keys(topic, "k")
				require.NoError(t, p.Roll())
			}
			remote.set(3)
			pass()
			require.True(t, p.HasWholeLog(), "the broker's local limit does not apply")
			plan, _ := n.m.Retention.plan(n.m.hosted.lookup(p.TopicPartition()), true)
			require.Empty(t, plan.Removals)

			fs.free.Store(n.m.Space.reserve + 1)
			if c.full {
				fs.free.Store(1)
			}
			pass()
			require.Equal(t, !c.gives, p.HasWholeLog(), name)
			require.Equal(t, c.gives, strings.Contains(n.log.String(), "gives up the whole log"), name)
		})
	}
}

func TestAWholeLogIsCompactedAsItIsUploaded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl, remote := disktest.NewCrash(1), newController(t), &tier{}
		require.NoError(t, disk.EnsureDir(fs, metadataDir))
		index, err := keyindex.Open(keyindex.Config{FS: fs, Dir: path.Join(metadataDir, "keyindex")})
		require.NoError(t, err)
		defer func() { require.NoError(t, index.Close()) }()
		n := tieredNode(t, fs, ctl, remote, func(cfg *Config) { cfg.Index = index })
		defer n.stop()
		topic := ctl.create("t", 1, wholeLogs())
		synctest.Wait()
		p := n.get(topic, 0)
		for range 4 {
			n.keys(topic, "k")
			require.NoError(t, p.Roll())
		}
		requireOffsets := func(want ...cluster.Offset) {
			t.Helper()
			rounds(time.Minute)
			require.Equal(t, want, n.offsets(topic))
		}
		requireOffsets(0, 1, 2, 3)
		remote.set(2)
		requireOffsets(1, 2, 3)
		names, err := index.Partitions()
		require.NoError(t, err)
		require.Equal(t, []cluster.TopicPartition{keyindex.WholeLogName(p.TopicPartition())}, names)

		ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		ctl.apply(command.TopicHeld{Topic: topic, Hold: cluster.HoldDeletion})
		remote.set(4)
		requireOffsets(1, 2, 3)
		ctl.apply(command.TopicHeld{Topic: topic, Hold: cluster.NoHold})
		requireOffsets(3)
	})
}
