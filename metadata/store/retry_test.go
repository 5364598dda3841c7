package store_test

import (
	"bytes"
	"log/slog"
	"path"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk/disktest"
	"strandline/metadata/store"
)

func TestAFailingFlushIsRetriedWithPauses(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var attempts atomic.Int32
		fs := disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
			if op.Kind == disktest.OpCreate && path.Ext(op.Name) == ".sst" && attempts.Add(1) <= 100 {
				return syscall.ENOSPC
			}
			return nil
		})
		var log bytes.Buffer
		db, err := store.Open(store.Config{FS: fs, Dir: "/db", Logger: slog.New(slog.NewTextHandler(&log, nil))})
		require.NoError(t, err)
		commit(t, db, store.Sync, "k", "v")
		flushed := make(chan error)
		go func() { flushed <- db.Flush() }()
		time.Sleep(10500 * time.Millisecond)
		commit(t, db, store.Sync, "during", "a pause")
		require.EqualValues(t, 16, attempts.Load())
		require.NoError(t, <-flushed)
		require.NoError(t, db.Close())
		require.Equal(t, 6, strings.Count(log.String(), "background work failed"))
	})
}
