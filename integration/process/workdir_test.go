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
	kit.Eventually(t, time.Minute, "an object is below the working directory", func() bool { return len(kit.Files(t, dir, ".seg")) > 0 })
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
