package disk_test

import (
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

const hangLimit = 10 * time.Second

// guarded is a Watchdog over /logs, /logs/meta and /logs2, on a disk with a delay.
type guarded struct {
	*disk.Watchdog
	delay   atomic.Pointer[func(disktest.Op) time.Duration]
	probing atomic.Bool
	// failingInProbes is the kind of call that fails for lock files.
	failingInProbes atomic.Pointer[disktest.OpKind]

	mu      sync.Mutex
	changes []string
	speeds  []string
}

func withWatchdog(t *testing.T, test func(*testing.T, *guarded)) {
	synctest.Test(t, func(t *testing.T) {
		g, crash := &guarded{}, disktest.NewCrash(1)
		dirs := []string{"/logs/", "/logs/meta", "/logs2"}
		for _, dir := range dirs {
			require.NoError(t, crash.MkdirAll(dir))
			lock, err := crash.Lock(dir + "/.lock")
			require.NoError(t, err)
			defer lock.Close()
		}
		g.slow("", 0)
		g.Watchdog = disk.StartWatchdog(disktest.NewFault(crash, func(op disktest.Op) error {
			time.Sleep((*g.delay.Load())(op))
			if kind := g.failingInProbes.Load(); kind != nil && *kind == op.Kind && strings.HasSuffix(op.Name, ".lock") {
				return syscall.EIO
			}
			return nil
		}), disk.WatchdogConfig{
			Dirs:    dirs,
			Prompt:  []string{"/logs2/raft/"},
			Limit:   hangLimit,
			Probing: g.probing.Load,
			SpeedChanged: func(dir string, slowMean time.Duration) {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.speeds = append(g.speeds, fmt.Sprint(dir, " ", slowMean))
			},
			Changed: func(dir string, hung bool) {
				g.mu.Lock()
				defer g.mu.Unlock()
				g.changes = append(g.changes, fmt.Sprint(dir, " ", hung))
			},
		})
		defer g.Close()
		test(t, g)
	})
}

// slow delays the syncs of the files under a prefix.
func (g *guarded) slow(prefix string, d time.Duration) {
	g.delay.Store(new(func(op disktest.Op) time.Duration {
		if op.Kind == disktest.OpSyncData && strings.HasPrefix(op.Name, prefix) {
			return d
		}
		return 0
	}))
}

func (g *guarded) changed() string {
	g.mu.Lock()
	defer g.mu.Unlock()
	return strings.Join(g.changes, ", ")
}

func TestWatchdogSeesEveryKindOfCall(t *testing.T) {
	const name = "/logs/meta/f"
	for kind, call := range map[disktest.OpKind]func(disk.FS, disk.File){
		disktest.OpCreate: func(fs disk.FS, _ disk.File) { _, _ = fs.Create(name) },
		disktest.OpOpen:   func(fs disk.FS, _ disk.File) { _, _ = fs.Open(name) },
		disktest.OpOpenReadOnly: func(fs disk.FS, _ disk.File) {
			_, _ = fs.OpenReadOnly(name)
		},
		disktest.OpStat: func(fs disk.FS, _ disk.File) { _, _ = fs.Stat(name) },
		disktest.OpRename: func(fs disk.FS, _ disk.File) {
			_ = fs.Rename(name, name+"2")
		},
		disktest.OpLink: func(fs disk.FS, _ disk.File) { _ = fs.Link(name, name+"2") },
		disktest.OpList: func(fs disk.FS, _ disk.File) {
			_, _ = fs.List("/logs/meta")
		},
		disktest.OpSyncDir: func(fs disk.FS, _ disk.File) { _ = fs.SyncDir("/logs/meta") },
		disktest.OpMkdirAll: func(fs disk.FS, _ disk.File) {
			_ = fs.MkdirAll(name + "2")
		},
		disktest.OpUsage: func(fs disk.FS, _ disk.File) { _, _ = fs.Usage("/logs/meta") },
		disktest.OpReadAt: func(_ disk.FS, f disk.File) {
			_, _ = f.ReadAt(nil, 0)
		},
		disktest.OpWriteAt: func(_ disk.FS, f disk.File) { _, _ = f.WriteAt(nil, 0) },
		disktest.OpWriteV: func(_ disk.FS, f disk.File) {
			_, _ = f.WriteV(nil, 0)
		},
		disktest.OpTruncate: func(_ disk.FS, f disk.File) { _ = f.Truncate(0) },
		disktest.OpSyncData: func(_ disk.FS, f disk.File) { _ = f.SyncData() },
	} {
		t.Run(string(kind), func(t *testing.T) {
			withWatchdog(t, func(t *testing.T, g *guarded) {
				f, err := g.Create(name)
				require.NoError(t, err)
				isSync := kind == disktest.OpSyncData || kind == disktest.OpSyncDir
				g.delay.Store(new(func(op disktest.Op) time.Duration {
					probe := op.Name == "/logs/meta/.lock"
					if (op.Kind == kind && !probe) || (op.Kind == disktest.OpSyncData && probe && isSync) {
						return 45 * time.Second
					}
					return 0
				}))
				go call(g, f)
				time.Sleep(hangLimit - time.Millisecond)
				require.Equal(t, cluster.Degraded, g.Condition())
				time.Sleep(time.Second)
				require.Equal(t, cluster.Unhealthy, g.Condition())
				require.Equal(t, []string{"/logs/meta"}, g.HungDirs())
				require.Equal(t, !isSync, g.Blocks(name))
				require.False(t, g.Blocks("/logs/t-0"))
				g.slow("", 0)
				time.Sleep(time.Minute)
				require.Equal(t, cluster.Healthy, g.Condition())
				require.Equal(t, "/logs/meta true, /logs/meta false", g.changed())
			})
		})
	}
}

// syncBacklog starts a sync in /logs2 that takes the given time. Each probe takes as long as probe says.
func (g *guarded) syncBacklog(t *testing.T, takes time.Duration, probe func() time.Duration) {
	f, err := g.Create("/logs2/backlog")
	require.NoError(t, err)
	g.delay.Store(new(func(op disktest.Op) time.Duration {
		switch {
		case op.Kind != disktest.OpSyncData:
			return 0
		case op.Name == "/logs2/backlog":
			return takes
		case op.Name == "/logs2/.lock":
			return probe()
		}
		return 0
	}))
	go func() { _ = f.SyncData() }()
}

func TestABusyDiskDoesNotHang(t *testing.T) {
	for _, probe := range []time.Duration{0, 200 * time.Millisecond, 3 * time.Second, hangLimit - time.Second} {
		for _, clustered := range []bool{false, true} {
			withWatchdog(t, func(t *testing.T, g *guarded) {
				g.probing.Store(clustered)
				g.syncBacklog(t, 11*hangLimit, func() time.Duration { return probe })
				time.Sleep(10 * hangLimit)
				require.Equal(t, cluster.Degraded, g.Condition())
				time.Sleep(10 * hangLimit)
				require.Empty(t, g.changed(), "probes of %v", probe)
			})
		}
	}
}

func TestOneSyncHangsAfterTwelveLimits(t *testing.T) {
	withWatchdog(t, func(t *testing.T, g *guarded) {
		g.syncBacklog(t, time.Hour, func() time.Duration { return 0 })
		time.Sleep(12*hangLimit - time.Millisecond)
		require.Empty(t, g.changed())
		require.Len(t, g.speedChanges(), 1, "meanwhile the disk counts as slow")
		require.Greater(t, g.syncsOf("/logs2").SlowMean, 10*hangLimit)
		time.Sleep(time.Second)
		require.Equal(t, []string{"/logs2"}, g.HungDirs())
		time.Sleep(time.Hour)
		require.Equal(t, "/logs2 true, /logs2 false", g.changed())
	})
}

func TestAPromptSyncGetsNoAllowance(t *testing.T) {
	withWatchdog(t, func(t *testing.T, g *guarded) {
		require.NoError(t, g.MkdirAll("/logs2/raft"))
		f, err := g.Create("/logs2/raft/1.log")
		require.NoError(t, err)
		g.slow("/logs2/raft", time.Minute)
		go func() { _ = f.SyncData() }()
		time.Sleep(hangLimit + time.Second)
		require.Equal(t, []string{"/logs2"}, g.HungDirs())
		require.False(t, g.Blocks("/logs2/t-0"))
		time.Sleep(time.Minute)
	})
}

// The hang begins in the middle of a long sync. That sync is still running when the disk returns.
func TestABusyDiskThatHangsIsNoticedInTime(t *testing.T) {
	withWatchdog(t, func(t *testing.T, g *guarded) {
		hangs := time.Now().Add(30 * time.Second)
		returns := hangs.Add(30 * time.Second)
		g.syncBacklog(t, 100*time.Second, func() time.Duration {
			if time.Now().Before(hangs) {
				return time.Millisecond
			}
			return time.Until(returns)
		})
		time.Sleep(time.Until(hangs) + hangLimit - time.Second)
		require.Empty(t, g.changed())
		time.Sleep(2 * time.Second)
		require.Equal(t, "/logs2 true", g.changed())
		time.Sleep(time.Until(returns) + 5*time.Second)
		require.Equal(t, "/logs2 true, /logs2 false", g.changed())
		time.Sleep(time.Minute)
	})
}

// On a hung disk, the sync of an unchanged file can still return.
func TestSyncsThatWriteNothingHideNoHang(t *testing.T) {
	withWatchdog(t, func(t *testing.T, g *guarded) {
		unchanged, err := g.Create("/logs2/unchanged")
		require.NoError(t, err)
		g.syncBacklog(t, time.Minute, func() time.Duration { return time.Minute })
		for range hangLimit/time.Second + 1 {
			require.NoError(t, unchanged.SyncData())
			require.NoError(t, g.SyncDir("/logs2"))
			time.Sleep(time.Second)
		}
		require.Equal(t, []string{"/logs2"}, g.HungDirs())
		g.slow("", 0)
		time.Sleep(time.Minute)
	})
}

func TestAFailingProbeHidesNoHang(t *testing.T) {
	for _, kind := range []disktest.OpKind{disktest.OpOpen, disktest.OpReadAt, disktest.OpWriteAt, disktest.OpSyncData} {
		withWatchdog(t, func(t *testing.T, g *guarded) {
			g.failingInProbes.Store(&kind)
			g.syncBacklog(t, time.Minute, func() time.Duration { return 0 })
			time.Sleep(hangLimit + time.Second)
			require.Equal(t, []string{"/logs2"}, g.HungDirs(), kind)
			time.Sleep(time.Minute)
		})
	}
}

func TestWatchdogProbesAnIdleDirectory(t *testing.T) {
	withWatchdog(t, func(t *testing.T, g *guarded) {
		g.slow("/logs2", time.Minute)
		time.Sleep(time.Minute)
		require.Equal(t, cluster.Healthy, g.Condition(), "a lone broker's disk may sleep")
		g.probing.Store(true)
		time.Sleep(hangLimit + 3*time.Second)
		require.Equal(t, []string{"/logs2"}, g.HungDirs())
	})
}

func TestWatchdogDoesNotFlap(t *testing.T) {
	for delay, want := range map[time.Duration]string{
		150 * time.Millisecond:  "",
		hangLimit - time.Second: "",
		hangLimit + time.Second: "/logs2 true",
	} {
		withWatchdog(t, func(t *testing.T, g *guarded) {
			g.probing.Store(true)
			g.slow("/logs2", delay)
			time.Sleep(10 * time.Minute)
			require.Equal(t, want, g.changed(), "syncs of %v", delay)
			require.Equal(t, delay < time.Second, g.Condition() == cluster.Healthy)
		})
	}
}

func TestWatchdogAllocatesNothingForAWrite(t *testing.T) {
	dir := t.TempDir()
	w := disk.StartWatchdog(disk.OS(), disk.WatchdogConfig{Dirs: []string{dir}, Limit: time.Hour})
	defer w.Close()
	f, err := w.Create(dir + "/f")
	require.NoError(t, err)
	defer f.Close()
	data := []byte("x")
	require.Zero(t, testing.AllocsPerRun(100, func() { _, _ = f.WriteAt(data, 0) }))
}
