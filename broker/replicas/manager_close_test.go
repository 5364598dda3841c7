package replicas

import (
	"context"
	"path"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/logdir"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestAStopWithoutTimeIsCleanIfAllRecordsAreSynced(t *testing.T) {
	for seed := range uint64(20) {
		synctest.Test(t, func(t *testing.T) {
			const dir = "/data/logs"
			fs, ctl := disktest.NewCrash(seed), newController(t)
			n := startNode(t, fs, ctl, nil, dir)
			n.activate()
			topic := ctl.create("t", 2, nil) // partition 1 stays empty
			synctest.Wait()
			for range 100 {
				n.produce(topic, 0, 3)
			}
			time.Sleep(3 * disk.IdleFileCheckInterval)
			late, cancel := context.WithTimeout(t.Context(), 0)
			defer cancel()
			require.NoError(t, n.m.Close(late))
			require.NotContains(t, strings.Join(list(t, fs, dir+"/t-0"), " "), "snapshot")

			fs = fs.Clone(newRand(seed))
			n = startNode(t, fs, ctl, nil, dir)
			n.activate()
			require.NotContains(t, n.log.String(), "not orderly")
			require.EqualValues(t, 300, n.produce(topic, 0, 1).BaseOffset)
			readAll(t, n.get(topic, 0))
			require.Zero(t, n.produce(topic, 1, 1).BaseOffset)
			require.Error(t, n.m.Close(late), "these records are not synced")
			require.False(t, exists(fs, path.Join(dir, logdir.CleanShutdownName)))
		})
	}
}

func TestAFailedSyncOfAnIdleLogTakesItsDirectoryOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := disktest.NewFault(disktest.NewCrash(1), nil)
		n := startNode(t, fs, newController(t), nil, twoDirs...)
		n.activate()
		topic := n.ctl.create("t", 1, nil)
		synctest.Wait()
		n.produce(topic, 0, 1)
		fs.SetInjector(func(op disktest.Op) error {
			if op.Kind == disktest.OpSyncData && path.Ext(op.Name) == ".log" {
				return disktest.ErrInjected
			}
			return nil
		})
		time.Sleep(3 * disk.IdleFileCheckInterval)
		require.Len(t, n.m.OfflineDirs(), 1)
		n.kill()
	})
}
