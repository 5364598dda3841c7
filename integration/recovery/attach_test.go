package recovery

import (
	"encoding/json"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/server/serve"
	"strandline/tiering/objstore/objstoretest"
)

func TestAViewShowsWhatFourMistakesRemoved(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	store["remote.recovery.window.ms"] = "3600000"
	source := startSite(t, 1, store)
	topics := []string{"expired", "trimmed", "deleted", "replaced"}
	for _, name := range topics[:3] {
		source.create(name, 2)
	}
	source.create("replaced", 2, "cleanup.policy=compact", "min.compaction.lag.ms=3600000", "min.cleanable.dirty.ratio=0")
	for _, name := range topics {
		source.fill(name, 2, 3, "good")
	}
	producer := source.client(kgo.TransactionalID("tx"), kgo.DefaultProduceTopic("trimmed"),
		kgo.RecordPartitioner(kgo.ManualPartitioner()))
	kit.Transact(t, producer, kgo.TryAbort, "aborted")
	kit.Transact(t, producer, kgo.TryCommit, "committed")
	source.awaitRange("trimmed", 0, 0, 7)
	source.flush()
	want, before := source.records(topics...), now(t)

	source.fill("expired", 2, 2, "later")
	source.commit("app", "expired", 0, 5)
	source.commit("app", "expired", 1, 2)
	source.flush()
	source.run("topic", "alter", "expired", "--config", "retention.ms=1")
	var trim kadm.Offsets
	trim.AddOffset("trimmed", 0, 7, -1)
	_, err := source.admin().DeleteRecords(t.Context(), trim)
	require.NoError(t, err)
	_, err = source.admin().DeleteTopic(t.Context(), "deleted")
	require.NoError(t, err)
	source.create("deleted", 1)
	source.fill("deleted", 1, 1, "another topic")
	source.fill("replaced", 2, 3, "bad")
	source.flush()
	source.run("topic", "alter", "replaced", "--config", "min.compaction.lag.ms=0")
	source.awaitRange("expired", 0, 5, 5)
	kit.Eventually(t, kit.ClusterTimeout, "the good values are compacted away", func() bool {
		return len(source.records("replaced")["replaced-0"]) == 3
	})
	source.flush()

	view := startSite(t, 1, attachedTo(store))
	view.refused("in the future", "tier", "attach", "--as-of", "2999-01-01T00:00:00Z", "--execute")
	view.refused("the store has no topic nothing", "tier", "attach", "--topic", "nothing", "--execute")
	text := view.run("tier", "attach", "--as-of", before)
	require.Contains(t, text, "offsets 3 to 4 of expired-0 are neither in this view nor at the source; --as-of ")
	require.Contains(t, text, "replaced is compacted")
	t.Log(text)

	view.attach("--as-of", before, "--topic", "expired", "--execute")
	require.Equal(t, 1, view.attach("--as-of", before, "--execute").AlreadyAttached)
	require.Equal(t, want, view.records(topics...))
	require.Equal(t, map[string]string{"expired-0": "3 note", "expired-1": "2 note"}, view.offsets("app"),
		"the latest offsets, cut at the view's end")
	require.Contains(t, view.run("tier", "status"), "frozen at ")
	t.Log(view.run("tier", "status"))
	view.refused("is attached already, as frozen", "tier", "attach", "--topic", "expired", "--execute")
	byTime, err := view.admin().ListOffsetsAfterMilli(t.Context(), 1, "expired")
	require.NoError(t, err)
	require.NoError(t, byTime.Error())
	require.Zero(t, byTime["expired"][0].Offset)
	newest, err := view.admin().ListMaxTimestampOffsets(t.Context(), "expired")
	require.NoError(t, err)
	require.NoError(t, newest.Error())

	view.Node(1).Restart(true)
	require.Equal(t, want, view.records(topics...))
	view.run("cluster", "status", "--check")
}

func TestATimeOutsideTheWindowIsRefused(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.fill("orders", 1, 3, "good")
	source.flush()
	require.Contains(t, source.run("tier", "status"), "remote.recovery.window.ms is 0")
	before, manifests := now(t), filesIn(t, dir, "manifest-")
	source.run("topic", "alter", "orders", "--config", "retention.ms=1")
	kit.Eventually(t, kit.ClusterTimeout, "the objects and their manifests are deleted", func() bool {
		_, err := os.Stat(manifests[len(manifests)-1])
		return err != nil && len(filesIn(t, dir, ".seg")) == 0
	})

	view := startSite(t, 1, attachedTo(store))
	for _, text := range []string{"remote.recovery.window.ms", "The earliest usable time is 20"} {
		view.refused(text, "tier", "attach", "--as-of", before)
		view.refused(text, "tier", "attach", "--as-of", before, "--execute")
	}
	require.NotContains(t, view.run("topic", "list"), "orders")
	require.Len(t, view.attach("--as-of", before, "--accept-loss", "--execute").Lost, 1)
	view.awaitRange("orders", 0, 0, 0)
}

func TestAnAttachedClusterRefusesEveryWrite(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["schema.registry.listeners"] = "http://127.0.0.1:0"
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.create("spare", 1)
	source.fill("orders", 1, 3, "v")
	schema := filepath.Join(t.TempDir(), "order.avsc")
	require.NoError(t, os.WriteFile(schema, []byte(`"string"`), 0o600))
	source.run("schema", "register", "orders-value", schema)
	source.flush()
	source.refused("remote.attach.url", "tier", "attach")
	want, at := source.records("orders"), now(t)
	require.Zero(t, source.Node(1).Stop())
	untouched := stateOf(t, dir)

	view := startSite(t, 1, attachedTo(store))
	view.refused("--writable", "schema", "register", "early-value", schema)
	view.attach("--as-of", at, "--execute")
	require.Equal(t, want, view.records("orders"))
	require.Contains(t, view.run("schema", "list"), "orders-value")
	view.refused("--writable", "schema", "register", "other-value", schema)

	record := &kgo.Record{Topic: "orders", Value: []byte("x")}
	require.ErrorIs(t, view.client().ProduceSync(t.Context(), record).FirstErr(), kerr.PolicyViolation)
	_, stderr, code := view.Node(1).CLI("x\n", "produce", "orders")
	require.Equal(t, 1, code)
	require.Contains(t, stderr, "--writable")
	var trim kadm.Offsets
	trim.AddOffset("orders", 0, 1, -1)
	trimmed, err := view.admin().DeleteRecords(t.Context(), trim)
	require.NoError(t, err)
	require.ErrorIs(t, trimmed.Error(), kerr.PolicyViolation)
	view.refused("--writable", "topic", "trim", "orders", "--before", "end")
	view.refused("--writable", "topic", "alter", "orders", "--config", "retention.ms=1")
	for _, args := range [][]string{
		{"tier", "recover"},
		{"tier", "recover", "--execute"},
		{"tier", "resume"},
		{"tier", "flush"},
		{"tier", "verify"},
		{"topic", "create", "own", "--config", "remote.storage.enable=true"},
		{"topic", "create", "own", "--config", "write.path=bucket"},
		{"topic", "alter", "orders", "--config", "remote.storage.enable=false"},
	} {
		view.refused("remote.attach.url", args...)
	}
	view.run("topic", "create", "own")
	view.Write("own", 0, "local")
	view.refused("remote.attach.url", "topic", "alter", "own", "--config", "remote.storage.enable=true")

	_, err = view.admin().DeleteTopic(t.Context(), "spare")
	require.NoError(t, err)
	require.Contains(t, view.run("tier", "attach", "--as-of", at, "--execute"),
		"spare is left out, because it was deleted in this cluster")
	require.Empty(t, view.tier("orders").Deleting)

	node := view.Node(1)
	require.Zero(t, node.Stop())
	require.NotContains(t, node.Log(), "level=ERROR")
	require.Equal(t, untouched, stateOf(t, dir))

	// Neither side starts with the other's settings (attach A7).
	node.Set("remote.store.url", store["remote.store.url"])
	refusesToStart(t, node, serve.ExitConfig, "are both set")
	node.Set("remote.attach.url", "-")
	refusesToStart(t, node, serve.ExitDirectory, "never gets a tier of its own")
	node.Set("remote.store.url", "-")
	node.Set("remote.attach.url", "file://"+t.TempDir())
	refusesToStart(t, node, serve.ExitDirectory, "no object under owner/")
	source.Node(1).Set("remote.store.url", "-")
	source.Node(1).Set("remote.attach.url", store["remote.store.url"])
	refusesToStart(t, source.Node(1), serve.ExitDirectory, "has a tier of its own")

	// A frozen topic names an object that is gone, and skips nothing.
	node.Set("remote.attach.url", store["remote.store.url"])
	require.NoError(t, os.RemoveAll(filepath.Join(node.Dir, "cache")))
	var first struct{ Key string }
	node.MustStart()
	require.NoError(t, json.NewDecoder(strings.NewReader(view.run("tier", "ls", "orders", "-o", "json"))).Decode(&first))
	require.NoError(t, os.Remove(filepath.Join(dir, first.Key)))
	kit.Eventually(t, kit.ClusterTimeout, "the status names the key", func() bool {
		// On a busy machine, the timeout can pass before the first fetch.
		out, stderr, code := node.CLI("", "consume", "orders", "--offset", "earliest", "--timeout", "2s")
		require.Equal(t, 1, code, stderr)
		require.Empty(t, out)
		return strings.Contains(view.run("tier", "status"), first.Key)
	})
}

// TestAttachingOnlyReadsABucket puts a proxy that fails the test on any write between a broker and each kind of bucket.
func TestAttachingOnlyReadsABucket(t *testing.T) {
	t.Parallel()
	minio := kit.StartMinIO(t, "events")
	withMinioGo := minio.Properties("minio-go")
	withMinioGo["remote.store.driver"] = "minio"
	for name, start := range map[string]func(*testing.T) map[string]string{
		"s3":       func(*testing.T) map[string]string { return minio.Properties("aws") },
		"minio-go": func(*testing.T) map[string]string { return withMinioGo },
		"gs":       func(t *testing.T) map[string]string { return objstoretest.StartFakeGCS(t).Properties("prod") },
		"azblob":   func(t *testing.T) map[string]string { return objstoretest.StartAzurite(t).Properties("prod") },
	} {
		t.Run(name, func(t *testing.T) {
			store := start(t)
			source := startSite(t, 1, store)
			source.create("orders", 1)
			source.fill("orders", 1, 2, "v")
			source.flush()
			proxy := kit.StartProxy(t, strings.TrimPrefix(store["remote.store.endpoint"], "http://"))
			proxy.Set(func(r *http.Request) kit.Fault {
				if r.Method == http.MethodGet || r.Method == http.MethodHead {
					return kit.Fault{}
				}
				t.Errorf("an attached broker has sent %s %s", r.Method, r.URL)
				return kit.Fault{Status: http.StatusForbidden}
			})
			set := attachedTo(store)
			set["remote.store.endpoint"] = "http://" + proxy.Addr
			view := startSite(t, 1, set)
			require.Positive(t, view.attach("--execute").Listing.CostPerMonth)
			source.fill("orders", 1, 1, "v")
			source.flush()
			view.awaitRange("orders", 0, 0, 3)
			require.Equal(t, source.records("orders"), view.records("orders"))
			_, err := view.admin().DeleteTopic(t.Context(), "orders")
			require.NoError(t, err)
			require.Zero(t, view.Node(1).Stop())
			require.NotContains(t, view.Node(1).Log(), "level=ERROR")
		})
	}
}
