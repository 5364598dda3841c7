package recovery

import (
	"testing"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

func TestRetentionWaitsForTheStoreUntilAnOperatorEndsThat(t *testing.T) {
	t.Parallel()
	const wait = "(?s)uploads are paused.*retention and compaction are paused.*tier resume --without-store"
	dir, store := folderStore(t)
	store["remote.recovery.window.ms"] = "3600000"
	s := startSite(t, 1, store)
	s.create("t", 1, "retention.bytes=2000")
	s.flush()
	s.KillAll()
	repair := garbleOwner(t, dir)
	s.Start()
	s.fill("t", 1, 6, "meanwhile")
	s.awaitOutput(wait, "tier", "status")
	s.awaitOutput(wait, "cluster", "status")
	s.awaitOutput(wait, "topic", "describe", "t")
	const lost = "cannot return: offsets 0 to 5 in partition 0"
	for path, want := range map[string]string{
		"/":                            wait,
		"/console/tier":                wait,
		"/console/topic?name=t":        wait,
		"/console/topic/delete?name=t": lost,
	} {
		_, page := s.Node(1).Get(path)
		require.Regexp(t, want, page, path)
	}
	require.Contains(t, s.notes("topic", "trim", "t", "--before", "end"), lost)
	require.Regexp(t, "(?s)Uploads .* are paused.*if they are deleted: offsets 0 to 5 in partition 0",
		s.notes("topic", "alter", "t", "--config", "retention.bytes=1999"))
	require.Regexp(t, "Uploads .* are paused", s.notes("cluster", "config", "set", "log.retention.ms=86400000"))
	require.Contains(t, s.run("tier", "resume"), "--without-store")
	require.Zero(t, s.offsetRange("t", 0)[0])

	require.JSONEq(t, `{"brokers":[1]}`, s.run("tier", "resume", "--without-store", "-o", "json"))
	kit.Eventually(t, kit.ClusterTimeout, "retention goes on", func() bool { return s.offsetRange("t", 0)[0] > 0 })
	repair()
	s.requireNoRestore()
	kit.Eventually(t, kit.ClusterTimeout, "no hold is left", func() bool { return len(s.tier("t").Holds) == 0 })
}

func TestAStoreInMemoryIsNeverUnmounted(t *testing.T) {
	t.Parallel()
	s := startSite(t, 1, map[string]string{"remote.store.url": "mem:"})
	s.create("old", 1)
	s.fill("old", 1, 1, "early")
	s.flush("old")
	s.Node(1).Restart(false)
	s.create("t", 1)
	s.fill("t", 1, 1, "late")
	s.flush("t")
}

func TestClusterStatusNamesThePausedUploadsOfOneReplica(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	s := startSite(t, 1, store)
	s.create("other", 1)
	s.create("t", 1, "remote.log.copy.disable=true")
	s.awaitOutput(
		`broker 1 \(t-0\): uploads are paused, because a topic has remote.log.copy.disable`,
		"cluster",
		"status",
	)
	s.awaitCheck("")
}
