package recovery

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
	"strandline/tiering/location"
	"strandline/tiering/manifest"
	"strandline/tiering/recovery"
	"strandline/tiering/restoreddisks"
	"strandline/tiering/verify"
)

const restoredText = "the disks were restored"

// snapshotDisks copies the disks of the running nodes. restore kills the nodes and puts the copies back.
func (s *site) snapshotDisks() (restore func()) {
	for _, node := range s.Nodes {
		node.Freeze()
	}
	restore = s.copyDisks()
	for _, node := range s.Nodes {
		node.Signal(syscall.SIGCONT)
	}
	return restore
}

// copyDisks is snapshotDisks for nodes that do not run.
func (s *site) copyDisks() (restore func()) {
	var saved []string
	for i, node := range s.Nodes {
		saved = append(saved, s.t.TempDir())
		copyFolder(s.t, node.Dir, saved[i])
	}
	return func() {
		s.KillAll()
		for i, node := range s.Nodes {
			s.Wipe(int32(i + 1))
			copyFolder(s.t, saved[i], node.Dir)
		}
	}
}

// requireNoRestore flushes first, which needs the answer of the check for restored disks.
func (s *site) requireNoRestore() {
	s.t.Helper()
	s.flush()
	s.awaitCheck("")
	for _, node := range s.Nodes {
		require.Zero(s.t, node.Metric("strandline_remote_restore_pending"))
	}
}

func TestSnapshotsOfRunningDisksAreNoticed(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			dir, store := folderStore(t)
			store["schema.registry.listeners"] = "http://127.0.0.1:0"
			store[windowKey] = "3600000"
			s := startSite(t, brokers, store)
			s.create("t", 1)
			s.create("deleted", 1)
			s.fill("deleted", 1, 1, "early")
			s.create("local", 1, "remote.storage.enable=false", "retention.ms=86400000")
			s.fill("t", 1, 1, "early")
			s.register("a")
			_, stderr, code := s.Node(1).CLI("a-long-password\n", "user", "set", "mallory")
			require.Zero(t, code, stderr)
			s.flush("t")
			restore := s.snapshotDisks()
			s.fill("t", 1, 1, "late")
			used := s.register("b")
			s.run("user", "delete", "mallory")
			s.deleteAndAwaitMark(dir, "deleted")
			s.run("topic", "alter", "local", "--config", "retention.ms=-1", "--config", "deletion.protection=true")
			s.flush("t")
			want := s.records("t")
			restore()
			s.Start()

			s.awaitCheck("strandline tier recover --execute")
			require.EqualValues(t, 1, s.Node(1).Metric("strandline_remote_restore_pending"))
			s.refused("tier recover --execute", "tier", "resume")
			warnings := strings.Join(s.recover("--execute").Warnings, "\n")
			require.Contains(t, warnings, "mallory")
			require.Contains(t, warnings, "deleted was deleted, and has returned")
			require.Contains(t, warnings, "deletion.protection:true retention.ms:-1")
			require.Contains(t, s.run("topic", "describe", "local"), "deletion.protection")
			require.Equal(t, want, s.records("t"))
			require.Greater(t, s.register("c"), used)
			s.awaitCheck(restoredText)
			var resumed struct{ Topics []string }
			require.NoError(t, json.Unmarshal([]byte(s.run("tier", "resume", "-o", "json")), &resumed))
			require.Contains(t, resumed.Topics, "local")
			s.fill("deleted", 1, 1, "late")
			s.flush("deleted")

			// The claims may still be those of the lost history.
			s.KillAll()
			s.Start()
			s.requireNoRestore()
		})
	}
}

// deleteAndAwaitMark deletes a topic, and waits for the manifest that marks its only partition as deleted.
func (s *site) deleteAndAwaitMark(dir, topic string) {
	s.run("topic", "delete", topic)
	kit.Eventually(s.t, kit.ClusterTimeout, "the store marks the deletion", func() bool {
		for _, file := range filesIn(s.t, dir, "") {
			data, _ := os.ReadFile(file)
			key, _ := filepath.Rel(dir, file)
			if m, err := manifest.Decode(key, data); err == nil && m.Deleted && m.TopicName == topic {
				return true
			}
		}
		return false
	})
}

// A `tier resume` without a recovery leaves the mark behind, as every restore by release 0.12 did.
func TestAnOutdatedMarkOfADeletionIsReportedAndRemoved(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store[windowKey] = "3600000"
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 1, "early")
	s.flush("t")
	restore := s.snapshotDisks()
	s.deleteAndAwaitMark(dir, "t")
	s.flush() // the mark can precede the snapshot and the claim, which alone show a restore
	restore()
	s.Start()
	s.awaitCheck(restoredText)
	s.run("tier", "resume")

	s.fill("t", 1, 1, "late")
	for _, command := range []string{"tier status", "cluster status", "doctor", "tier verify"} {
		kit.Eventually(t, kit.ClusterTimeout, command+" names the remedy", func() bool {
			out, _, _ := s.try(strings.Fields(command)...)
			return strings.Contains(out, "`strandline tier recover --execute`, which removes the mark")
		})
	}
	require.Equal(t, verify.MarksDeletion, s.verified().Bad[0].Problem)
	require.Equal(t, recovery.Unmark, s.recover("--execute").Topics[0].Action)
	s.flush("t")
	s.awaitCheck("")
	require.Empty(t, s.verified().Bad)
}

func TestARestoreIsNoticedOnceTheStoreAnswers(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("t", 1, "remote.storage.enable=false")
	s.create("other", 1)
	s.flush()
	restore := s.snapshotDisks()
	s.run("topic", "alter", "t", "--config", "remote.storage.enable=true")
	s.fill("t", 1, 1, "late")
	s.flush("t")
	want := s.records("t")
	restore()
	repair := garbleOwner(t, dir)
	s.Start()
	for i := range 20 { // raises the index past the claim's
		s.create(fmt.Sprint("new-", i), 1)
	}
	s.fill("other", 1, 1, "meanwhile")
	s.KillAll()
	s.Start()
	repair()
	s.awaitRefusal("t", restoreddisks.ErrStoreAhead)
	s.recover("--execute")
	require.Equal(t, want, s.records("t"))
	s.run("tier", "resume")
	s.requireNoRestore()
}

func TestARestoreDoesNotMissATopicThatWasTieredLater(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("t", 1, "remote.storage.enable=false")
	s.create("other", 1)
	s.flush()
	restore := s.snapshotDisks()
	s.run("topic", "alter", "t", "--config", "remote.storage.enable=true")
	s.fill("t", 1, 1, "late")
	s.flush("t")
	want := s.records("t")
	restore()
	require.NoError(t, os.Remove(filepath.Join(s.Node(1).Dir, "metadata", "remote-claim.json")))
	s.Start()
	s.awaitRefusal("t", restoreddisks.ErrStoreAhead)
	s.recover("--execute")
	require.Equal(t, want, s.records("t"))
}

func TestARestoredBrokerWithALaterClaimNamesTheRemedy(t *testing.T) {
	t.Parallel()
	const remedy = "remove remote-claim.json"
	_, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.flush()
	restore := s.snapshotDisks()
	s.KillAll()
	s.Start()
	s.flush()
	restore()
	s.Start()
	kit.Eventually(t, kit.ClusterTimeout, remedy, func() bool { return strings.Contains(s.Node(1).Log(), remedy) })
	require.Contains(t, strings.Join(s.recover("--execute").Warnings, "\n"), remedy)
	s.run("tier", "resume")
	s.awaitCheck(remedy)
}

func TestAnUnmountedStoreDoesNotHideARestore(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 1, "early")
	s.flush("t")
	restore := s.snapshotDisks()
	s.run("topic", "alter", "t", "--config", "deletion.protection=true")
	s.flush("t")
	restore()
	away := filepath.Join(t.TempDir(), "away")
	require.NoError(t, os.Rename(dir, away))
	s.Start()
	s.awaitCheck("mount its disk")
	s.Node(1).Restart(false) // a reboot is no decision to go on without the disk
	s.awaitCheck("mount its disk")
	s.Node(1).Freeze()
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Rename(away, dir))
	s.Node(1).Signal(syscall.SIGCONT)
	s.awaitCheck("strandline tier recover --execute")
}

func TestAStoreThatHasReturnedIsNotCalledEmpty(t *testing.T) {
	t.Parallel()
	const remedy = "mount its disk"
	dir, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.fill("t", 1, 1, "early")
	s.flush("t")
	s.KillAll()
	away := filepath.Join(t.TempDir(), "away")
	require.NoError(t, os.Rename(dir, away))
	s.Start()
	s.awaitCheck(remedy)
	s.fill("t", 1, 1, "late")
	s.refused(remedy, "tier", "flush")
	for _, family := range []string{"tier", "cluster"} {
		status := s.run(family, "status")
		require.Equal(t, 1, strings.Count(status, remedy), status)
	}

	s.Node(1).Freeze()
	require.NoError(t, os.RemoveAll(dir))
	require.NoError(t, os.Rename(away, dir))
	s.Node(1).Signal(syscall.SIGCONT)
	s.awaitCheck("")
	require.NotContains(t, s.run("tier", "status"), remedy)
	require.NotContains(t, s.run("cluster", "status"), remedy)
}

func TestAnEmptyMountPointGetsUploadsOnlyOnceItIsAccepted(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("old", 1)
	s.fill("old", 1, 1, "early")
	s.flush("old")
	s.KillAll()
	ownerFile := filepath.Join(dir, "owner", fmt.Sprintf("%020d", 1))
	owner, err := os.ReadFile(ownerFile)
	require.NoError(t, err)
	require.NoError(t, os.RemoveAll(dir))
	s.Start()
	accept := filepath.Join(s.Node(1).Dir, "metadata", "accept-data-loss")
	mark := filepath.Join(s.Node(1).Dir, "metadata", "store-was-empty")
	s.awaitCheck("touch " + accept + " and restart")
	s.create("t", 1)
	s.fill("t", 1, 1, "late")
	s.refused("mount its disk", "tier", "flush")
	for _, name := range filesIn(t, dir, "") {
		require.Regexp(t, `\.lock$`, name)
	}
	require.NoFileExists(t, mark)

	// Release 0.8 leaves an owner in the mount point, and a file that says so.
	s.KillAll()
	require.NoError(t, os.MkdirAll(filepath.Dir(ownerFile), 0o700))
	require.NoError(t, os.WriteFile(ownerFile, owner, 0o600))
	require.NoError(t, os.WriteFile(mark, nil, 0o600))
	s.Start()
	s.refused("mount its disk", "tier", "flush")

	s.KillAll()
	require.NoError(t, os.Remove(ownerFile))
	require.NoError(t, os.WriteFile(accept, nil, 0o600))
	s.Start()
	s.flush("t")
	require.NotEmpty(t, filesIn(t, dir, ".seg"))
	require.NoFileExists(t, mark)
}

func TestARestoreIsNoticedAlthoughTheClaimLags(t *testing.T) {
	t.Parallel()
	for cause, lagging := range map[string][]string{
		"the store's snapshot":    {"/owner/"},
		"the store has an upload": {"/owner/", "/backup/"},
	} {
		dir, store := folderStore(t)
		s := startSite(t, 1, store)
		s.create("t", 1)
		s.flush()
		eachLaggingFile := func(visit func(name string)) {
			for _, name := range filesIn(t, dir, "0000000000") {
				for _, folder := range lagging {
					if strings.Contains(name, folder) {
						visit(name)
					}
				}
			}
		}
		earlier := map[string][]byte{}
		s.Node(1).Freeze()
		eachLaggingFile(func(name string) {
			data, err := os.ReadFile(name)
			require.NoError(t, err)
			earlier[name] = data
		})
		restore := s.snapshotDisks()
		s.fill("t", 1, 1, "late")
		s.flush("t")
		restore()
		eachLaggingFile(func(name string) { require.NoError(t, os.Remove(name)) })
		for name, data := range earlier {
			require.NoError(t, os.WriteFile(name, data, 0o600))
		}
		s.Start()
		kit.Eventually(t, kit.ClusterTimeout, cause, func() bool { return strings.Contains(s.Node(1).Log(), cause) })
	}
}

func TestOrdinaryFailuresAreNoRestore(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	s := startSite(t, 3, store)
	s.create("t", 3)
	s.flush()
	third, saved := s.Node(3), t.TempDir()
	third.Freeze()
	copyFolder(t, third.Dir, saved)
	third.Signal(syscall.SIGCONT)
	s.fill("t", 3, 1, "first")
	s.flush("t")

	// One disk is old, but the quorum has its history.
	third.Kill()
	s.Wipe(3)
	copyFolder(t, saved, third.Dir)
	s.Start(3)
	s.requireNoRestore()

	// All nodes crash, and one gets an empty disk.
	s.fill("t", 3, 1, "second")
	s.KillAll()
	s.Wipe(3)
	s.Start()
	s.requireNoRestore()

	// A new cluster recovers from the store, and crashes.
	s.KillAll()
	s = startSite(t, 1, store)
	s.recover("--execute")
	s.KillAll()
	s.Start()
	s.requireNoRestore()
}

// The backup predates the first upload, so only the removed claim record shows that the store cannot be a new one.
func TestRestoredDisksWaitForTheirStore(t *testing.T) {
	t.Parallel()
	for _, brokers := range []int{1, 3} {
		t.Run(fmt.Sprint(brokers), func(t *testing.T) {
			t.Parallel()
			dir, store := folderStore(t)
			s := startSite(t, brokers, store)
			s.create("t", 1)
			s.flush("t")
			s.awaitClaimRecords()
			restore := s.snapshotDisks()
			s.fill("t", 1, 2, "late")
			s.flush("t")
			want := s.records("t")
			restore()
			s.removeClaimRecords()
			away := filepath.Join(t.TempDir(), "away")
			require.NoError(t, os.Rename(dir, away))
			s.Start()
			s.awaitRefusal("t", location.ErrUnmounted)
			s.KillAll()
			require.NoFileExists(t, filepath.Join(dir, "owner", fmt.Sprintf("%020d", 1)))
			require.NoError(t, os.RemoveAll(dir))
			require.NoError(t, os.Rename(away, dir))
			s.Start()
			s.awaitCheck("strandline tier recover --execute")
			s.recover("--execute")
			require.Equal(t, want, s.records("t"))
		})
	}
}

func TestARestoredBrokerCanGiveItsStoreUp(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("t", 1)
	s.flush("t")
	s.KillAll()
	s.removeClaimRecords()
	require.NoError(t, os.RemoveAll(dir))
	mark := filepath.Join(s.Node(1).Dir, "metadata", "accept-data-loss")
	s.Start()
	s.awaitCheck("touch " + mark)
	s.KillAll()
	require.NoError(t, os.WriteFile(mark, nil, 0o600))
	s.Start()
	s.fill("t", 1, 1, "new")
	s.flush("t")
}

// awaitClaimRecords waits until each broker has the record's copy in its log directory, which it writes last.
func (s *site) awaitClaimRecords() {
	for _, node := range s.Nodes {
		kit.Eventually(s.t, kit.ClusterTimeout, "the broker has claimed the store", func() bool {
			_, err := os.Stat(filepath.Join(node.Dir, "logs", "remote-claim.json"))
			return err == nil
		})
	}
}

func (s *site) removeClaimRecords() {
	for _, node := range s.Nodes {
		require.NoError(s.t, os.Remove(filepath.Join(node.Dir, "metadata", "remote-claim.json")))
	}
}
