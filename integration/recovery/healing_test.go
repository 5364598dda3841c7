package recovery

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/restoreddisks"
)

// These are the clusters that must not write a lost backup again. Package seams has those that must.

// flushedSite starts a lone broker whose store has a manifest, a snapshot and group offsets.
func flushedSite(t *testing.T, store map[string]string) *site {
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 1, "first")
	s.commit("billing", "t", 0, 1)
	s.flush("t")
	return s
}

func healableFiles(t *testing.T, dir string) []string {
	return slices.Concat(filesIn(t, dir, "manifest-"), filesIn(t, dir, "cluster-"), filesIn(t, dir, "offsets-"))
}

func loseHealableFiles(t *testing.T, dir string) {
	files := healableFiles(t, dir)
	require.NotEmpty(t, files)
	for _, file := range files {
		require.NoError(t, os.RemoveAll(file))
	}
}

// healsNothing requires that a flush fails for the given reason, and that neither it nor a verification writes.
func (s *site) healsNothing(dir, reason string) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout, "the flush says: "+reason, func() bool {
		// The short timeout ends a flush that waits. On a busy machine, it can pass before the broker has answered.
		out, stderr, code := s.Node(1).CLI("", "tier", "flush", "--timeout", "2s")
		require.NotZero(s.t, code, out)
		s.t.Log(stderr)
		return strings.Contains(stderr, reason)
	})
	s.t.Log(s.try("tier", "verify"))
	require.Empty(s.t, healableFiles(s.t, dir))
}

func TestRestoredDisksHealNothingWhileTheStoreIsAhead(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := startSite(t, 3, store)
	s.create("t", 1)
	s.fill("t", 1, 1, "first")
	s.commit("billing", "t", 0, 1)
	s.flush("t")
	restore := s.snapshotDisks()
	s.fill("t", 1, 1, "late")
	s.flush("t")
	restore()
	loseHealableFiles(t, dir)
	s.Start()
	s.awaitRefusal("t", restoreddisks.ErrStoreAhead)
	s.healsNothing(dir, "tier recover")
}

// What the broker writes after its recovery must include the later segments.
func TestARestoredLoneBrokerHealsWithItsLaterRecords(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := flushedSite(t, store)
	restore := s.snapshotDisks()
	s.fill("t", 1, 1, "late")
	s.flush("t")
	want := s.records("t")
	restore()
	loseHealableFiles(t, dir)
	s.Start()
	s.awaitCheck("strandline tier recover --execute")
	s.recover("--execute")
	s.flush("t")
	require.Zero(t, s.Node(1).Stop())
	next := startSite(t, 1, store)
	next.recover("--execute")
	require.Equal(t, want, next.records("t"))
	require.Len(t, next.offsets("billing"), 1)
}

func TestAnUnfinishedRecoveryHealsNothing(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	require.Zero(t, flushedSite(t, store).Node(1).Stop())
	// One broker cannot create this offsets topic, so the recovery waits before its last step.
	store["offsets.topic.replication.factor"] = "3"
	s := startSite(t, 1, store)
	command := exec.Command(kit.Binary(t), "tier", "recover", "--execute", "-b", s.Node(1).Addr)
	require.NoError(t, kit.StartChild(command))
	kit.Eventually(t, kit.ClusterTimeout, "the topic exists", func() bool {
		return len(kit.PartitionsOf(s.Metadata(1), "t")) == 1
	})
	require.NoError(t, command.Process.Kill())
	require.Error(t, command.Wait())
	s.Node(1).Restart(true)
	loseHealableFiles(t, dir)
	s.healsNothing(dir, "a recovery is unfinished")
}

func TestAnAttachedClusterHealsNothing(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	require.Zero(t, flushedSite(t, store).Node(1).Stop())
	s := startSite(t, 1, attachedTo(store))
	s.attach("--execute")
	loseHealableFiles(t, dir)
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "owner")))
	before := stateOf(t, dir)
	s.healsNothing(dir, "only reads")
	require.Equal(t, before, stateOf(t, dir))
}

func TestARunningClusterThatWasTakenOverHealsNothing(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := flushedSite(t, store)
	s.Node(1).Freeze()
	next := startSite(t, 1, store)
	next.recover("--execute")
	require.Zero(t, next.Node(1).Stop())
	loseHealableFiles(t, dir)
	s.Node(1).Signal(syscall.SIGCONT)
	s.healsNothing(dir, "another cluster")
	require.NoError(t, os.RemoveAll(filepath.Join(dir, "owner")))
	s.healsNothing(dir, "another cluster")
}

func TestAStoreThatIsUnmountedWhileInUseHealsNothing(t *testing.T) {
	t.Parallel()
	// A start without the disk leaves the temporary folder in the mount point.
	for _, leftover := range []string{"", ".strandline-tmp"} {
		t.Run(fmt.Sprint("leftover=", leftover), func(t *testing.T) {
			t.Parallel()
			disk, bare := t.TempDir(), t.TempDir()
			require.NoError(t, os.MkdirAll(filepath.Join(bare, leftover), 0o700))
			mountPoint := filepath.Join(t.TempDir(), "store")
			show := func(dir string) {
				require.NoError(t, os.Symlink(dir, mountPoint+".next"))
				require.NoError(t, os.Rename(mountPoint+".next", mountPoint))
			}
			show(disk)
			s := flushedSite(t, map[string]string{"remote.store.url": "file://" + mountPoint})
			s.Node(1).Freeze()
			show(bare)
			s.Node(1).Signal(syscall.SIGCONT)
			s.healsNothing(bare, "mount its disk")
			s.refused("mount its disk", "tier", "verify")
			require.Empty(t, filesIn(t, bare, ""))

			show(disk)
			s.fill("t", 1, 1, "late")
			s.flush("t")
			s.run("tier", "verify")
		})
	}
}
