package recovery

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

func TestRemediesForAnAttachmentThatLacksAnObject(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	for _, name := range []string{"t", "whole"} {
		source.create(name, 1)
		source.fill(name, 1, 3, name)
	}
	source.flush("t", "whole")
	all, whole := source.records("t", "whole"), source.records("whole")
	object, aside := source.objectsOf(dir, "t")[1], t.TempDir()+"/copy"
	require.Zero(t, source.Node(1).Stop())
	require.NoError(t, os.Rename(object, aside))

	t.Run("leave the partition empty", func(t *testing.T) {
		branch := startSite(t, 1, attachedTo(store))
		flag := branch.says(`(\S+) leaves those partitions empty`, "tier", "attach", "--writable", "--execute")[0]
		branch.attach("--writable", flag, "--execute")
		require.Equal(t, whole, branch.records("t", "whole"))
	})
	t.Run("follow it anyway", func(t *testing.T) {
		view := startSite(t, 1, attachedTo(store))
		flag := view.says(`(\S+) follows those partitions anyway`, "tier", "attach", "--execute")[0]
		view.attach(flag, "--execute")
		require.Equal(t, whole, view.records("whole"))
		view.awaitRange("t", 0, 0, 3)
		served := view.Read("t", 0, 1)
		require.Len(t, served, 1, "consumers stop at what is missing")
		require.Contains(t, served[0], "t-0-")
		client := view.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{"t": {0: kgo.NewOffset().At(2)}}))
		ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
		defer cancel()
		require.Len(t, client.PollFetches(ctx).Records(), 1, "a consumer can seek past it")
	})
	t.Run("name other topics and put the object back", func(t *testing.T) {
		view := startSite(t, 1, attachedTo(store))
		flag := view.says(`Put the objects back, or name other topics with (\S+)\.`, "tier", "attach", "--execute")[0]
		view.attach(flag, "whole", "--execute")
		require.Equal(t, whole, view.records("whole"))
		require.NoError(t, os.Rename(aside, object))
		view.attach("--execute")
		require.Equal(t, all, view.records("t", "whole"))
	})
}

func TestRemediesForAViewThatOutlastsTheWindow(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	source.create("t", 1)
	source.fill("t", 1, 3, "good")
	source.flush("t")
	records, before := source.records("t")["t-0"], now(t)
	view := startSite(t, 1, attachedTo(store))
	view.says("attach to a copy that `strandline tier move` has made", "tier", "attach", "--as-of", before)
	require.Zero(t, source.Node(1).Stop())
	_, copied := folderStore(t)
	runWithoutBroker(t, "tier", "move", store["remote.store.url"], copied["remote.store.url"])
	manifests := filesIn(t, dir, "manifest-")
	source.Start()
	source.trim("t", 2)
	kit.Eventually(t, kit.ClusterTimeout, "the trimmed objects and their manifests are deleted", func() bool {
		_, err := os.Stat(manifests[len(manifests)-1])
		return err != nil && len(filesIn(t, dir, ".seg")) == 1
	})
	source.flush("t")
	require.Zero(t, source.Node(1).Stop())

	usable := view.says(`The earliest usable time is (\S+),`, "tier", "attach", "--as-of", before, "--execute")[0]
	view.attach("--as-of", usable, "--execute")
	require.Equal(t, records[2:], view.records("t")["t-0"])

	kept := startSite(t, 1, attachedTo(copied))
	kept.attach("--as-of", before, "--execute")
	require.Equal(t, records, kept.records("t")["t-0"])
}

func TestTheHintForOffsetsThatAViewLacksShowsThem(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store[windowKey] = "3600000"
	source := startSite(t, 1, store)
	source.create("t", 1)
	source.fill("t", 1, 1, "early")
	source.flush("t")
	before := now(t)
	source.fill("t", 1, 2, "late")
	source.flush("t")
	records := source.records("t")["t-0"]
	source.trim("t", 3)
	source.flush("t")

	view := startSite(t, 1, attachedTo(store))
	at := view.says(`nor at the source; --as-of (\S+) has offsets 0 to 2`, "tier", "attach", "--as-of", before)[0]
	view.attach("--as-of", at, "--execute")
	require.Equal(t, records, view.records("t")["t-0"])
}

func TestARecoveryReadsTheObjectsThatAnAttachmentCannot(t *testing.T) {
	t.Parallel()
	source, dir, store, _ := withUploads(t)
	earlier := t.TempDir()
	copyFolder(t, dir, earlier)
	source.Start()
	source.fill("t", 1, 1, "unlisted")
	source.flush("t")
	records := source.records("t")["t-0"]
	object := source.objectsOf(dir, "t")[3]
	require.Zero(t, source.Node(1).Stop())
	// This leaves the store as if the source had died right after the upload.
	require.NoError(t, os.Rename(object, earlier+object[len(dir):]))
	store["remote.store.url"] = "file://" + earlier

	view := startSite(t, 1, attachedTo(store))
	view.says("If it is gone, only `strandline tier recover` on a new cluster reads them", "tier", "attach", "--execute")
	require.Equal(t, records[:3], view.records("t")["t-0"])
	s := startSite(t, 1, store)
	s.recover("--execute")
	require.Equal(t, records, s.records("t")["t-0"])
}

func TestANewClusterAttachesASourceThatHasLostRecords(t *testing.T) {
	t.Parallel()
	source, dir, store, records := withUploads(t)
	earlier := t.TempDir()
	copyFolder(t, dir, earlier)
	source.Start()
	source.fill("t", 1, 1, "lost")
	source.flush("t")
	view := startSite(t, 1, attachedTo(store))
	view.attach("--execute")
	view.awaitRange("t", 0, 0, 4)
	require.Zero(t, view.Node(1).Stop())
	source.KillAll()
	require.NoError(t, os.RemoveAll(dir))
	copyFolder(t, earlier, dir)
	source = startSite(t, 1, store)
	source.recover("--execute")
	source.requireRecordsAndUploads(records)

	view.Start()
	view.says("no longer has the records that were served here; attach it in a new cluster", "tier", "status")
	view = startSite(t, 1, attachedTo(store))
	view.attach("--execute")
	require.Equal(t, source.records("t"), view.records("t"))
}

func TestABranchOfACopyOutlastsItsSource(t *testing.T) {
	t.Parallel()
	source, dir, store, records := withUploads(t)
	startSite(t, 1, attachedTo(store)).says("To keep them, attach to a copy that `strandline tier move` has made",
		"tier", "attach", "--writable")
	_, copied := folderStore(t)
	runWithoutBroker(t, "tier", "move", store["remote.store.url"], copied["remote.store.url"])
	branch := startSite(t, 1, attachedTo(copied))
	branch.attach("--writable", "--execute")

	source.Start()
	source.trim("t", 3)
	kit.Eventually(t, kit.ClusterTimeout, "the source has deleted its objects", func() bool {
		return len(filesIn(t, dir, ".seg")) == 0
	})
	branch.requireRecordsAndAWrite(records)
}

// requireRecordsAndAWrite checks that t has exactly these records, and takes one more.
func (s *site) requireRecordsAndAWrite(records []string) {
	s.t.Helper()
	s.fill("t", 1, 1, "after the remedy")
	served := s.records("t")["t-0"]
	require.Len(s.t, served, len(records)+1)
	require.Equal(s.t, records, served[:len(records)])
}

func TestRemediesForATopicThatAnAttachmentLeavesOut(t *testing.T) {
	t.Parallel()
	source, _, store, records := withUploads(t)
	t.Run("its name is in use", func(t *testing.T) {
		view := startSite(t, 1, attachedTo(store))
		view.run("topic", "create", "t")
		view.Write("t", 0, "own")
		command := view.says("use a new cluster. Or, if that one may go, stop its clients and run `strandline (topic delete t)`",
			"tier", "attach", "--execute")[0]
		view.run(strings.Fields(command)...)
		view.attach("--execute")
		require.Equal(t, records, view.records("t")["t-0"])
	})
	for name, mode := range map[string][]string{"a view": nil, "a branch": {"--writable"}} {
		t.Run("it was deleted in "+name, func(t *testing.T) {
			first := startSite(t, 1, attachedTo(store))
			first.attach(append(mode, "--execute")...)
			first.run("topic", "delete", "t")
			first.says("t is left out, because it was deleted in this cluster; a new cluster can attach it again",
				append([]string{"tier", "attach", "--topic", "t"}, mode...)...)
			second := startSite(t, 1, attachedTo(store))
			second.attach(append(mode, "--execute")...)
			require.Equal(t, records, second.records("t")["t-0"])
		})
	}
	source.Start()
	source.requireRecordsAndUploads(records)
}

// interruptAttach returns a cluster that was killed after `tier attach` had created its topics.
func interruptAttach(t *testing.T, store map[string]string, flags ...string) *site {
	s, reached := startSite(t, 1, attachedTo(store)), filepath.Join(t.TempDir(), "step")
	node := s.Node(1)
	node.Env("STRANDLINE_STEP=recovery.attach.created:1", "STRANDLINE_STEP_FILE="+reached)
	node.Restart(false)
	command := exec.Command(kit.Binary(t), append([]string{"tier", "attach", "--execute", "-b", node.Addr}, flags...)...)
	require.NoError(t, kit.StartChild(command))
	kit.Eventually(t, kit.ClusterTimeout, "the topics are created", func() bool {
		_, err := os.Stat(reached)
		return err == nil
	})
	require.NoError(t, command.Process.Kill())
	require.Error(t, command.Wait())
	node.Env("STRANDLINE_STEP=")
	node.Restart(true)
	return s
}

func TestRemediesForAnInterruptedAttachment(t *testing.T) {
	t.Parallel()
	source, _, store, records := withUploads(t)
	source.Start()
	source.create("other", 1)
	source.fill("other", 1, 2, "other")
	source.flush("other")
	other := source.records("other")
	require.Zero(t, source.Node(1).Stop())
	const unfinished = "would not finish: other. Repeat that command, or delete them"

	t.Run("repeat a view", func(t *testing.T) {
		view := interruptAttach(t, store)
		command := view.says(
			"To follow or continue it, repeat its `strandline (tier attach --execute)`",
			"cluster",
			"status",
		)
		view.run(strings.Fields(command[0])...)
		require.Equal(t, records, view.records("t")["t-0"])
		require.Equal(t, other, view.records("other"))
	})
	t.Run("repeat a branch", func(t *testing.T) {
		branch := interruptAttach(t, store, "--writable")
		branch.refused(unfinished, "tier", "attach", "--writable", "--topic", "t", "--execute")
		branch.attach("--writable", "--execute")
		branch.requireRecordsAndAWrite(records)
		require.Equal(t, other, branch.records("other"))
	})
	t.Run("delete the rest of a branch", func(t *testing.T) {
		branch := interruptAttach(t, store, "--writable")
		branch.refused(unfinished, "tier", "attach", "--writable", "--topic", "t", "--execute")
		branch.run("topic", "delete", "other")
		branch.attach("--writable", "--topic", "t", "--execute")
		branch.requireRecordsAndAWrite(records)
	})
}
