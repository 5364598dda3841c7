package recovery

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/tiering/recovery"
)

func (s *site) transactor(topic string) *kgo.Client {
	return s.client(kgo.TransactionalID("app-"+topic), kgo.DefaultProduceTopic(topic),
		kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
}

func (s *site) readCommitted(topic string, count int) []string {
	s.t.Helper()
	return s.Read(topic, 0, count, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
}

// uploadHalfATransaction makes a topic whose uploads end inside a transaction, after the record that it returns.
func (s *site) uploadHalfATransaction(topic string, end kgo.TransactionEndTry) string {
	s.create(topic, 1, "segment.ms=3600000")
	first := strings.Repeat("1", 1200)
	kit.Transact(s.t, s.transactor(topic), end, first, strings.Repeat("2", 1200))
	return first
}

// awaitPlannedEnds waits until the source's manifests of some topics have records.
func (s *site) awaitPlannedEnds(topics ...string) {
	s.t.Helper()
	kit.Eventually(s.t, kit.ClusterTimeout, "the manifests list the uploads", func() bool {
		ready := slices.DeleteFunc(s.attach().Topics, func(t recovery.PlanTopic) bool {
			return !slices.Contains(topics, t.Name) || t.Partitions[0].End == 0
		})
		return len(ready) == len(topics)
	})
}

func (s *site) trim(topic string, offset int64) {
	s.t.Helper()
	var below kadm.Offsets
	below.AddOffset(topic, 0, offset, -1)
	trimmed, err := s.admin().DeleteRecords(s.t.Context(), below)
	require.NoError(s.t, err)
	require.NoError(s.t, trimmed.Error())
}

func (s *site) startQueue(group, topic string, offset int64) {
	reset, client := &kmsg.AlterShareGroupOffsetsRequest{
		GroupID: group,
		Topics: []kmsg.AlterShareGroupOffsetsRequestTopic{
			{Topic: topic, Partitions: []kmsg.AlterShareGroupOffsetsRequestTopicPartition{{StartOffset: offset}}},
		},
	}, s.client()
	kit.Eventually(s.t, kit.ClusterTimeout, "the queue is stored", func() bool {
		resp, err := reset.RequestWith(s.t.Context(), client)
		return err == nil && resp.ErrorCode == 0
	})
}

// queueStart returns the start offset of a share group's only queue.
func (s *site) queueStart(group string) (start int64) {
	describe, client := &kmsg.DescribeShareGroupOffsetsRequest{
		Groups: []kmsg.DescribeShareGroupOffsetsRequestGroup{{GroupID: group}},
	}, s.client()
	kit.Eventually(s.t, kit.ClusterTimeout, "the queue is described", func() bool {
		resp, err := describe.RequestWith(s.t.Context(), client)
		if err != nil || len(resp.Groups[0].Topics) == 0 {
			return false
		}
		queue := resp.Groups[0].Topics[0].Partitions[0]
		start = queue.StartOffset
		return queue.ErrorCode == 0
	})
	return start
}

// objectsOf returns the files of a topic's objects, by rising offsets.
func (s *site) objectsOf(dir, topic string) (files []string) {
	for lines := json.NewDecoder(strings.NewReader(s.run("tier", "ls", topic, "-o", "json"))); lines.More(); {
		var object struct{ Key string }
		require.NoError(s.t, lines.Decode(&object))
		files = append(files, filepath.Join(dir, object.Key))
	}
	return files
}

func TestABranchContinuesItsSourceAndWritesNothingBack(t *testing.T) {
	t.Parallel()
	store := kit.StartMinIO(t, "events").Properties("prod")
	store["schema.registry.listeners"] = "http://127.0.0.1:0"
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.create("keyed", 1, "cleanup.policy=compact", "min.compaction.lag.ms=3600000")
	source.fill("orders", 1, 3, "v")
	source.fill("keyed", 1, 3, "v")
	source.commit("app", "orders", 0, 2)
	source.startQueue("workers", "orders", 1)
	inheritedSchema := source.register("orders-value")
	source.flush()
	inherited := source.Read("orders", 0, 3)
	source.uploadHalfATransaction("aborted", kgo.TryAbort)
	committedHalf := source.uploadHalfATransaction("committed", kgo.TryCommit)

	proxy := kit.StartProxy(t, strings.TrimPrefix(store["remote.store.endpoint"], "http://"))
	proxy.Set(func(r *http.Request) kit.Fault {
		if r.Method == http.MethodGet || r.Method == http.MethodHead {
			return kit.Fault{}
		}
		t.Errorf("a branch has sent %s %s", r.Method, r.URL)
		return kit.Fault{Status: http.StatusForbidden}
	})
	set := attachedTo(store)
	set["remote.store.endpoint"] = "http://" + proxy.Addr
	branch := startSite(t, 1, set)
	branch.awaitPlannedEnds("aborted", "committed")
	plan := branch.run("tier", "attach", "--writable")
	for _, text := range []string{
		"mode: branch", "no retention or compaction", "remote.recovery.window.ms", "tier move", "later ones",
		"tier attach --writable --execute",
	} {
		require.Contains(t, plan, text)
	}
	branch.attach("--writable", "--execute")

	require.EqualValues(t, 1, branch.queueStart("workers"))

	// An application resumes at its group's offset, and commits its output and its position in one transaction.
	app, err := kgo.NewGroupTransactSession(kgo.SeedBrokers(branch.Addrs()...), kgo.ConsumerGroup("app"),
		kgo.ConsumeTopics("orders"), kgo.TransactionalID("app"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	require.NoError(t, err)
	t.Cleanup(app.Close)
	polling, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	resumed := app.PollRecords(polling, 1).Records()
	require.Len(t, resumed, 1)
	require.EqualValues(t, 2, resumed[0].Offset)
	require.NoError(t, app.Begin())
	output := &kgo.Record{Topic: "keyed", Key: []byte("0"), Value: []byte("output")}
	require.NoError(t, app.ProduceSync(t.Context(), output).FirstErr())
	ended, err := app.End(t.Context(), kgo.TryCommit)
	require.NoError(t, err)
	require.True(t, ended)
	app.Close()
	require.EqualValues(t, 3, output.Offset)
	require.Greater(t, output.ProducerID, int64(1_000_000))
	require.GreaterOrEqual(t, kit.PartitionsOf(branch.Metadata(1), "keyed")[0].LeaderEpoch, int32(1000))
	kit.Eventually(t, kit.ClusterTimeout, "the position is committed", func() bool {
		return strings.HasPrefix(branch.offsets("app")["orders-0"], "3 ")
	})

	// The transactions that were open at the end of the uploads end as they did at the source. Their transactional ids
	// are free here.
	for _, topic := range []string{"aborted", "committed"} {
		producer := branch.transactor(topic)
		kit.Transact(t, producer, kgo.TryAbort, "dropped")
		kit.Transact(t, producer, kgo.TryCommit, "own")
	}
	branch.run("topic", "alter", "orders", "--config", "retention.ms=1", "--config", "segment.ms=1")
	branch.run("topic", "alter", "keyed", "--config", "min.compaction.lag.ms=0",
		"--config", "min.cleanable.dirty.ratio=0", "--config", "segment.ms=1")
	branch.Write("orders", 0, "own-1")
	source.Write("orders", 0, "later")
	source.flush()
	ownSchema := branch.register("own-value")
	require.Greater(t, ownSchema, inheritedSchema)
	branch.run("topic", "create", "fresh")
	require.Regexp(t, `tiered +false`, branch.run("topic", "describe", "fresh"))
	branch.run("topic", "alter", "orders", "--partitions", "2")
	branch.Write("orders", 1, "new partition")

	branch.Node(1).Restart(true)
	branch.Write("orders", 0, "own-2")
	require.Equal(t, append(slices.Clone(inherited), "own-1", "own-2"), branch.Read("orders", 0, 5))
	require.Len(t, branch.records("keyed")["keyed-0"], 4)
	require.Equal(t, []string{"own"}, branch.readCommitted("aborted", 1))
	require.Equal(t, []string{committedHalf, "own"}, branch.readCommitted("committed", 2))
	require.Equal(t, inheritedSchema, branch.register("orders-value"))
	require.Equal(t, ownSchema+1, branch.register("next-value"))
	require.Equal(t, append(inherited, "later"), source.Read("orders", 0, 4))

	status := branch.tier("orders").Partitions[0]
	require.Equal(t, "branch 3 5 0",
		fmt.Sprint(status.Attachment.Mode, " ", status.RemoteEndOffset, status.LogEndOffset, status.PendingSegments))
	require.Contains(t, branch.run("tier", "status", "orders"), "only on this branch's disks: 3 offsets")
	require.Zero(t, branch.Node(1).Metric("strandline_remote_oldest_pending_seconds"))
	branch.run("cluster", "status", "--check")
	require.Empty(t, branch.attach("--writable", "--execute").Topics)
	branch.refused("add --writable", "tier", "attach", "--execute")
	branch.refused("remote.attach.url", "tier", "flush")
	branch.trim("orders", 4)
	require.Equal(t, []string{"own-2"}, branch.Read("orders", 0, 1))
	_, err = branch.admin().DeleteTopic(t.Context(), "orders")
	require.NoError(t, err)
	require.Zero(t, branch.Node(1).Stop())
	require.NotContains(t, branch.Node(1).Log(), "level=ERROR")
}

func TestABranchAsOfATimeSurvivesAFailover(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["remote.recovery.window.ms"] = "3600000"
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.fill("orders", 1, 2, "good")
	source.flush()
	want, before := source.Read("orders", 0, 2), now(t)
	source.fill("orders", 1, 2, "bad")
	source.commit("app", "orders", 0, 4)
	source.trim("orders", 3)
	source.flush()
	require.Zero(t, source.Node(1).Stop())
	untouched := stateOf(t, dir)

	branch := startSite(t, 3, attachedTo(store))
	branch.attach("--writable", "--as-of", before, "--execute")
	require.Equal(t, map[string]string{"orders-0": "2 note"}, branch.offsets("app"))
	require.Contains(t, branch.run("tier", "status"), "branch at ")
	branch.AwaitInSync("orders")
	producer := branch.transactor("orders")
	kit.Transact(t, producer, kgo.TryCommit, "first")
	kit.Transact(t, producer, kgo.TryAbort, "dropped")

	leader := branch.Node(branch.Leader("orders", 0))
	leader.Kill()
	kit.Transact(t, producer, kgo.TryCommit, "second")
	want = append(want, "first", "second")
	require.Equal(t, want, branch.readCommitted("orders", len(want)))
	leader.MustStart()
	branch.AwaitInSync("orders")
	require.Equal(t, untouched, stateOf(t, dir))
}

func TestABranchSkipsOnlyWhatItsSourceHasExpired(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	topics := []string{"trimmed", "overtaken", "deleted", "damaged"}
	for _, name := range topics {
		source.create(name, 1)
		source.fill(name, 1, 3, "v")
	}
	source.flush()
	last := source.Read("trimmed", 0, 3)[2]
	branch := startSite(t, 1, attachedTo(store))
	branch.attach("--writable", "--execute")
	for _, name := range topics {
		branch.Write(name, 0, "own")
	}
	doomed := slices.Concat(branch.objectsOf(dir, "trimmed")[:2], branch.objectsOf(dir, "overtaken"),
		branch.objectsOf(dir, "deleted"))

	source.fill("overtaken", 1, 3, "later")
	source.trim("trimmed", 2)
	source.trim("overtaken", 5)
	source.flush()
	_, err := source.admin().DeleteTopic(t.Context(), "deleted")
	require.NoError(t, err)
	kit.Eventually(t, kit.ClusterTimeout, "the source deletes the objects", func() bool {
		return !slices.ContainsFunc(filesIn(t, dir, ".seg"), func(file string) bool {
			return slices.Contains(doomed, file)
		})
	})
	require.Equal(t, []string{last, "own"}, branch.Read("trimmed", 0, 2))
	branch.awaitRange("trimmed", 0, 2, 4)
	for _, name := range []string{"overtaken", "deleted"} {
		require.Equal(t, []string{"own"}, branch.Read(name, 0, 1), name)
		branch.awaitRange(name, 0, 3, 4)
	}

	missing := branch.objectsOf(dir, "damaged")[0]
	require.NoError(t, os.Remove(missing))
	kit.Eventually(t, kit.ClusterTimeout, "the status names the key", func() bool {
		// On a busy machine, the timeout can pass before the first fetch.
		out, stderr, code := branch.Node(1).CLI("", "consume", "damaged", "--offset", "earliest", "--exit-at-end",
			"--timeout", "2s")
		require.Equal(t, 1, code, stderr)
		require.Empty(t, out)
		return strings.Contains(branch.run("tier", "status"), filepath.Base(missing))
	})
	branch.awaitRange("damaged", 0, 0, 4)
}

func TestABranchAndAViewLoseOnlyTheRecordsThatTheSourceErases(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	source.create("orders", 1, "segment.ms=3600000", "file.delete.delay.ms=0")
	producer := source.transactor("orders")
	kit.Transact(t, producer, kgo.TryCommit, "first", "secret-1", "secret-2")
	kit.Transact(t, producer, kgo.TryAbort, "aborted")
	source.flush("orders")
	source.Write("orders", 0, "secret-3") // alone in its object
	source.flush("orders")
	source.Write("orders", 0, "last", "secret-4")
	source.flush("orders")
	branch, view := startSite(t, 1, attachedTo(store)), startSite(t, 1, attachedTo(store))
	view.attach("--as-of", now(t), "--execute")
	branch.attach("--writable", "--execute")
	branch.Write("orders", 0, "own")

	source.Write("orders", 0, "later")
	for _, search := range []string{"secret-1", "secret"} { // the first object is rewritten twice
		list := filepath.Join(t.TempDir(), "found.jsonl")
		found := source.run("consume", "orders", "--search", search, "--in", "value", "--exit-at-end", "-o", "json")
		require.NoError(t, os.WriteFile(list, []byte(found), 0o600))
		source.run("topic", "erase", "orders", "--records", list, "--execute")
	}
	require.Empty(t, holding(t, dir, "secret"))

	for attached, want := range map[*site]string{branch: "first\nlast\nown\n", view: "first\nlast\n"} {
		// The branch has read its last object at its start, and may still have that in its cache.
		node := attached.Node(1)
		require.Zero(t, node.Stop())
		require.NoError(t, os.RemoveAll(filepath.Join(node.Dir, "cache")))
		node.MustStart()
		require.Equal(t, want, attached.run("consume", "orders", "--offset", "earliest", "--exit-at-end",
			"--isolation-level", "read_committed"))
		require.NotContains(t, node.Log(), "level=ERROR")
	}
	branch.awaitRange("orders", 0, 0, 10)
	view.awaitRange("orders", 0, 0, 9)
}

// The last objects give a new replica its state. One topic keeps it, one loses it to a trim, and one for no known
// reason.
func TestABranchMovesToANewBrokerAfterItsObjectsAreGone(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	topics := []string{"kept", "trimmed", "damaged"}
	for _, name := range topics {
		source.create(name, 1)
		source.fill(name, 1, 2, "v")
	}
	source.flush()
	source.uploadHalfATransaction("open", kgo.TryAbort)
	topics = append(topics, "open")
	branch := &site{Cluster: kit.NewCluster(t, 3, shortIntervals(attachedTo(store))), t: t}
	branch.Start()
	branch.awaitPlannedEnds("open")
	branch.attach("--writable", "--execute")
	branch.AwaitInSync(topics...)
	for _, name := range topics {
		kit.Transact(t, branch.transactor(name), kgo.TryCommit, "own")
	}
	kept, doomed := source.Read("kept", 0, 2), branch.objectsOf(dir, "trimmed")
	source.trim("trimmed", 2)
	kit.Eventually(t, kit.ClusterTimeout, "the source deletes the objects", func() bool {
		return !slices.Contains(filesIn(t, dir, ".seg"), doomed[1])
	})
	require.NoError(t, os.Remove(branch.objectsOf(dir, "damaged")[1]))
	source.Node(1).Kill()
	untouched := stateOf(t, dir)

	branch.Add(nil).MustStart()
	branch.run("cluster", "drain", "3")
	require.Zero(t, branch.Node(3).Stop())
	branch.AwaitInSync(topics...)
	for _, name := range topics {
		var order kadm.AlterPartitionAssignmentsReq
		order.Assign(name, 0, []int32{4, 1, 2})
		_, err := branch.admin().AlterPartitionAssignments(t.Context(), order)
		require.NoError(t, err)
		kit.Eventually(t, kit.ClusterTimeout, "the new replica leads "+name, func() bool {
			// the leader tells
			_, _ = branch.admin().ElectLeaders(t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{name: {0: {}}})
			return branch.Leader(name, 0) == 4
		})
		branch.Write(name, 0, "moved")
	}
	own := []string{"own", "moved"}
	require.Equal(t, slices.Concat(kept, own), branch.readCommitted("kept", 4))
	require.Equal(t, own, branch.readCommitted("trimmed", 2))
	require.Equal(t, own, branch.readCommitted("open", 2))
	require.Equal(t, "own\nmoved\n", branch.run("consume", "damaged", "--offset", "2", "--exit-at-end"))
	require.Equal(t, untouched, stateOf(t, dir))
}
