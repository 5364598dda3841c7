package locallog

import (
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/broker/storage/recordbatch"
	"strandline/internal/cluster"
	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// closedCompactedLog makes a log in which every sealed segment ends in an offset gap.
func closedCompactedLog(t *testing.T, fs disk.FS) (Config, []SegmentInfo) {
	t.Helper()
	cfg, l, _ := segmented(t, fs)
	segs := l.Segments()
	for _, s := range segs[:len(segs)-1] {
		keep := func(b recordbatch.Batch) bool { return b.NextOffset() < s.Next }
		require.NoError(t, rewriteKeeping(l, s.Base, s.Next, 0, keep))
	}
	require.NoError(t, l.Close(true))
	cfg.CleanStop, cfg.RecoveryPoint = true, l.EndOffset()
	return cfg, segs
}

// lostAtOpen opens and closes a log.
func lostAtOpen(t *testing.T, cfg Config) []MissingRange {
	t.Helper()
	l, err := Open(cfg)
	require.NoError(t, err)
	require.NoError(t, l.Close(true))
	return l.LostSegments()
}

func TestLostSegmentOfACompactedLog(t *testing.T) {
	for name, damage := range map[string]func(fs disk.FS, name string) error{
		"removed": disk.FS.Remove,
		"emptied": func(fs disk.FS, name string) error { return disk.WriteFileAtomic(fs, name, nil) },
	} {
		for i := range 3 {
			fs := disktest.NewCrash(1)
			cfg, segs := closedCompactedLog(t, fs)
			require.Empty(t, lostAtOpen(t, cfg))
			file := logFile(cfg.Dir, segs[i].Base)
			whole, err := disk.ReadFile(fs, file)
			require.NoError(t, err)
			require.NoError(t, damage(fs, file))

			want := []MissingRange{{segs[i].Base, segs[i].Next}}
			require.Equal(t, want, lostAtOpen(t, cfg), name)
			require.Equal(t, want, lostAtOpen(t, cfg), "a restart keeps the evidence")
			uploaded := cfg
			uploaded.RemoteEnd = segs[i].Next - 1
			require.Equal(t, want, lostAtOpen(t, uploaded))
			uploaded.RemoteEnd++
			require.Empty(t, lostAtOpen(t, uploaded))

			require.NoError(t, disk.WriteFileAtomic(fs, file, whole))
			require.Empty(t, lostAtOpen(t, cfg), "the file is back")
		}
	}
}

func TestCompactionKeepsTheEvidenceOfALoss(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg, segs := closedCompactedLog(t, fs)
	require.NoError(t, fs.Remove(logFile(cfg.Dir, segs[1].Base)))
	l := openLog(t, cfg)
	require.NoError(t, rewriteKeeping(l, 0, segs[2].Next, 0, func(recordbatch.Batch) bool { return true }))
	require.NoError(t, l.Close(true))
	require.Equal(t, []MissingRange{{segs[1].Base, segs[1].Next}}, lostAtOpen(t, cfg))
}

// A follower truncates its log to copy a lost segment. After a power loss at any call, the hole is gone or still known.
func TestLossStaysKnownUntilItIsTruncated(t *testing.T) {
	for _, lost := range []int{0, 1} {
		crash := disktest.NewCrash(1)
		cfg, segs := closedCompactedLog(t, crash)
		require.NoError(t, crash.Remove(logFile(cfg.Dir, segs[lost].Base)))
		crash.SyncAll()
		fault := disktest.NewFault(crash, func(disktest.Op) error { return nil })
		cfg.FS = fault
		l := openLog(t, cfg)
		rng := rand.New(rand.NewPCG(1, 1))
		fault.SetInjector(func(op disktest.Op) error {
			after := openLog(t, config(crash.Clone(rng)))
			if after.EndOffset() > segs[lost].Next {
				require.Len(t, after.LostSegments(), 1, "before %v", op)
			}
			return nil
		})
		require.NoError(t, l.TruncateTo(segs[lost].Base))
		fault.SetInjector(func(disktest.Op) error { return nil })
		fill(t, l, 300)
		require.NoError(t, l.Close(true))
		require.Empty(t, lostAtOpen(t, cfg))
	}
}

// No power loss during appends, rewrites, truncations and trims looks like a lost segment (L14).
func TestCrashesLoseNoListedSegment(t *testing.T) {
	for seed := range uint64(4) {
		rng := rand.New(rand.NewPCG(seed, 14))
		crash := disktest.NewCrash(seed)
		fault := disktest.NewFault(crash, func(op disktest.Op) error {
			if op.Kind != disktest.OpSyncDir && op.Kind != disktest.OpRename {
				return nil
			}
			l, err := Open(config(crash.Clone(rng)))
			require.NoError(t, err)
			require.Empty(t, l.LostSegments(), "seed %d, before %v", seed, op)
			return l.Close(false)
		})
		cfg := config(fault)
		cfg.Settings.KeepInventory = true
		l := openLog(t, cfg)
		l.AssignEpoch(0)
		w := &twin{rewrites: true}
		for range 80 {
			require.NoError(t, w.step(t, l, rng))
		}
		require.NoError(t, l.Flush(t.Context()))
		require.NotEmpty(t, l.inventory.listed)
		require.NoError(t, l.Reset(l.EndOffset()+5, nil, nil))
		require.Empty(t, l.inventory.listed)
	}
}

func TestSyncDuringARewriteListsNoReplacedSegment(t *testing.T) {
	cfg, segs := closedCompactedLog(t, disktest.NewCrash(1))
	l := openLog(t, cfg)
	rw, err := l.BeginRewrite(0, segs[1].Next)
	require.NoError(t, err)
	require.NoError(t, rw.Prepare(0))
	fill(t, l, 50)
	require.NoError(t, l.Flush(t.Context()))
	require.NoError(t, rw.Publish())
	require.NoError(t, rw.Finish())
	require.NoError(t, l.Close(true))
	require.Empty(t, lostAtOpen(t, cfg))
}

func TestInventoryCostsAppendsNoSync(t *testing.T) {
	syncs := map[bool]int{}
	for _, keep := range []bool{false, true} {
		cfg := config(disktest.NewFault(disktest.NewCrash(1), func(op disktest.Op) error {
			if op.Kind == disktest.OpSyncDir || op.Kind == disktest.OpSyncData {
				syncs[keep]++
			}
			return nil
		}))
		cfg.Settings.KeepInventory = keep
		l := openLog(t, cfg)
		fill(t, l, 200)
		require.NoError(t, l.Flush(t.Context()))
		require.Equal(t, keep, len(l.inventory.listed) == len(l.Segments())-1)
	}
	require.Equal(t, syncs[false], syncs[true])
}

func TestTrimNeedsNoRoomForTheInventory(t *testing.T) {
	crash := disktest.NewCrash(1)
	cfg, segs := closedCompactedLog(t, crash)
	cfg.FS = disktest.NewFault(crash, func(op disktest.Op) error {
		if op.Kind == disktest.OpCreate {
			return syscall.ENOSPC
		}
		return nil
	})
	removed, _, err := openLog(t, cfg).DeleteSealedBelow(segs[2].Base)
	require.NoError(t, err)
	require.Equal(t, 2, removed)
	require.Empty(t, lostAtOpen(t, config(crash.Clone(nil))))
}

func TestUnreadableInventoryProvesNothing(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg, segs := closedCompactedLog(t, fs)
	foreign := inventory{{base: 1, bytes: 1}: 2}.encode("another partition")
	require.NoError(t, disk.WriteFileAtomic(fs, path.Join(cfg.Dir, InventoryName), foreign))
	require.Empty(t, lostAtOpen(t, cfg))
	require.NoError(t, fs.Remove(logFile(cfg.Dir, segs[1].Base)))
	require.Len(t, lostAtOpen(t, cfg), 1, "the first Open has made a new inventory")
}

func TestInventoryFormat(t *testing.T) {
	want := inventory{{base: 0, bytes: 900}: cluster.Offset(17), {base: 17, bytes: 61}: 40}
	data := want.encode("id")
	require.Equal(t, "version: 0\n0 17 900\n17 40 61\nchecksum: 1390802043\n", string(data))
	got, err := parseInventory(data, "id")
	require.NoError(t, err)
	require.Equal(t, want, got)
	for i := range data {
		_, err = parseInventory(data[:i], "id")
		require.ErrorIs(t, err, errBadInventory)
		flipped := slices.Clone(data)
		flipped[i] ^= 1
		_, err = parseInventory(flipped, "id")
		require.ErrorIs(t, err, errBadInventory)
	}
	require.True(t, strings.HasSuffix(InventoryName, ".tmp"), "earlier releases must remove the file")
}
