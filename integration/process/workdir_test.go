package process

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestDefaultTierInAWorkingDirectoryWithURLCharacters(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "c# why? 100% %41")
	require.NoError(t, os.Mkdir(dir, 0o755))
	s := kit.New(t, dir, map[string]string{"remote.log.manager.task.interval.ms": "100"})
	s.MustStart()
	for _, line := range []string{
		"topic create t --config remote.storage.enable=true --config internal.segment.bytes=2048",
		"produce t --compression none", "produce t --compression none",
	} {
		_, stderr, code := s.CLI(strings.Repeat("x", 1500)+"\n", strings.Fields(line)...)
		require.Zero(t, code, stderr)
	}
	kit.Eventually(t, time.Minute, "an object is below the working directory", func() bool {
		return len(kit.Files(t, dir, ".seg")) > 0
	})
	s.Restart(false)
}

func TestCacheDirectoryAboveTheLogsLeavesThemAlone(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, nil)
	_, stderr, code := s.CLI("kept\n", "produce", "t")
	require.Zero(t, code, stderr)
	s.Set("remote.cache.dir", s.Dir)
	s.Restart(false)
	stdout, stderr, _ := s.CLI("", "consume", "t", "--exit-at-end")
	require.Equal(t, "kept\n", stdout, stderr)
}

func TestAnUnusedStoreIsLeftAlone(t *testing.T) {
	t.Parallel()
	first := kit.Start(t, nil)
	sh := shell{first, t}
	sh.does("local\n", "produce", "t")
	sh.does("", "topic", "delete", "t", "--wait")
	sh.does("", "tier", "verify")
	require.Contains(t, sh.does("", "health", "--admin", first.Admin), "tier off")
	require.EqualValues(t, 1, first.Metric("strandline_remote_store_up"))
	first.Restart(true)
	require.NoDirExists(t, filepath.Join(first.Dir, "data"))

	sh.does("", "topic", "create", "tiered", "--config", "remote.storage.enable=true")
	sh.does("remote\n", "produce", "tiered")
	sh.does("", "tier", "flush")
	first.Restart(false)
	sh.does("", "tier", "verify")
	require.Zero(t, first.Stop())

	// A new broker in the same working directory does not mind that store.
	fresh := t.TempDir()
	second := kit.New(t, first.Dir, map[string]string{
		"log.dirs":                    filepath.Join(fresh, "logs"),
		"metadata.log.dir":            filepath.Join(fresh, "metadata"),
		"remote.manifest.interval.ms": "100",
	})
	before := kit.Files(t, filepath.Join(first.Dir, "data"), "")
	second.MustStart()
	sh = shell{second, t}
	sh.does("local\n", "produce", "t")
	sh.does("", "cluster", "status", "--check")
	require.NotContains(t, second.Log(), "level=ERROR")
	require.Equal(t, before, kit.Files(t, filepath.Join(first.Dir, "data"), ""))

	// It can still recover from there.
	sh.does("", "topic", "delete", "t")
	sh.does("", "tier", "recover", "--execute")
	require.Equal(t, "remote\n", sh.does("", "consume", "tiered", "--exit-at-end"))
}

func TestANewWorkingDirectoryFindsTheDataInTheLogDirectories(t *testing.T) {
	t.Parallel()
	first, second := filepath.Join(t.TempDir(), "a"), filepath.Join(t.TempDir(), "b")
	s := kit.Start(t, map[string]string{"log.dirs": first + "," + second, "metadata.log.dir": "-"})
	for _, line := range []string{"topic create t --config remote.storage.enable=true", "produce t", "tier flush"} {
		_, stderr, code := s.CLI("kept\n", strings.Fields(line)...)
		require.Zero(t, code, stderr)
	}
	require.NotEmpty(t, kit.Files(t, filepath.Join(first, "tier"), ".seg"))
	s.Stop()

	refuse := func(reason string) {
		t.Helper()
		s.Spawn()
		require.Equal(t, 3, s.Wait(time.Minute))
		require.Contains(t, s.Log(), reason)
	}
	require.NoError(t, os.Rename(first, first+".unmounted"))
	refuse("held data of this node and is missing")
	require.NoError(t, os.RemoveAll(filepath.Join(s.Dir, "data")))
	refuse("it has no metadata, but log directories have data")

	require.NoError(t, os.RemoveAll(first)) // the mount hides what the refused start has left
	require.NoError(t, os.Rename(first+".unmounted", first))
	s.MustStart()
	_, stderr, code := s.CLI("", "tier", "verify")
	require.Zero(t, code, stderr)
	findings, _, _ := s.CLI("", "doctor")
	require.Contains(t, findings, "default folder")
	require.NotContains(t, findings+s.Log(), "metadata.log.dir is not")
}
