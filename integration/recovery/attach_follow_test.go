package recovery

import (
	"context"
	"fmt"
	"os"
	"strconv"
	"strings"
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// reading collects what one consumer sees, as lines "TOPIC OFFSET VALUE". Any other line is a fault.
type reading struct {
	name string
	mu   sync.Mutex
	seen map[string][]int64 // offsets by topic
	bad  []string
}

func (r *reading) add(line string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	var topic string
	var offset, value int64
	if _, err := fmt.Sscan(line, &topic, &offset, &value); err != nil || value != offset {
		r.bad = append(r.bad, line)
		return
	}
	r.seen[topic] = append(r.seen[topic], offset)
}

// reached reports whether the consumer has seen count records of both topics, or something bad.
func (r *reading) reached(count int) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.bad) > 0 || (len(r.seen["events"]) >= count && len(r.seen["keyed"]) >= count)
}

func (r *reading) requireEachOnce(t *testing.T, count int) {
	r.mu.Lock()
	defer r.mu.Unlock()
	require.Empty(t, r.bad, r.name)
	want := make([]int64, count)
	for i := range want {
		want[i] = int64(i)
	}
	require.Equal(t, map[string][]int64{"events": want, "keyed": want}, r.seen, r.name)
}

// readWithFranz starts a consumer that reports a reset or a truncation as a bad line.
func readWithFranz(s *site, name string, opts ...kgo.Opt) *reading {
	r := &reading{name: name, seen: map[string][]int64{}}
	first := map[int32]kgo.Offset{0: kgo.NewOffset().At(0)}
	client := s.client(append(opts, kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{
		"events": first,
		"keyed":  first,
	}), kgo.ConsumeResetOffset(kgo.NoResetOffset()))...)
	ctx, cancel := context.WithCancel(s.t.Context())
	var done sync.WaitGroup
	s.t.Cleanup(func() {
		cancel()
		done.Wait()
	})
	done.Go(func() {
		for fetches := client.PollFetches(ctx); ctx.Err() == nil; fetches = client.PollFetches(ctx) {
			fetches.EachError(func(topic string, _ int32, err error) { r.add("error in " + topic + ": " + err.Error()) })
			fetches.EachRecord(func(record *kgo.Record) {
				r.add(fmt.Sprintf("%s %d %s", record.Topic, record.Offset, record.Value))
			})
		}
	})
	return r
}

func readWithProgram(name string, program *kit.Talk) *reading {
	r := &reading{name: name, seen: map[string][]int64{}}
	go func() {
		for line := range program.Lines() {
			r.add(line)
		}
	}()
	return r
}

// crossSteps has consumers of three attached brokers cross a step for each record of two topics. Meanwhile the source
// trims one topic, compacts the other, and restarts. Half way, a leader of the attached cluster is killed.
func crossSteps(t *testing.T, steps int, start func(view *site) []*reading) {
	_, store := folderStore(t)
	store["remote.manifest.interval.ms"] = "100"
	source := startSite(t, 1, store)
	source.create("events", 1)
	source.create("keyed", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
	source.flush()
	view := &site{Cluster: kit.NewCluster(t, 3, shortIntervals(attachedTo(store))).InZones(), t: t}
	view.Start()
	view.attach("--execute")
	view.AwaitInSync("events", "keyed")
	leaders := func() (all []string) {
		for _, topic := range []string{"events", "keyed"} {
			p := kit.PartitionsOf(view.Metadata(1), topic)[0]
			all = append(all, fmt.Sprint(p.Leader, p.LeaderEpoch, len(p.ISR)))
		}
		return all
	}
	before, readers := leaders(), start(view)
	producer, admin := source.client(), source.admin()
	for step := range steps {
		value := []byte(strconv.Itoa(step))
		key := []byte(strconv.Itoa(step % 3))
		require.NoError(t, producer.ProduceSync(t.Context(), &kgo.Record{Topic: "events", Value: value},
			&kgo.Record{Topic: "keyed", Key: key, Value: value}).FirstErr())
		source.flush()
		for _, r := range readers {
			kit.Eventually(t, kit.ClusterTimeout, fmt.Sprintf("%s crosses step %d", r.name, step), func() bool {
				return r.reached(step + 1)
			})
		}
		if step%5 == 4 {
			var trim kadm.Offsets
			trim.AddOffset("events", 0, int64(step-2), -1)
			_, err := admin.DeleteRecords(t.Context(), trim)
			require.NoError(t, err)
		}
		switch step {
		case steps / 3:
			require.Zero(t, source.Node(1).Stop())
			source.Start(1)
		case steps / 2:
			require.Equal(t, before, leaders(), "new records cause no election, and no replica leaves the ISR")
			leader := view.Leader("events", 0)
			view.Node(leader).Kill()
			view.Start(leader)
			view.AwaitInSync("events", "keyed")
		}
	}
	for _, r := range readers {
		r.requireEachOnce(t, steps)
	}
	source.flush()
	view.awaitRange("events", 0, source.offsetRange("events", 0)[0], int64(steps))
	kit.Eventually(t, kit.ClusterTimeout, "the source's compaction arrives", func() bool {
		return len(view.records("keyed")["keyed-0"]) <= 4
	})
	view.run("cluster", "status", "--check")
}

func TestAConsumerCrossesSteps(t *testing.T) {
	t.Parallel()
	steps := 6
	if kit.AllCases() {
		steps = 12
	}
	crossSteps(t, steps, func(view *site) (readers []*reading) {
		for id := int32(1); id <= 3; id++ { // two of them read from followers
			readers = append(readers, readWithFranz(view, "franz-go in zone "+kit.Zone(id), kgo.Rack(kit.Zone(id))))
		}
		return readers
	})
}

func TestEveryClientCrosses300Steps(t *testing.T) {
	crossSteps(t, 300, func(view *site) []*reading {
		brokers := strings.Join(view.Addrs(), ",")
		return []*reading{
			readWithFranz(view, "franz-go"),
			readWithProgram("librdkafka", kit.PythonProgram(t, "testdata/follow.py", brokers)),
			readWithProgram("Java", kit.JavaClient(t, "testdata/Follow.java", brokers)),
		}
	})
}

func TestAFollowedTopicWaitsAndGoesOn(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	store["remote.recovery.window.ms"] = "3600000"
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.fill("orders", 1, 2, "v")
	source.flush()
	view := startSite(t, 1, attachedTo(store))
	view.attach("--execute")
	awaitWaiting := func(text string) {
		t.Helper()
		kit.Eventually(t, kit.ClusterTimeout, "the reason for waiting is "+text, func() bool {
			a := view.tier("orders").Partitions[0].Attachment
			return a.LagSeconds != nil && strings.Contains(a.Waiting, text) && (text == "") == (a.Waiting == "")
		})
	}

	source.run("topic", "alter", "orders", "--partitions", "2")
	source.fill("orders", 2, 1, "v")
	source.flush()
	view.awaitRange("orders", 1, 0, 1)
	view.awaitRange("orders", 0, 0, 3)
	want := source.records("orders")

	_, err := source.admin().DeleteTopic(t.Context(), "orders")
	require.NoError(t, err)
	awaitWaiting("the source has deleted the topic")
	require.Contains(t, view.run("tier", "status"), "waiting: the source has deleted")
	_, _, code := view.try("cluster", "status", "--check")
	require.Equal(t, 1, code)
	require.Equal(t, want, view.records("orders"))

	// The undelete raises the source's leader epochs past ours.
	source.recover("--topic", "orders", "--execute")
	source.fill("orders", 2, 1, "undeleted")
	source.flush()
	view.awaitRange("orders", 0, 0, 4)
	view.awaitRange("orders", 1, 0, 2)
	awaitWaiting("")
	want = source.records("orders")
	require.Equal(t, want, view.records("orders"))

	require.Zero(t, source.Node(1).Stop())
	for _, name := range filesIn(t, dir, "manifest-") {
		require.NoError(t, os.WriteFile(name[:strings.LastIndex(name, "manifest-")]+
			"manifest-0000099999-00000000000000000001", []byte("damaged"), 0o600))
	}
	awaitWaiting("manifest-0000099999")
	require.Equal(t, want, view.records("orders"))
}

func TestAReaderThatMissesAnObjectTakesAStep(t *testing.T) {
	t.Parallel()
	dir, store := folderStore(t)
	source := startSite(t, 1, store)
	source.create("keyed", 1, "cleanup.policy=compact", "min.cleanable.dirty.ratio=0")
	source.fill("keyed", 1, 3, "old")
	source.flush()
	set := attachedTo(store)
	set["remote.attach.interval.ms"] = "3600000"
	view := startSite(t, 1, set)
	view.attach("--execute")
	listed := strings.Fields(view.run("tier", "ls", "keyed"))
	source.fill("keyed", 1, 3, "new")
	source.flush()
	kit.Eventually(t, kit.ClusterTimeout, "the source deletes the attached objects", func() bool {
		_, err := os.Stat(dir + "/" + listed[len(listed)-1])
		return err != nil && len(source.records("keyed")["keyed-0"]) == 3
	})
	require.Equal(t, [2]int64{0, 3}, view.offsetRange("keyed", 0))
	kit.Eventually(t, kit.ClusterTimeout, "a read brings the new values", func() bool {
		_, _, _ = view.try("consume", "keyed", "--offset", "earliest", "--exit-at-end")
		return view.offsetRange("keyed", 0) == [2]int64{0, 6}
	})
	require.NotContains(t, view.Node(1).Log(), "level=ERROR")
}

func TestAttachedReplicasMoveLikeOthers(t *testing.T) {
	t.Parallel()
	_, store := folderStore(t)
	source := startSite(t, 1, store)
	source.create("orders", 1)
	source.fill("orders", 1, 3, "v")
	source.flush()
	want := source.records("orders")
	set := attachedTo(store)
	set["default.replication.factor"] = "1"
	view := &site{Cluster: kit.NewCluster(t, 2, shortIntervals(set)), t: t}
	for _, node := range view.Nodes {
		node.Set("log.dirs", node.Dir+"/a,"+node.Dir+"/b")
	}
	view.Start()
	view.attach("--execute")

	from := view.Leader("orders", 0)
	to := 3 - from
	var move kadm.AlterPartitionAssignmentsReq
	move.Assign("orders", 0, []int32{to})
	_, err := view.admin().AlterPartitionAssignments(t.Context(), move)
	require.NoError(t, err)
	kit.Eventually(t, kit.ClusterTimeout, "the other broker leads", func() bool { return view.Leader("orders", 0) == to })
	require.Equal(t, want, view.records("orders"))

	for _, dir := range []string{view.Node(to).Dir + "/a", view.Node(to).Dir + "/b"} {
		var place kadm.AlterReplicaLogDirsReq
		place.Add(dir, kadm.TopicsSet{"orders": {0: {}}})
		_, err := view.admin().AlterBrokerReplicaLogDirs(t.Context(), to, place)
		require.NoError(t, err)
		kit.Eventually(t, kit.ClusterTimeout, "the replica is in "+dir, func() bool {
			_, err := os.Stat(dir + "/orders-0")
			return err == nil
		})
	}
	view.Node(to).Kill()
	view.Start(to)
	require.Equal(t, want, view.records("orders"))
	require.NotContains(t, view.Node(to).Log(), "level=ERROR")
}

func TestBrokersWithDifferentSourcesAttachNothing(t *testing.T) {
	t.Parallel()
	var urls []string
	for range 2 {
		_, store := folderStore(t)
		source := startSite(t, 1, store)
		source.create("orders", 1)
		source.flush()
		urls = append(urls, store["remote.store.url"])
	}
	view := &site{Cluster: kit.NewCluster(t, 2, shortIntervals(nil)), t: t}
	for i, url := range urls {
		view.Nodes[i].Set("remote.attach.url", url)
	}
	view.Start()
	kit.Eventually(t, kit.ClusterTimeout, "the brokers have compared their stores", func() bool {
		_, stderr, _ := view.try("tier", "attach")
		return strings.Contains(stderr, "Give them the same remote.attach.url")
	})
	view.refused("is attached to location", "tier", "attach", "--execute")
}
