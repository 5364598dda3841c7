package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// withUploads returns a stopped broker whose topic t has three records, all of them in the store.
func withUploads(t *testing.T) (s *site, dir string, store map[string]string, records []string) {
	dir, store = folderStore(t)
	s = startSite(t, 1, store)
	s.create("t", 1, "local.retention.bytes=1")
	s.fill("t", 1, 3, "first")
	s.flush("t")
	records = s.records("t")["t-0"]
	require.Len(t, records, 3)
	require.Zero(t, s.Node(1).Stop())
	return s, dir, store, records
}

// says repeats a command until it prints a pattern, and returns the pattern's groups.
func (s *site) says(pattern string, args ...string) (groups []string) {
	s.t.Helper()
	var printed string
	defer func() {
		if groups == nil {
			s.t.Log("the last output:", printed)
		}
	}()
	kit.Eventually(s.t, kit.ClusterTimeout, pattern, func() bool {
		stdout, stderr, _ := s.try(args...)
		printed = stdout + stderr
		return regexp.MustCompile(pattern).MatchString(printed)
	})
	return said(s.t, printed, pattern)
}

// requireRecordsAndUploads checks that t has exactly these records, and that one more reaches the store.
func (s *site) requireRecordsAndUploads(records []string) {
	s.t.Helper()
	s.fill("t", 1, 1, "after the remedy")
	s.flush("t")
	served := s.records("t")["t-0"]
	require.Len(s.t, served, len(records)+1)
	require.Equal(s.t, records, served[:len(records)])
	require.Empty(s.t, s.verified().Bad)
}

func firstOwnerFile(dir string) string { return filepath.Join(dir, "owner", fmt.Sprintf("%020d", 1)) }

func TestRemediesForADamagedOwner(t *testing.T) {
	t.Parallel()
	t.Run("restore it", func(t *testing.T) {
		s, dir, _, records := withUploads(t)
		restore := garbleOwner(t, dir)
		s.Start()
		s.says("restore the object from a backup", "tier", "status")
		restore()
		s.requireRecordsAndUploads(records)
	})
	t.Run("overwrite it", func(t *testing.T) {
		s, dir, _, records := withUploads(t)
		garbleOwner(t, dir)
		s.Start()
		owner := s.says(`if no other cluster uses this bucket and prefix, overwrite it with (\{.*?\})`, "tier", "status")[0]
		require.NoError(t, os.WriteFile(firstOwnerFile(dir), []byte(owner), 0o600))
		s.requireRecordsAndUploads(records)
	})
	t.Run("overwrite that of a lost cluster", func(t *testing.T) {
		_, dir, store, records := withUploads(t)
		garbleOwner(t, dir)
		s := startSite(t, 1, store)
		owner := s.says(`is to bring it back, overwrite it with (\{.*?\})`, "tier", "status")[0]
		require.NoError(t, os.WriteFile(firstOwnerFile(dir), []byte(owner), 0o600))
		s.recover("--execute")
		s.requireRecordsAndUploads(records)
	})
	t.Run("create that of a lost cluster", func(t *testing.T) {
		_, dir, store, records := withUploads(t)
		require.NoError(t, os.Remove(firstOwnerFile(dir)))
		s := startSite(t, 1, store)
		steps := s.says("create the object (\\S+) with (\\{.*?\\}) and run `strandline tier recover`", "tier", "status")
		require.NoError(t, os.WriteFile(filepath.Join(dir, steps[0]), []byte(steps[1]), 0o600))
		s.recover("--execute")
		s.requireRecordsAndUploads(records)
	})
}

func TestRemediesForAForeignOwner(t *testing.T) {
	t.Parallel()
	old, _, store, records := withUploads(t)

	other := startSite(t, 1, store)
	other.create("t", 1, "remote.storage.enable=false")
	other.fill("t", 1, 2, "other")
	own := other.records("t")["t-0"]
	other.says("give this cluster a bucket or prefix of its own in remote.store.url", "tier", "status")
	require.Zero(t, other.Node(1).Stop())
	other.Node(1).Set("remote.store.url", "file://"+t.TempDir())
	other.Start()
	other.run("topic", "alter", "t", "--config", "remote.storage.enable=true")
	other.requireRecordsAndUploads(own)
	other.KillAll()

	old.Wipe(1)
	s := startSite(t, 1, store)
	s.says("if that cluster is lost, `strandline tier recover` brings its topics back", "tier", "status")
	s.recover("--execute")
	s.requireRecordsAndUploads(records)
}

func TestRemediesForADamagedOrForeignClaim(t *testing.T) {
	t.Parallel()
	garbleClaim := func(t *testing.T, dir string) {
		claims := filesIn(t, filepath.Join(dir, "owner", "broker-1"), "0000")
		require.NoError(t, os.WriteFile(claims[len(claims)-1], []byte("?"), 0o600))
	}
	t.Run("delete the broker's own", func(t *testing.T) {
		s, dir, _, records := withUploads(t)
		garbleClaim(t, dir)
		s.Start()
		key := s.says(`(owner/broker-1/\d+).*then delete that object`, "tier", "status")[0]
		require.NoError(t, os.Remove(filepath.Join(dir, key)))
		s.requireRecordsAndUploads(records)
	})
	t.Run("delete that of a lost cluster", func(t *testing.T) {
		_, dir, store, records := withUploads(t)
		garbleClaim(t, dir)
		s := startSite(t, 1, store)
		key := s.says(`the claim (\S+) is damaged; .* and delete the object`, "tier", "recover", "--execute")[0]
		require.NoError(t, os.Remove(filepath.Join(dir, key)))
		s.recover("--execute")
		s.requireRecordsAndUploads(records)
	})
	t.Run("take over from a copy", func(t *testing.T) {
		s, _, _, _ := withUploads(t)
		node, original := s.Node(1), t.TempDir()
		copyFolder(t, node.Dir, original)
		s.Start() // as the copy
		s.fill("t", 1, 1, "of the copy")
		s.flush("t")
		records := s.records("t")["t-0"]
		require.Zero(t, node.Stop())
		s.Wipe(1)
		copyFolder(t, original, node.Dir)
		s.Start()
		name := s.says(`stop this broker, remove (\S+) from its metadata.log.dir`, "cluster", "status")[0]
		require.Zero(t, node.Stop())
		require.NoError(t, os.Remove(filepath.Join(node.Dir, "metadata", name)))
		s.Start()
		s.recover("--execute")
		s.requireRecordsAndUploads(records)
	})
}

func TestTheRemedyForADamagedStoreAddress(t *testing.T) {
	t.Parallel()
	s, _, _, records := withUploads(t)
	node := s.Node(1)
	require.NoError(t, os.Truncate(filepath.Join(node.Dir, "metadata", "remote-store.json"), 5))
	refusesToStart(t, node, 3, "remote-store.json is damaged")
	command := strings.Fields(said(t, node.Log(), `this node last used, and run: (rm [^\s)]+)`)[0])
	_, stderr, code := kit.Run(command[0], command[1:]...)
	require.Zero(t, code, stderr)
	s.Start()
	s.requireRecordsAndUploads(records)
}

func TestRemediesForAnOwnerThatTheOperatorCompletes(t *testing.T) {
	t.Parallel()
	t.Run("a store without data", func(t *testing.T) {
		dir, store := folderStore(t)
		require.NoError(t, os.Mkdir(filepath.Join(dir, "owner"), 0o700))
		require.NoError(t, os.WriteFile(firstOwnerFile(dir), []byte("?"), 0o600))
		s := startSite(t, 1, store)
		owner := s.says(`overwrite it with (\{.*?)<.*or any new name if there is none>(.*?\})`, "tier", "status")
		require.NoError(t, os.WriteFile(firstOwnerFile(dir), []byte(owner[0]+"new-name"+owner[1]), 0o600))
		s.create("t", 1, "local.retention.bytes=1")
		s.fill("t", 1, 2, "first")
		s.requireRecordsAndUploads(s.records("t")["t-0"])
	})
	t.Run("a command without a cluster", func(t *testing.T) {
		s, dir, store, records := withUploads(t)
		garbleOwner(t, dir)
		_, copied := folderStore(t)
		move := []string{"tier", "move", store["remote.store.url"], copied["remote.store.url"]}
		_, stderr, code := kit.Run(kit.Binary(t), move...)
		require.Equal(t, 1, code, stderr)
		owner := said(t, stderr, `overwrite it with (\{.*?)<cluster.id in meta.properties of .*?>(.*?\})`)
		meta, err := os.ReadFile(filesIn(t, s.Node(1).Dir, "meta.properties")[0])
		require.NoError(t, err)
		id := said(t, string(meta), `cluster\.id=(\S+)`)[0]
		require.NoError(t, os.WriteFile(firstOwnerFile(dir), []byte(owner[0]+id+owner[1]), 0o600))
		runWithoutBroker(t, move...)
		s.Node(1).Set("remote.store.url", copied["remote.store.url"])
		s.Start()
		s.requireRecordsAndUploads(records)
	})
	t.Run("the data of two clusters", func(t *testing.T) {
		_, dir, store, records := withUploads(t)
		_, otherDir, _, otherRecords := withUploads(t)
		byFolder := map[string][]string{dataFolder(t, dir): records, dataFolder(t, otherDir): otherRecords}
		require.NoError(t, os.RemoveAll(filepath.Join(dir, "owner")))
		require.NoError(t, os.RemoveAll(filepath.Join(otherDir, "owner")))
		copyFolder(t, filepath.Join(otherDir, dataFolder(t, otherDir)), filepath.Join(dir, dataFolder(t, otherDir)))
		s := startSite(t, 1, store)
		steps := s.says(`create the object (\S+) with \{.*?\} or, for the data in another folder, with `+
			`(\{.*?"locationId":"(.*?)".*?\})`, "tier", "status")
		require.NoError(t, os.MkdirAll(filepath.Join(dir, "owner"), 0o700))
		require.NoError(t, os.WriteFile(filepath.Join(dir, steps[0]), []byte(steps[1]), 0o600))
		s.recover("--execute")
		s.requireRecordsAndUploads(byFolder[steps[2]])
	})
}

// dataFolder returns the name of the folder that has a store's segments.
func dataFolder(t *testing.T, dir string) string {
	folder, _, _ := strings.Cut(strings.TrimPrefix(filesIn(t, dir, ".seg")[0], dir+"/"), "/")
	return folder
}

func TestFinishingACopyMakesItRecoverable(t *testing.T) {
	t.Parallel()
	_, dir, store, records := withUploads(t)
	copyDir, copied := folderStore(t)
	// A move writes the owner last. This one has ended before that, and before its last segment.
	copyFolder(t, filepath.Join(dir, dataFolder(t, dir)), filepath.Join(copyDir, dataFolder(t, dir)))
	require.NoError(t, os.Remove(filesIn(t, copyDir, ".seg")[2]))
	s := startSite(t, 1, copied)
	s.says("if it is an unfinished copy, finish it", "tier", "status")
	runWithoutBroker(t, "tier", "move", store["remote.store.url"], copied["remote.store.url"])
	s.recover("--execute")
	s.requireRecordsAndUploads(records)
}

func TestRemediesForAClusterThatStillRuns(t *testing.T) {
	t.Parallel()
	const refusal = "Stop every broker of that cluster, or recover from a copy that `strandline tier move` makes"
	t.Run("stop it first", func(t *testing.T) {
		old, _, store, records := withUploads(t)
		old.startAndClaim()
		s := startSite(t, 1, store)
		s.refused(refusal, "tier", "recover", "--execute")
		require.Zero(t, old.Node(1).Stop())
		s.recover("--execute")
		s.requireRecordsAndUploads(records)
	})
	t.Run("recover from a copy", func(t *testing.T) {
		old, _, store, records := withUploads(t)
		old.startAndClaim()
		startSite(t, 1, store).refused(refusal, "tier", "recover", "--execute")
		_, copied := folderStore(t)
		runWithoutBroker(t, "tier", "move", store["remote.store.url"], copied["remote.store.url"])
		s := startSite(t, 1, copied)
		s.recover("--execute")
		s.requireRecordsAndUploads(records)
		old.requireRecordsAndUploads(records)
	})
	t.Run("stop it after the takeover", func(t *testing.T) {
		old, _, store, records := withUploads(t)
		old.Start()
		old.flush("t")
		old.Node(1).Freeze()
		s := startSite(t, 1, store)
		s.recover("--execute")
		old.Node(1).Signal(syscall.SIGCONT)
		kit.Eventually(t, kit.ClusterTimeout, "the old cluster notices", func() bool {
			return strings.Contains(old.Node(1).Log(), "stop this cluster, and send its clients to the other")
		})
		require.Zero(t, old.Node(1).Stop())
		s.requireRecordsAndUploads(records)
	})
	t.Run("stop a copy of its disks", func(t *testing.T) {
		s, dir, _, records := withUploads(t)
		s.Start()
		s.flush("t")
		// This is what a takeover by the same cluster's other disks leaves.
		owner, err := os.ReadFile(firstOwnerFile(dir))
		require.NoError(t, err)
		later := strings.Replace(string(owner), `"generation":1`, `"generation":2`, 1)
		require.NoError(t, os.WriteFile(filepath.Join(dir, "owner", fmt.Sprintf("%020d", 2)), []byte(later), 0o600))
		s.says("stop this broker if it runs on a copy of the disks", "tier", "status")
		require.Zero(t, s.Node(1).Stop())
		s.Start() // as the original
		s.requireRecordsAndUploads(records)
	})
}
