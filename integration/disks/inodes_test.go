package disks

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// smallVolume mounts a file system with 300 inodes.
func smallVolume(t *testing.T, size string) string {
	fs := t.TempDir()
	if syscall.Mount("none", fs, "tmpfs", 0, "nr_inodes=300,size="+size) != nil {
		kit.Missing(t, "the right to mount a file system")
	}
	t.Cleanup(func() { require.NoError(t, syscall.Unmount(fs, 0)) })
	return fs
}

// takeAllInodes fills a file system with empty files, and returns their folder.
func takeAllInodes(t testing.TB, fs string) string {
	dir := fs + "/others"
	require.NoError(t, os.MkdirAll(dir, 0o700))
	for i := 0; os.WriteFile(fmt.Sprint(dir, "/", i), nil, 0o600) == nil; {
		i++
	}
	return dir
}

// TestOutOfInodes: another program takes every inode. The broker says so once, and
// deleting records ends the shortage.
func TestOutOfInodes(t *testing.T) {
	fs := smallVolume(t, "1g")
	b := start(t, t.TempDir(), map[string]string{"log.dirs": filepath.Join(fs, "logs")})
	b.create("t", 1, map[string]string{"internal.segment.bytes": "2000"})
	b.mustWrite("t", 0, 20, 1500)
	kit.Eventually(t, time.Minute, "the log directory has its reserve", func() bool {
		_, err := os.Stat(fs + "/logs/ballast.3")
		return err == nil
	})
	takeAllInodes(t, fs)
	b.fill("t", 1500)
	kit.Eventually(t, time.Minute, "log and /readyz name the cause", func() bool {
		code, body := b.Get("/readyz")
		return code == 503 && strings.Contains(body, "out of inodes") && strings.Contains(b.Log(), "out of inodes")
	})
	b.fill("t", 1500)
	require.Positive(t, b.Metric("strandline_refused_writes_total", `cause="disk_inodes"`))
	require.NotContains(t, b.Log(), "has room again")

	b.deleteRecords("t", 15)
	b.resumes("t", 1500)
	b.readBack("t", 0, 15)
	require.Equal(t, 1, strings.Count(b.Log(), "level=ERROR"), b.Log())
	require.Zero(t, b.Stop())
}
