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
	"strandline/internal/hold"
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
		uploaded    cluster.Offset
		full, gives bool
	}{
		"small":                  {wholeLogKeptBytes, 3, true, false},
		"large, under pressure":  {200, 3, false, false},
		"large, on a full disk":  {200, 3, true, true},
		"large, hardly uploaded": {200, 1, true, false},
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
			remote.set(c.uploaded)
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

func TestAWholeLogIsCompactedAheadOfItsUploads(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl, remote := disktest.NewCrash(1), newController(t), &tier{}
		require.NoError(t, disk.EnsureDir(fs, metadataDir))
		index, err := keyindex.Open(keyindex.Config{FS: fs, Dir: path.Join(metadataDir, "keyindex")})
		require.NoError(t, err)
		defer func() { require.NoError(t, index.Close()) }()
		var withheld atomic.Pointer[hold.Hold]
		n := tieredNode(t, fs, ctl, remote, func(cfg *Config) {
			cfg.Index = index
			cfg.Withheld = func(cluster.TopicPartition) *hold.Hold { return withheld.Load() }
		})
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
		requireOffsets(2, 3)
		names, err := index.Partitions()
		require.NoError(t, err)
		require.Equal(t, []cluster.TopicPartition{keyindex.WholeLogName(p.TopicPartition())}, names)

		ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		ctl.apply(command.TopicHeld{Topic: topic, Hold: cluster.HoldDeletion})
		remote.set(4)
		requireOffsets(2, 3)
		withheld.Store(&hold.Hold{})
		ctl.apply(command.TopicHeld{Topic: topic, Hold: cluster.NoHold})
		requireOffsets(2, 3)
		withheld.Store(nil)
		requireOffsets(3)
	})
}

func TestATailGrowsBackOnlyIfEveryWholeLogCouldThenDouble(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl, remote := &fixedRoom{FS: disktest.NewCrash(1)}, newController(t), &tier{}
		fs.free.Store(1 << 39)
		n := tieredNode(t, fs, ctl, remote)
		defer n.stop()
		topic, other := ctl.create("t", 1, wholeLogs()), ctl.create("other", 1, wholeLogs())
		synctest.Wait()
		p := n.get(topic, 0)
		n.keys(other, "a", "b", "c")
		for range 3 {
			n.keys(topic, "k")
			require.NoError(t, p.Roll())
		}
		remote.set(2)
		pass()
		const headBytes = 1 << 20
		remote.bytes.Store(headBytes + p.LocalBytes()/3)
		need := 2*headBytes + p.LocalBytes()/3*2 + n.get(other, 0).LocalBytes()
		r := n.m.hosted.lookup(p.TopicPartition())
		spare, err := n.m.Space.spareBytes(r.dir)
		require.NoError(t, err)
		fs.free.Add(need - 1 - spare)
		_, _, err = p.GiveUpWholeLog(t.Context())
		require.NoError(t, err)
		reason := func() error {
			rounds(backfillPauseMax)
			described, err := n.m.DescribeReplica(p.TopicPartition())
			require.NoError(t, err)
			return described.StaysTail
		}
		require.ErrorContains(t, reason(), "no room")
		require.Zero(t, remote.reads.Load())

		fs.free.Add(1)
		require.ErrorIs(t, reason(), errNoObjects)
		require.NotContains(t, n.log.String(), "cannot copy")

		ctl.apply(command.ConfigsChanged{
			Kind:    2,
			Topic:   topic,
			Changes: []command.ConfigChange{{Key: "local.retention.bytes", Value: "1000000"}},
		})
		require.NoError(t, reason(), "the topic asks for tails")
	})
}
