package recovery

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/internal/cluster"
)

// TestRecoveryFromAReplicatedBucket runs the commands of "A second copy" in docs/recovery.md. The cluster and its
// bucket are then lost together.
func TestRecoveryFromAReplicatedBucket(t *testing.T) {
	t.Parallel()
	t.Run("with deletions", func(t *testing.T) { recoverFromTheCopy(t, true) })
	t.Run("without deletions", func(t *testing.T) { recoverFromTheCopy(t, false) })
}

func recoverFromTheCopy(t *testing.T, deletions bool) {
	store, second := kit.StartMinIO(t, "strandline"), kit.StartMinIO(t, "other")
	set := store.Properties("tier")
	set["remote.recovery.window.ms"] = "0" // the deleted topic must leave the bucket
	old := startSite(t, 3, set)
	old.create("orders", 2, "retention.ms=86400000")
	old.fill("orders", 2, 4, "before")
	old.flush("orders")
	replicate(t, store, second, deletions)
	second.Bucket = store.Bucket

	old.create("keys", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0.01", "max.compaction.lag.ms=1000")
	old.create("paid", 1)
	old.create("dropped", 1)
	old.fill("keys", 1, 9, "old")
	old.fill("dropped", 1, 2, "old")
	payer := old.client(kgo.TransactionalID("payer"), kgo.DefaultProduceTopic("paid"))
	kit.Transact(t, payer, kgo.TryAbort, "aborted")
	kit.Transact(t, payer, kgo.TryCommit, "a", "b")
	old.flush("keys", "paid", "dropped")
	awaitCopy(t, store, second, deletions)
	listed, err := old.admin().ListTopics(t.Context(), "dropped")
	require.NoError(t, err)
	droppedID := cluster.TopicID(listed["dropped"].ID).String()
	isDropped := func(key string) bool { return strings.Contains(key, droppedID) }
	require.True(t, slices.ContainsFunc(second.Keys(""), isDropped))

	old.run("topic", "delete", "dropped")
	old.run("topic", "trim", "orders", "--partition", "0", "--before", "2", "--execute")
	old.fill("orders", 2, 2, "after")
	old.commit("readers", "orders", 1, 3)
	kit.Eventually(t, kit.ClusterTimeout, "keys is compacted, and the dropped topic has left the store", func() bool {
		return len(old.records("keys")["keys-0"]) == 3 && !slices.ContainsFunc(store.Keys(""), isDropped)
	})
	topics := []string{"orders", "keys", "paid"}
	old.flush(topics...)
	want := old.records(topics...)
	require.Len(t, want["orders-0"], 4)
	old.KillAll()
	awaitCopy(t, store, second, deletions)
	store.Kill()
	require.Equal(t, !deletions, slices.ContainsFunc(second.Keys(""), isDropped), "the copy keeps erased records")

	s := startSite(t, 3, second.Properties("tier"))
	require.Empty(t, s.recover().Lost)
	t.Log(s.run("tier", "recover", "--execute"))
	require.Equal(t, want, s.records(topics...))
	require.Equal(t, map[string]string{"orders-1": "3 note"}, s.offsets("readers"))
	require.Contains(t, s.run("topic", "describe", "orders"), "86400000")
	require.NotContains(t, s.run("topic", "list"), "dropped")
	s.run("tier", "resume")
	s.fill("orders", 2, 1, "recovered")
	s.flush(topics...)
	require.Len(t, s.records("orders")["orders-0"], 5)
	require.Empty(t, s.verified().Bad)
}

// replicate runs the manual's commands.
func replicate(t *testing.T, store, second *kit.MinIO, deletions bool) {
	cache, err := os.UserCacheDir()
	require.NoError(t, err)
	mc := filepath.Join(cache, "strandline/deploy/terraform/env/bin/mc")
	if _, err := os.Stat(mc); err != nil {
		kit.MissingFrom(t, "mc", "tools-deploy")
	}
	page, err := os.ReadFile("../../docs/recovery.md")
	require.NoError(t, err)
	const login = "http://" + kit.MinIOUser + ":" + kit.MinIOPassword + "@"
	env := []string{
		"PATH=" + os.Getenv("PATH"), "HOME=" + t.TempDir(), "MINIO_UPDATE=off", "MC_UPDATE=off",
		"MC_HOST_store=" + login + store.Addr, "MC_HOST_copy=" + login + second.Addr,
	}
	for line := range strings.Lines(string(page)) {
		args, found := strings.CutPrefix(line, "    mc ")
		if !found {
			continue
		}
		if !deletions {
			args = strings.Replace(args, ",delete-marker", "", 1)
		}
		cmd := exec.Command(mc, strings.Fields(args)...)
		cmd.Env = env
		out, err := cmd.CombinedOutput()
		require.NoError(t, err, "%s%s", line, out)
	}
}

// awaitCopy waits until the second bucket has every object of the first. With deletions, it must have no other.
func awaitCopy(t *testing.T, store, second *kit.MinIO, deletions bool) {
	tags := func(m *kit.MinIO) map[string]string {
		all := map[string]string{}
		for o := range m.Client().ListObjects(t.Context(), m.Bucket, minio.ListObjectsOptions{Recursive: true}) {
			require.NoError(t, o.Err)
			all[o.Key] = o.ETag
		}
		return all
	}
	kit.Eventually(t, 3*kit.ClusterTimeout, "the copy has caught up", func() bool {
		first, copied := tags(store), tags(second)
		maps.DeleteFunc(copied, func(key, _ string) bool { return !deletions && first[key] == "" })
		return maps.Equal(first, copied)
	})
}
