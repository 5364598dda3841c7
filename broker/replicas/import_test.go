package replicas

import (
	"context"
	"errors"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/locallog"
	"strandline/broker/storage/recordbatch"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/command"
	"strandline/metadata/image"
)

// tier switches a topic's tier on.
func (c *controller) tier(topic cluster.TopicID) {
	c.apply(command.ConfigsChanged{
		Topic:   topic,
		Broker:  cluster.NoBroker,
		Changes: []command.ConfigChange{{Key: "remote.storage.enable", Value: "true"}},
	})
}

func TestTombstonesGoOnlyOnceTheControllerConfirmsAnUntieredTopic(t *testing.T) {
	for _, tiered := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n := compacting(t, disktest.NewCrash(1), newController(t), map[string]string{"log.cleaner.backoff.ms": "1000"})
			defer n.stop()
			configs := compacted("compact")
			configs["delete.retention.ms"] = "1000"
			topic := n.ctl.create("t", 1, configs)
			var reachable atomic.Bool
			n.catchUp = func(context.Context) error {
				if !reachable.Load() {
					return errors.New("no controller")
				}
				if tiered {
					n.ctl.tier(topic)
				}
				return nil
			}
			synctest.Wait()
			p, tombstone := n.get(topic, 0), recordbatch.NewBuilder(recordbatch.Options{})
			n.keys(topic, "a")
			tombstone.Add(time.Now().UnixMilli(), []byte("a"), nil)
			_, err := produce(p, tombstone.Build())
			require.NoError(t, err)
			n.keys(topic, "b")
			require.NoError(t, p.Roll())
			rounds(10 * time.Second)
			require.Equal(t, []cluster.Offset{1, 2}, n.offsets(topic))
			reachable.Store(true)
			rounds(10 * time.Second)
			require.Equal(t, tiered, len(n.offsets(topic)) == 2)
			require.Zero(t, n.m.Compaction.Stats().Failures)
		})
	}
}

func TestGapInATieredLogIsALossOnlyAboveTheCompactedPart(t *testing.T) {
	for _, lose := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			fs := disktest.NewCrash(1)
			n := compacting(t, fs, newController(t), map[string]string{"log.cleaner.backoff.ms": "1000"})
			n.ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel}, command.NodeRegistered{})
			tp := cluster.TopicPartition{Topic: n.ctl.create("t", 1, compacted("compact"))}
			n.ctl.place(tp, self, self, peer)
			p := n.get(tp.Topic, 0)
			write := func(keys ...string) (base cluster.Offset) {
				base = p.LogEndOffset()
				n.keys(tp.Topic, keys...)
				require.NoError(t, p.Roll())
				return base
			}
			write("a", "b", "c", "d", "e", "x", "x")
			write("f", "g", "h", "i", "j", "k", "x")
			rounds(time.Second)
			n.ctl.tier(tp.Topic)
			synctest.Wait()
			write("l")
			lost := write("m")
			write("n")
			n.stop()
			if lose {
				require.NoError(t, fs.Remove(oneDir+"/t-0/"+segment.Name(lost, segment.LogSuffix)))
			}
			n = n.next(fs)
			require.Equal(t, lose, len(n.m.IncompleteReplicas()) == 1)
			_, err := n.get(tp.Topic, 0).RunCopyStep(func(l *locallog.Log) error {
				gaps, all := 0, l.Segments()
				for _, s := range all[:len(all)-1] {
					v, err := l.Sealed(s.Base)
					require.NoError(t, err)
					if v.EndsEarly {
						gaps++
					}
					v.Release()
				}
				require.Equal(t, len(l.LostRanges())+1, gaps, "compaction has left a gap")
				return nil
			})
			require.NoError(t, err)
		})
	}
}

// tableDisk has room for as many bytes beside the segments of t-0.
type tableDisk struct {
	disk.FS
	spare *atomic.Int64
}

func (d tableDisk) Usage(dir string) (disk.Usage, error) {
	u := disk.Usage{FreeBytes: d.spare.Load(), TotalBytes: 1 << 40}
	if dir == "/elsewhere" {
		u.TotalBytes++
	}
	if dir == "/data/twin" {
		u.Device++
	}
	names, _ := d.List(oneDir + "/t-0")
	for _, name := range names {
		if info, err := d.Stat(oneDir + "/t-0/" + name); err == nil && strings.Contains(name, segment.LogSuffix) {
			u.FreeBytes -= info.Bytes
		}
	}
	return u, nil
}

func TestCompactedTieredLogLeavesTheDisk(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var spare atomic.Int64
		spare.Store(1 << 30)
		ctl, remote := newController(t), &tier{}
		n := tieredNode(t, tableDisk{disktest.NewCrash(1), &spare}, ctl, remote)
		defer n.stop()
		ctl.apply(command.FeatureSet{Name: image.VersionFeature, Level: image.BaseLevel})
		topic := ctl.create("t", 1, map[string]string{
			"cleanup.policy":        "compact",
			"remote.storage.enable": "true",
			"local.retention.ms":    "3600000",
		})
		synctest.Wait()
		p, reserve := n.get(topic, 0), n.m.cfg.Broker.DiskReservedBytes
		for range 9 {
			n.keys(topic, "a")
			require.NoError(t, p.Roll())
		}
		requireLocalFrom := func(want cluster.Offset, why string) {
			pass()
			require.Equal(t, want, p.LocalLogStartOffset(), why)
			require.Zero(t, p.LogStartOffset())
		}
		remote.set(8)
		require.False(t, n.m.Compaction.compactable(p.TopicPartition(), n.m.hosted.lookup(p.TopicPartition())))
		requireLocalFrom(0, "local retention keeps it")

		spare.Store(reserve + reserve/2 + p.LocalBytes() - 1)
		requireLocalFrom(1, "disk pressure")
		n.m.Space.MakeRoom("/elsewhere", reserve)
		requireLocalFrom(1, "another disk gains nothing")
		n.m.Space.MakeRoom("/data/twin", reserve)
		requireLocalFrom(1, "nor does one of the same size")
		n.m.Space.MakeRoom("/data/cache", reserve/2+p.LocalBytes()/8)
		requireLocalFrom(2, "a rewrite needs room")
		remote.floor.Store(4)
		remote.changed()
		requireLocalFrom(4, "the floor")
		time.Sleep(time.Hour)
		requireLocalFrom(8, "local retention removes what is uploaded")
	})
}
