package replicas

import (
	"math"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

func TestInodePressure(t *testing.T) {
	var p inodePressure
	for _, step := range []struct {
		what        string
		free, total uint64
		probed      bool
		wanted      uint64
	}{
		{"no count", 0, 0, false, 0},
		{"no limit", math.MaxUint64, 800, false, 0},
		{"a tenth", 80, 800, false, 0},
		{"below a tenth", 79, 800, false, 21},
		{"below an eighth", 99, 800, true, 1},
		{"an eighth", 100, 800, false, 0},
		{"falling again", 99, 800, false, 0},
		{"files are created although none is free", 0, 800, true, 0},
		{"the count stays wrong", 0, 800, false, 0},
		{"the count works", 50, 800, false, 50},
	} {
		p.update(disk.Usage{FreeInodes: step.free, TotalInodes: step.total}, step.probed)
		require.Equal(t, step.wanted, p.wanted, step.what)
	}
}

// countedInodes has 800 inodes, which the replica t-0 shares with others.
type countedInodes struct {
	disk.FS
	others atomic.Uint64
}

func (c *countedInodes) free() uint64 {
	names, _ := c.List("/data/logs/t-0")
	return 800 - c.others.Load() - uint64(len(names))
}

func (c *countedInodes) Usage(string) (disk.Usage, error) {
	return disk.Usage{FreeBytes: 1 << 39, TotalBytes: 1 << 40, FreeInodes: c.free(), TotalInodes: 800}, nil
}

func TestFewInodesEvictUploadedSegments(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl, remote := &countedInodes{FS: disktest.NewCrash(1)}, newController(t), &tier{}
		n := tieredNode(t, fs, ctl, remote)
		defer n.stop()
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "-2"})
		n.sealSegments(topic, 30)
		remote.set(2)
		pass()
		require.Zero(t, n.get(topic, 0).LocalLogStartOffset())

		fs.others.Store(fs.free() - 60)
		pass()
		require.EqualValues(t, 2, n.get(topic, 0).LocalLogStartOffset(), "only uploaded segments go")
		n.sealSegments(topic, 1) // clients still write
		require.Empty(t, n.m.Space.InodeWarnings())
		time.Sleep(inodeWarningDelay)
		pass()
		require.Len(t, n.m.Space.InodeWarnings(), 1)
		require.Equal(t, 1, strings.Count(n.log.String(), "log directory has few free inodes"))

		remote.set(30)
		pass()
		require.GreaterOrEqual(t, fs.free(), uint64(100))
		require.Less(t, fs.free(), uint64(100+filesPerSegment), "no more go than needed")
		pass()
		require.Empty(t, n.m.Space.InodeWarnings())
		require.Zero(t, n.get(topic, 0).LogStartOffset())
	})
}

func TestAnUntieredReplicaDoesNotStopEvictionForInodes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		fs, ctl, remote := &countedInodes{FS: disktest.NewCrash(1)}, newController(t), &tier{}
		n := tieredNode(t, fs, ctl, remote)
		defer n.stop()
		ctl.create("untiered", 1, nil)
		topic := ctl.create("t", 1, map[string]string{"remote.storage.enable": "true", "local.retention.ms": "-2"})
		n.sealSegments(topic, 3)
		remote.set(2)
		fs.others.Store(fs.free() - 60)
		pass()
		require.EqualValues(t, 2, n.get(topic, 0).LocalLogStartOffset())
	})
}
