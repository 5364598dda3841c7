package locallog

import (
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func isSync(op disktest.Op) bool {
	return op.Kind == disktest.OpSyncData || op.Kind == disktest.OpSyncDir
}

func rollAndAppend(t *testing.T, l *Log) {
	t.Helper()
	rolled, err := l.Roll()
	require.NoError(t, err)
	require.True(t, rolled)
	require.NoError(t, appendOne(l))
}

// TestWhatReliesOnANewSegmentSyncsItsName checks L13.
func TestWhatReliesOnANewSegmentSyncsItsName(t *testing.T) {
	for name, rely := range map[string]func(l *Log) error{
		"flush": func(l *Log) error { return l.Flush(t.Context()) },
		"close": func(l *Log) error { return l.Close(true) },
		"upload": func(l *Log) error {
			view, err := l.Sealed(0)
			if err == nil {
				view.Release()
			}
			return err
		},
		"trim": func(l *Log) error {
			_, _, err := l.DeleteSealedBelow(l.EndOffset())
			return err
		},
		"reopening after a failure": func(l *Log) error {
			cfg := config(l.config.FS)
			cfg.Rewrite = true
			again, err := Open(cfg)
			if err != nil {
				return err
			}
			return again.Close(false)
		},
	} {
		t.Run(name, func(t *testing.T) {
			fs := disktest.NewFault(disktest.NewCrash(1), nil)
			l := openLog(t, config(fs))
			require.NoError(t, appendOne(l))
			require.NoError(t, l.Flush(t.Context()))
			var steps []disktest.OpKind
			fs.SetInjector(func(op disktest.Op) error {
				if (isSync(op) || op.Kind == disktest.OpRename) && !strings.Contains(op.Name, "index") {
					steps = append(steps, op.Kind)
				}
				return nil
			})
			rollAndAppend(t, l)
			require.Empty(t, steps, "a roll syncs nothing")
			require.NoError(t, rely(l))
			require.NotEmpty(t, steps)
			require.Equal(t, disktest.OpSyncDir, steps[0], "%v", steps)
		})
	}
}

func TestFlushEndsWhileRollsGoOn(t *testing.T) {
	fs := disktest.NewFault(disktest.NewCrash(1), nil)
	l := openLog(t, config(fs))
	require.NoError(t, appendOne(l))
	rollAndAppend(t, l)
	rolls := 0
	fs.SetInjector(func(op disktest.Op) error {
		if op.Kind == disktest.OpCreate && strings.HasSuffix(op.Name, SyncMarkName) && rolls < 20 {
			rolls++
			rollAndAppend(t, l)
		}
		return nil
	})
	end := l.EndOffset()
	require.NoError(t, l.Flush(t.Context()))
	fs.SetInjector(nil)
	require.GreaterOrEqual(t, l.FlushedOffset(), end)
	require.Equal(t, 2, rolls, "the second sync covers the segment that was sealed during the first")
}

func TestRollsDuringATrimAreKept(t *testing.T) {
	fs := disktest.NewFault(disktest.NewCrash(1), nil)
	l := openLog(t, config(fs))
	require.NoError(t, appendOne(l))
	rollAndAppend(t, l)
	rollAndAppend(t, l)
	require.NoError(t, l.Flush(t.Context()))
	fs.SetInjector(func(op disktest.Op) error {
		if isSync(op) {
			rollAndAppend(t, l)
		}
		return nil
	})
	start := l.ActiveBase()
	removed, _, err := l.DeleteSealedBelow(start)
	fs.SetInjector(nil)
	require.NoError(t, err)
	require.Equal(t, 2, removed)
	require.Len(t, readAll(t, l, start, 4000), 3)
}

func TestAnAppendKeepsAnIdleFileOpen(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c := newCrowd(t, 1, 100)
		l := c.logs[0]
		require.NoError(t, appendOne(l))
		proceed := make(chan struct{})
		c.fault.SetInjector(func(op disktest.Op) error {
			if isSync(op) {
				<-proceed
			}
			return nil
		})
		time.Sleep(2*disk.IdleFileCheckInterval + time.Second)
		require.NoError(t, appendOne(l))
		proceed <- struct{}{}
		synctest.Wait()
		close(proceed)
		synctest.Wait()
		require.EqualValues(t, 1, c.files.open.Load(), "a second sync would have blocked appends")
		time.Sleep(3 * disk.IdleFileCheckInterval)
		require.Zero(t, c.files.open.Load())
		require.Zero(t, c.files.closedDirty.Load())
	})
}
