package recovery

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/stretchr/testify/require"

	"strandline/integration/kit"
)

// leaveBundle puts a bundle into a folder store, as a broker that has died would leave it.
func leaveBundle(t *testing.T, dir string, number int) {
	folder := filepath.Join(dir, "bundles", time.Now().UTC().Format("20060102T1504"))
	require.NoError(t, os.MkdirAll(folder, 0o755))
	require.NoError(t, os.WriteFile(filepath.Join(folder, fmt.Sprintf("9-00000000000000ab-%010d", number)),
		[]byte("SLBU\x01records"), 0o644))
}

func bundlesIn(t *testing.T, dir string) []string { return filesIn(t, dir, "-00000000000000ab-") }

func TestBundlesAreNotVerifiedOrRecoveredButDeleted(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	leaveBundle(t, dir, 1)
	old := startSite(t, 1, store)
	old.create("t", 1, "write.path=bucket")
	old.fill("t", 1, 2, "old")
	old.run("tier", "flush")
	r := old.verified()
	require.Empty(t, r.Bad)
	require.Zero(t, r.UnknownObjects)
	want := old.records("t")
	old.KillAll()

	store["bucket.write.retention.ms"] = "1000"
	s := startSite(t, 1, store)
	require.NotContains(t, s.run("tier", "recover"), "bundles")
	require.Len(t, bundlesIn(t, dir), 1, "the store is another cluster's")
	s.recover("--execute")
	require.Equal(t, want, s.records("t"))
	number := 1
	kit.Eventually(t, kit.ClusterTimeout, "a new bundle is deleted", func() bool {
		number++
		leaveBundle(t, dir, number)
		return s.Node(1).Metric("strandline_bucket_bundles_total", `verb="delete"`, `result="ok"`) > 0
	})
	require.Len(t, filesIn(t, dir, "-00000000000000ab-0000000001"), 1)
	s.run("tier", "resume")
	kit.Eventually(t, kit.ClusterTimeout, "the old cluster's bundle is deleted", func() bool {
		return len(bundlesIn(t, dir)) == 0
	})
}

func TestBundlesAreDeletedWithoutTheirTopicAndTheFirstBroker(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["bucket.write.retention.ms"] = "1000"
	s := startSite(t, 3, store)
	s.create("t", 1, "write.path=bucket")
	s.run("topic", "delete", "t")
	s.Node(1).Kill()
	leaveBundle(t, dir, 1)
	const deleted = "strandline_bucket_bundles_total"
	kit.Eventually(t, kit.ClusterTimeout, "broker 2 deletes the bundle", func() bool {
		return s.Node(2).Metric(deleted, `verb="delete"`, `result="ok"`) == 1
	})
	require.Empty(t, bundlesIn(t, dir))
}
