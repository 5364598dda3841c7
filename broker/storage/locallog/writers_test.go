package locallog

import (
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// counted counts the open .log files, and those that were closed with unsynced writes.
type counted struct {
	disk.FS
	open, closedDirty atomic.Int64
}

type countedLog struct {
	disk.File
	fs    *counted
	dirty atomic.Bool
}

func (c *counted) count(f disk.File, err error) (disk.File, error) {
	if err != nil || !strings.HasSuffix(f.Name(), ".log") {
		return f, err
	}
	c.open.Add(1)
	return &countedLog{File: f, fs: c}, nil
}

func (c *counted) Create(name string) (disk.File, error) { return c.count(c.FS.Create(name)) }
func (c *counted) Open(name string) (disk.File, error)   { return c.count(c.FS.Open(name)) }
func (c *counted) OpenReadOnly(name string) (disk.File, error) {
	return c.count(c.FS.OpenReadOnly(name))
}

func (c *countedLog) WriteAt(p []byte, off int64) (int, error) {
	defer c.dirty.Store(true)
	return c.File.WriteAt(p, off)
}

func (c *countedLog) SyncData() error {
	c.dirty.Store(false)
	return c.File.SyncData()
}

func (c *countedLog) Close() error {
	c.fs.open.Add(-1)
	if c.dirty.Load() {
		c.fs.closedDirty.Add(1)
	}
	return c.File.Close()
}

// crowd is many logs that share few descriptors.
type crowd struct {
	crash *disktest.Crash
	fault *disktest.Fault
	files *counted
	logs  []*Log
	syncs atomic.Int64
}

func newCrowd(t *testing.T, logs, writers int) *crowd {
	c := &crowd{crash: disktest.NewCrash(1)}
	c.fault = disktest.NewFault(c.crash, nil)
	c.files = &counted{FS: c.fault}
	cfg := config(c.files)
	cfg.Handles, cfg.Writers = disk.NewHandleCache(c.files, 1), NewWriters(func() int { return writers })
	cfg.OnSync = func() { c.syncs.Add(1) }
	for i := range logs {
		cfg.Dir = fmt.Sprint(testDir, i)
		c.logs = append(c.logs, openLog(t, cfg))
	}
	require.Zero(t, c.files.open.Load(), "a new log holds no file")
	return c
}

func appendOne(l *Log) error {
	_, err := l.Append(batchOf(l.EndOffset(), 1, recordbatch.Options{}))
	return err
}

func (c *crowd) rest() {
	time.Sleep(2 * disk.IdleFileCheckInterval)
	synctest.Wait()
}

func TestAnIdleLogSyncsAndClosesItsFile(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 2, 10)
		idle, busy := c.logs[0], c.logs[1]
		require.NoError(t, appendOne(idle))
		for range 5 {
			require.NoError(t, appendOne(busy))
			time.Sleep(disk.IdleFileCheckInterval * 2 / 3)
		}
		require.EqualValues(t, 1, c.files.open.Load())
		require.Equal(t, []cluster.Offset{1, 0}, []cluster.Offset{idle.FlushedOffset(), busy.FlushedOffset()})

		slice, err := idle.Read(0, 1, 1<<20, true)
		require.NoError(t, err)
		slice.Release()
		_, err = busy.Roll()
		require.NoError(t, err)
		c.rest()
		require.Zero(t, c.files.open.Load(), "after a read and a roll")

		require.NoError(t, appendOne(idle))
		require.NoError(t, idle.TruncateTo(1))
		require.NoError(t, appendOne(idle))
		require.NoError(t, busy.Reset(9, nil, nil))
		c.rest()
		require.Zero(t, c.files.open.Load(), "after a truncation and a reset")
		require.EqualValues(t, 2, idle.FlushedOffset())
	})
}

func TestABurstWaitsForPlacesAndSurvivesAPowerLoss(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const writers, rounds = 3, 5
		c := newCrowd(t, 40, writers)
		var wg sync.WaitGroup
		for _, l := range c.logs {
			wg.Go(func() {
				for range rounds {
					if err, open := appendOne(l), c.files.open.Load(); err != nil || open > writers {
						t.Errorf("%d files are open: %v", open, err)
					}
				}
			})
		}
		wg.Wait()
		c.rest()
		require.Zero(t, c.files.closedDirty.Load())
		cfg := config(c.crash.Clone(rand.New(rand.NewPCG(1, 2))))
		for _, l := range c.logs {
			cfg.Dir, cfg.RecoveryPoint = l.config.Dir, l.FlushedOffset()
			require.EqualValues(t, rounds, openLog(t, cfg).EndOffset())
		}
	})
}

func TestOneReaderHoldsMoreLogsThanFilesMayBeOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 30, 2)
		var held []Slice
		for _, l := range c.logs {
			require.NoError(t, appendOne(l))
			synctest.Wait()
			slice, err := l.Read(0, 1, 1<<20, true)
			require.NoError(t, err)
			held = append(held, slice)
		}
		c.rest()
		require.LessOrEqual(t, c.files.open.Load(), int64(disk.EvictedOpenFilesPerSlot+2))
		for _, slice := range held {
			got := make([]byte, slice.Bytes)
			_, err := slice.Regions[0].ReadAt(got, 0)
			require.NoError(t, err)
			require.EqualValues(t, batchOf(0, 1, recordbatch.Options{}), got)
			slice.Release()
		}
		require.Zero(t, c.files.open.Load())
		require.Zero(t, c.logs[0].config.Handles.EvictedOpenFiles())
	})
}

func TestASyncBeforeClosingThatFailsTakesTheLogOffline(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 1, 10)
		require.NoError(t, appendOne(c.logs[0]))
		c.fault.SetInjector(func(op disktest.Op) error {
			if op.Kind == disktest.OpSyncData {
				return syscall.EIO
			}
			return nil
		})
		c.rest()
		require.ErrorIs(t, appendOne(c.logs[0]), ErrStorage)
		require.Positive(t, c.syncs.Load())
		require.Zero(t, c.logs[0].FlushedOffset())
		require.Zero(t, c.files.open.Load())
	})
}

func TestFilesStayOpenWhileAFullDiskRefusesSyncs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 5, 2)
		c.fault.SetInjector(func(op disktest.Op) error {
			if op.Kind == disktest.OpCreate {
				return syscall.ENOSPC
			}
			return nil
		})
		for _, l := range c.logs {
			require.NoError(t, appendOne(l))
		}
		c.rest()
		require.EqualValues(t, 5, c.files.open.Load())
		c.fault.SetInjector(nil)
		c.rest()
		require.Zero(t, c.files.open.Load())
		require.Zero(t, c.files.closedDirty.Load())
	})
}

// noDescriptor refuses every call that needs a new descriptor.
func noDescriptor(op disktest.Op) error {
	switch op.Kind {
	case disktest.OpCreate, disktest.OpOpen, disktest.OpOpenReadOnly, disktest.OpSyncDir, disktest.OpList:
		return syscall.EMFILE
	}
	return nil
}

func TestClosingFilesNeedsNoDescriptor(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 3, 10)
		for _, l := range c.logs {
			require.NoError(t, appendOne(l))
		}
		for _, l := range c.logs[1:] {
			_, err := l.Roll()
			require.NoError(t, err)
		}
		require.NoError(t, appendOne(c.logs[2]))
		c.fault.SetInjector(noDescriptor)
		c.rest()
		require.Zero(t, c.files.open.Load())
		require.Zero(t, c.files.closedDirty.Load())
		c.fault.SetInjector(nil)
		c.rest()
		for _, l := range c.logs {
			require.False(t, l.FlushNeeded())
			names, err := c.crash.List(l.config.Dir)
			require.NoError(t, err)
			require.NotContains(t, names, SyncMarkName)
		}
	})
}

func TestRecordsOfAKilledProcessAreSyncedWithoutAnAppend(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 1, 10)
		require.NoError(t, appendOne(c.logs[0]))
		require.NoError(t, c.logs[0].Close(false))
		l := openLog(t, c.logs[0].config)
		c.fault.SetInjector(noDescriptor)
		c.rest()
		require.Zero(t, l.FlushedOffset())
		c.fault.SetInjector(nil)
		c.rest()
		require.EqualValues(t, 1, l.FlushedOffset())
		cfg := config(c.crash.Clone(nil))
		cfg.Dir = l.config.Dir
		require.EqualValues(t, 1, openLog(t, cfg).EndOffset(), "after a power loss")
	})
}
