package replicas

import (
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// slowUsageDisk takes a second to tell its space while slow is set.
type slowUsageDisk struct {
	fillableDisk
	slow atomic.Bool
}

func (s *slowUsageDisk) Usage(name string) (disk.Usage, error) {
	if s.slow.Load() {
		time.Sleep(time.Second)
	}
	return s.fillableDisk.Usage(name)
}

func TestLoadMeasuresFreeSpaceAnewUnlessTheDiskHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs := &slowUsageDisk{fillableDisk: fillableDisk{FS: disktest.NewCrash(1)}}
		n := startNode(t, fs, newController(t), nil, "/data/logs")
		defer n.kill()
		n.activate()
		pass()
		free := func() int64 {
			dirs, _ := n.m.Load()
			return dirs[0].Free
		}
		require.Positive(t, free())
		fs.full.Store(true)
		require.Zero(t, free())

		fs.full.Store(false)
		fs.slow.Store(true)
		began := time.Now()
		require.Zero(t, free())
		require.Zero(t, free())
		require.Equal(t, remeasureWait, time.Since(began), "the second call does not wait")
		fs.slow.Store(false)
		pass()
		require.Positive(t, free())
	})
}
