package locallog

import (
	"fmt"
	"path"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// TestFailedSyncThenRestart fails each sync of a run in turn as Linux does: the pages
// stay readable and count as clean. The disk refuses everything from then on. New
// processes open the log without a reboot, and the last one flushes. A power loss
// must then keep every record and index (L10).
func TestFailedSyncThenRestart(t *testing.T) {
	for _, flushMessages := range []int64{0, 1} {
		for restarts := 1; restarts <= 2; restarts++ {
			t.Run(fmt.Sprintf("flush.messages=%d,restarts=%d", flushMessages, restarts), func(t *testing.T) {
				n := 0
				for restartAfterFailedSync(t, flushMessages, restarts, n) {
					n++
				}
				require.Greater(t, n, 5, "syncs of the run")
			})
		}
	}
}

// restartAfterFailedSync fails sync n, and reports whether the run has that many.
func restartAfterFailedSync(t *testing.T, flushMessages int64, restarts, n int) bool {
	crash := disktest.NewCrash(1)
	fs := disktest.NewFault(crash, nil)
	cfg := config(fs)
	cfg.Settings.FlushMessages = flushMessages
	l, err := Open(cfg)
	require.NoError(t, err)
	run := &errorRun{t: t, cfg: cfg, log: l}
	l.AssignEpoch(1)
	run.append(2)
	run.flush()
	for len(l.Segments()) < 3 {
		run.append(3)
	}
	failed := false
	fs.SetInjector(func(op disktest.Op) error {
		if op.Kind == disktest.OpSyncData && !failed {
			if n--; n < 0 {
				failed, run.where = true, "sync of "+op.Name
				require.NoError(t, crash.FailWriteback(op.Name))
			}
		}
		if failed && op.Kind.Mutates() {
			return disktest.ErrInjected
		}
		return nil
	})
	err = l.Close(true)
	if !failed {
		require.NoError(t, err)
		return false
	}

	cfg.FS, cfg.RecoveryPoint = crash, l.FlushedOffset()
	for range restarts {
		_ = l.Close(false)
		l, err = Open(cfg)
		require.NoError(t, err, run.where)
	}
	require.NoError(t, l.Close(true))
	require.Equal(t, l.EndOffset(), l.FlushedOffset())

	rebooted := crash.Clone(nil)
	names, err := crash.List(cfg.Dir)
	require.NoError(t, err)
	require.NotContains(t, names, SyncMarkName)
	for _, name := range names {
		cached, err := disk.ReadFile(crash, path.Join(cfg.Dir, name))
		require.NoError(t, err)
		stored, err := disk.ReadFile(rebooted, path.Join(cfg.Dir, name))
		require.NoError(t, err, run.where)
		require.Equal(t, cached, stored, "%s after a failed %s", name, run.where)
	}
	cfg.FS, cfg.RecoveryPoint = rebooted, l.FlushedOffset()
	run.log, err = Open(cfg)
	require.NoError(t, err, run.where)
	run.check()
	require.NoError(t, run.log.Close(false))
	return true
}

// TestKillWithoutFailedSyncRewritesNothing: an ordinary kill -9 does not make the next
// start write the records again.
func TestKillWithoutFailedSyncRewritesNothing(t *testing.T) {
	fs := disktest.NewFault(disktest.NewCrash(1), nil)
	l, err := Open(config(fs))
	require.NoError(t, err)
	_, err = l.Append(batchOf(0, 2, recordbatch.Options{}))
	require.NoError(t, err)
	require.NoError(t, l.Flush(t.Context()))
	require.NoError(t, l.Close(false))

	fs.SetInjector(func(op disktest.Op) error {
		require.False(t, op.Kind == disktest.OpWriteAt && path.Ext(op.Name) == ".log")
		return nil
	})
	l, err = Open(config(fs))
	require.NoError(t, err)
	require.NoError(t, l.Close(false))
}
