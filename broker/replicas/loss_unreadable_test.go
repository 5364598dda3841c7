package replicas

import (
	"path"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/partition"
	"strandline/broker/storage/segment"
	"strandline/internal/cluster"
	"strandline/internal/disk/disktest"
)

func TestOnlyManyUnreadableSegmentsFailTheirDirectory(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
			if op.Kind == disktest.OpReadAt && path.Base(op.Name) == segment.Name(0, segment.LogSuffix) {
				return syscall.EIO
			}
			return nil
		})
		n := startNode(t, fs, newController(t), nil, oneDir)
		t.Cleanup(n.kill)
		var failed error
		n.m.cfg.Failed = func(err error) { failed = err }
		n.activate()
		topic := n.ctl.create("t", unreadableFilesMax, nil)
		synctest.Wait()
		for i := range int32(unreadableFilesMax) {
			require.Empty(t, n.m.OfflineDirs())
			n.produce(topic, i, 1)
			p := n.get(topic, i)
			_, err := p.ReadDecided(nil, 0, 1<<20)
			require.ErrorIs(t, err, partition.ErrStorage)
			_, err = p.ReadDecided(nil, 0, 1<<20)
			require.Error(t, err)
			time.Sleep(time.Second)
			synctest.Wait()
			if i < unreadableFilesMax-1 {
				require.EqualValues(t, 1, p.ActiveBase(), "the segment is sealed without a write")
				n.produce(topic, i, 1)
			}
		}
		require.ErrorIs(t, failed, syscall.EIO)
	})
}

func TestUnreadableFilesCountOnceAndExpire(t *testing.T) {
	var files unreadableFiles
	now := time.Unix(0, 0)
	files.add("a", now)
	files.add("a", now)
	require.Equal(t, 2, files.add("b", now))
	require.Equal(t, 1, files.add("c", now.Add(2*unreadableWindow)))
}

func TestARestartEndsAPassingReadError(t *testing.T) {
	for _, metByStart := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			var failing atomic.Bool
			fs := disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
				if failing.Load() && op.Kind == disktest.OpReadAt && path.Ext(op.Name) == segment.LogSuffix {
					return syscall.EIO
				}
				return nil
			})
			n := startNode(t, fs, newController(t), nil, oneDir)
			n.activate()
			topic := n.ctl.create("t", 1, nil)
			synctest.Wait()
			n.keys(topic, "a", "b", "c")
			failing.Store(true)
			if metByStart {
				n.kill()
				n = startNode(t, fs, n.ctl.fork(t), nil, oneDir)
				n.activate()
				require.Regexp(t, `remedy="[^;]*restart this broker first;`, n.log.String())
			} else {
				for range 2 { // the first reader only reports the error, and the next searches the file
					_, err := n.get(topic, 0).ReadDecided(nil, 0, 1<<20)
					require.Error(t, err)
				}
				pass()
				require.True(t, n.m.DamagedReplicas()[0].Damage[0].Unreadable, "the status then advises the restart")
			}

			failing.Store(false)
			_ = n.m.Close(t.Context()) // a replica that did not open makes the stop unclean
			n = startNode(t, fs, n.ctl.fork(t), nil, oneDir)
			defer n.stop()
			n.activate()
			require.Empty(t, n.m.DamagedReplicas())
			require.Equal(t, []cluster.Offset{0, 1, 2}, n.offsets(topic))
		})
	}
}
