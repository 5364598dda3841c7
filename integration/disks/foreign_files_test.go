package disks

import (
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

// What other programs and people leave behind. Several names resemble those of a node.
var (
	foreignFiles = []string{
		"Thumbs.db", ".DS_Store", "._00000000000000000000.log", "debug.log", "2024.log", "marker.txt", "notes-1", "7",
	}
	foreignFolders = []string{
		"@eaDir", "backup-2024", "t-00", "to-delete", "download.tmp", "old.sst", "job.lock", "2024",
	}
)

// litter puts the foreign files and folders into every folder under root, and returns the files' paths.
func litter(t *testing.T, root string) (files []string) {
	var folders []string
	err := filepath.WalkDir(root, func(name string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.IsDir() {
			return err
		}
		if _, err := os.Stat(filepath.Join(name, "foreign.log")); err == nil {
			return fs.SkipDir
		}
		folders = append(folders, name)
		return nil
	})
	require.NoError(t, err)
	for _, folder := range folders {
		for _, name := range foreignFiles {
			files = append(files, filepath.Join(folder, name))
		}
		for _, name := range foreignFolders {
			require.NoError(t, os.MkdirAll(filepath.Join(folder, name), 0o700))
			files = append(files, filepath.Join(folder, name, "foreign.log"))
		}
	}
	for _, name := range files {
		require.NoError(t, os.WriteFile(name, []byte("not ours, and longer than the header of a record\n"), 0o600))
	}
	return files
}

// growMetadata changes a large config until the Raft log is trimmed to a snapshot, and returns the snapshot's folder.
func (b *broker) growMetadata(root string) string {
	var found []string
	serial := 0
	kit.Eventually(b.t, 2*time.Minute, "the metadata has a snapshot", func() bool {
		for range 50 {
			serial++
			value := strings.Repeat("0:"+strconv.Itoa(1000+serial)+",", 4000) + "0:1"
			b.alter("t", "leader.replication.throttled.replicas", value)
		}
		found, _ = filepath.Glob(filepath.Join(root, "metadata", "snapshots", "0*[0-9]", "meta.json"))
		return len(found) == 1
	})
	return filepath.Dir(found[0])
}

func TestForeignFilesHarmNoNode(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	b := start(t, t.TempDir(), map[string]string{
		"log.dirs":                     filepath.Join(root, "logs") + "," + filepath.Join(root, "more"),
		"metadata.log.dir":             filepath.Join(root, "metadata"),
		"remote.cache.dir":             filepath.Join(root, "cache"),
		"remote.store.url":             "file://" + filepath.Join(root, "tier"),
		"offsets.topic.num.partitions": "1",
	})
	b.create("t", 1, nil)
	b.create("keyed", 1, map[string]string{"cleanup.policy": "compact"})
	offsets := kadm.Offsets{}
	offsets.AddOffset("t", 0, 3, -1)
	works := func() {
		for _, topic := range []string{"t", "keyed"} {
			b.mustWrite(topic, 0, 5, 100)
			b.readBack(topic, 0, 0)
		}
		out, errs, code := b.CLI("", "tier", "flush", "t")
		require.Zero(t, code, "%s%s", out, errs)
	}
	restart := func() {
		b.MustStart()
		b.connect()
		works()
		got, err := b.admin.FetchOffsets(b.ctx(), "g")
		require.NoError(t, err)
		require.EqualValues(t, 3, got["t"][0].At)
	}
	works()
	require.NoError(t, b.admin.CommitAllOffsets(b.ctx(), "g", offsets))
	require.Zero(t, b.Stop())

	files := litter(t, root)
	restart()
	snapshot := b.growMetadata(root)
	require.Zero(t, b.Stop())
	for _, name := range files {
		require.FileExists(t, name)
	}

	// The state is rebuilt from a snapshot that has foreign files too.
	litter(t, root)
	require.NoError(t, os.RemoveAll(filepath.Join(root, "metadata", "state")))
	restart()
	require.Zero(t, b.Stop())
	require.NotContains(t, b.Log(), "level=ERROR")

	// Without its snapshot, the node names a remedy.
	backup := filepath.Join(t.TempDir(), "snapshot")
	require.NoError(t, os.Rename(snapshot, backup))
	b.Spawn()
	require.Equal(t, 3, b.Wait(time.Minute))
	require.Regexp(t, "snapshot .* is missing .*restore this directory from a backup", b.Log())
	require.NoError(t, os.Rename(backup, snapshot))
	restart()
}
