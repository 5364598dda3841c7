package store_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
	"strandline/metadata/store"
)

func TestDamagedManifestLeavesNoHole(t *testing.T) {
	t.Run("rebuildable", func(t *testing.T) { damageManifest(t, true) })
	t.Run("the only copy", func(t *testing.T) { damageManifest(t, false) })
}

// twoWrites makes a database. The second Open moves "earlier" to a table, and "later"
// stays in the write-ahead log.
func twoWrites(t *testing.T, fs disk.FS, rebuildable bool) store.Config {
	cfg := store.Config{FS: fs, Dir: "/db", MemTableBytes: 64 << 10, Rebuildable: rebuildable}
	for _, key := range []string{"earlier", "later"} {
		db, err := store.Open(cfg)
		require.NoError(t, err)
		b := db.NewBatch()
		b.Set([]byte(key), nil)
		require.NoError(t, b.Commit(store.Sync))
		require.NoError(t, b.Close())
		require.NoError(t, db.Close())
	}
	return cfg
}

func damageManifest(t *testing.T, rebuildable bool) {
	fs := disktest.NewCrash(1)
	cfg := twoWrites(t, fs, rebuildable)
	names, err := fs.List(cfg.Dir)
	require.NoError(t, err)
	name := cfg.Dir + "/" +
		slices.Max(slices.DeleteFunc(names, func(n string) bool { return !strings.HasPrefix(n, "MANIFEST") }))
	whole, err := disk.ReadFile(fs, name)
	require.NoError(t, err)
	for i := range 9 * len(whole) { // each bit of a byte flips, and then the file ends there
		damaged, at := slices.Clone(whole), i/9
		damaged[at] ^= 1 << (i % 9)
		if i%9 == 8 {
			damaged = damaged[:at]
		}
		cfg.FS = fs.Kill()
		require.NoError(t, disk.WriteFileAtomic(cfg.FS, name, damaged))
		db, err := store.Open(cfg)
		if err != nil {
			continue
		}
		_, found, err := db.Get([]byte("earlier"))
		require.True(t, found || err != nil, "byte %d of %d", at, len(whole))
		require.NoError(t, db.Close())
	}
}

// Each subset of the files is removed. A database that opens may have lost its latest
// writes, but must not have a write without those before it.
func TestMissingFilesLeaveNoHole(t *testing.T) {
	fs := disktest.NewCrash(1)
	cfg := twoWrites(t, fs, true)
	names, err := fs.List(cfg.Dir)
	require.NoError(t, err)
	for subset := range 1 << len(names) {
		cfg.FS = fs.Kill()
		var removed []string
		for i, name := range names {
			if subset>>i&1 == 1 {
				require.NoError(t, cfg.FS.Remove(cfg.Dir+"/"+name))
				removed = append(removed, name)
			}
		}
		db, err := store.Open(cfg)
		if err != nil {
			require.NotEmpty(t, removed, err)
			continue
		}
		_, later, _ := db.Get([]byte("later"))
		_, earlier, err := db.Get([]byte("earlier"))
		require.True(t, earlier || !later || err != nil, "without %v", removed)
		require.NoError(t, db.Close())
	}
}
