package store

import (
	"fmt"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/internal/disk"
	"strandline/internal/disk/disktest"
)

// A newer Pebble may add a kind of file, which ListFiles must not hide from it.
func TestListFilesHasAllOfPebblesFilesAndNoOthers(t *testing.T) {
	fs := disktest.NewCrash(1)
	reopen := func(n int) {
		db, err := Open(Config{FS: fs, Dir: "/db"})
		require.NoError(t, err)
		b := db.NewBatch()
		b.Set(fmt.Append(nil, "key", n), []byte("value"))
		require.NoError(t, b.Commit(Sync))
		require.NoError(t, b.Close())
		require.NoError(t, db.Flush())
		require.NoError(t, db.Close())
	}
	reopen(1)
	reopen(2)
	all, err := fs.List("/db")
	require.NoError(t, err)
	for _, name := range []string{"Thumbs.db", "2024.log", "marker.txt", "MANIFEST-000001.bak"} {
		require.NoError(t, disk.WriteFileAtomic(fs, "/db/"+name, []byte("not a file of the database")))
	}
	own, err := ListFiles(fs, "/db")
	require.NoError(t, err)
	require.Equal(t, all, own)
	reopen(3)
}
