package replicas

import (
	"context"
	"path"
	"strings"
	"sync/atomic"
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

func TestAStopSyncsTheRecordsOfNewLogsFirstAndLeavesTimeForOtherParts(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const dir, logs = "/data/logs", 4 * concurrentLogClosesMax
		crash, ctl := disktest.NewCrash(1), newController(t)
		fs := disktest.NewFault(crash, nil)
		n := startNode(t, fs, ctl, nil, dir)
		n.activate()
		topic := ctl.create("t", logs, nil)
		synctest.Wait()
		for i := range int32(logs) {
			n.produce(topic, i, 1)
		}
		began := time.Now()
		var closing atomic.Bool
		var syncsForRecords atomic.Int64
		fs.SetInjector(func(op disktest.Op) error {
			if strings.Contains(op.Name, ".snapshot") || path.Ext(op.Name) == ".timeindex" {
				closing.Store(true)
			}
			switch {
			case op.Kind != disktest.OpSyncData && op.Kind != disktest.OpSyncDir:
			case !closing.Load():
				syncsForRecords.Add(1)
			case strings.Contains(op.Name, ".snapshot"):
				time.Sleep(1200 * time.Millisecond)
			}
			return nil
		})
		stop, cancel := context.WithTimeout(t.Context(), 3*time.Second)
		defer cancel()
		require.NoError(t, n.m.Close(stop))
		require.InDelta(t, 3*logs, syncsForRecords.Load(), 10)
		require.Equal(t, 2400*time.Millisecond, time.Since(began), "a third round of closes would pass the deadline")

		n = startNode(t, crash.Clone(newRand(1)), ctl, nil, dir)
		n.activate()
		require.NotContains(t, n.log.String(), "not orderly")
		for i := range int32(logs) {
			require.EqualValues(t, 1, n.produce(topic, i, 1).BaseOffset)
		}
		n.stop()
	})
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
