package operating

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestAFailedDirectoryNamesNoHiddenTopic(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	s := kit.Start(t, map[string]string{
		"log.dirs": dir + "/a," + dir + "/b", "allow.everyone.if.no.acl.found": "true",
		"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	})
	say := func(want int, line string) string {
		out, stderr, code := s.CLI("x\n", strings.Fields(line)...)
		require.Equal(t, want, code, "%s: %s%s", line, out, stderr)
		return out + stderr
	}
	for _, line := range []string{
		"topic create payroll", "topic create shop --partitions 4", "produce payroll", "produce shop --partition 1",
		"acl grant --principal somebody --operation Read --topic payroll",
		"acl grant --principal ANONYMOUS --operation Write --topic shop",
	} {
		say(0, line)
	}
	require.Zero(t, s.Stop())
	files, _ := filepath.Glob(dir + "/*/payroll-0/partition.metadata")
	require.NoError(t, os.Remove(files[0]))
	require.NoError(t, os.Mkdir(files[0], 0o700))
	s.MustStart()
	var status string
	kit.Eventually(t, time.Minute, "a partition is offline", func() bool {
		status, _, _ = s.CLI("", "cluster", "status")
		return strings.Contains(status, "\nshop-")
	})
	require.NotContains(t, status, "payroll")
	_, whole := s.Get("/cluster/status")
	require.Contains(t, whole, "payroll-0/partition.metadata", "the admin listener hides nothing")

	// The producer may not read the topic's configs, which says nothing about its existence.
	_, row, _ := strings.Cut(status, "\nshop-")
	require.Contains(t, say(1, "produce shop --timeout 4s --partition "+row[:1]), "is offline")
}

func TestAStartingBrokerLogsNothingAboutTLS(t *testing.T) {
	t.Parallel()
	d := newDesk(t, nil)
	d.Node(1).Spawn() // it waits for the other voters
	kit.Eventually(t, time.Minute, "the command explains the wait", func() bool {
		_, stderr, _ := kit.Run(kit.Binary(t), "cluster", "status", "-b", d.Addrs()[0])
		return strings.Contains(stderr, "runs but serves no clients")
	})
	require.NotContains(t, d.Node(1).Log(), "has no TLS")
}

func TestTheFirstUploadBringsASnapshotWhoseLossIsNamed(t *testing.T) {
	t.Parallel()
	store := t.TempDir()
	set := map[string]string{"remote.store.url": "file://" + store, "remote.log.manager.task.interval.ms": "200"}
	old := kit.Start(t, set)
	old.CLI("", "topic", "create", "t", "--config", "segment.ms=100")
	status, _, _ := old.CLI("", "tier", "status")
	require.Contains(t, status, "strandline tier flush")
	require.NotContains(t, status, "segment.ms=")
	old.CLI("x\n", "produce", "t")
	var snapshots []string
	kit.Eventually(t, time.Minute, "a snapshot precedes the first regular one", func() bool {
		snapshots, _ = filepath.Glob(store + "/*/backup/*/cluster-*")
		return len(snapshots) > 0
	})
	require.Zero(t, old.Stop())
	require.NoError(t, os.RemoveAll(filepath.Dir(snapshots[0])))
	fresh := kit.Start(t, set)
	plan, _, code := fresh.CLI("", "tier", "recover", "--execute")
	require.Equal(t, 1, code)
	require.Regexp(t, "LOST: .*the snapshot is missing", plan)
	_, stderr, code := fresh.CLI("", "tier", "recover", "--execute", "--accept-loss")
	require.Zero(t, code, stderr)
}
