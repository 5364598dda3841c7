package cluster

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// TestManyBrokers forms a cluster in three zones and upgrades it node by node. The cluster then loses
// the controller's zone, and rebalances after its return. A producer writes to a bucket topic throughout.
// The long form has 30 brokers and begins with the last release.
func TestManyBrokers(t *testing.T) {
	size, previous := int32(4), ""
	if kit.Long() {
		size = 30
		previous, _ = kit.EarlierBuild(t, kit.PreviousRelease)
	} else {
		t.Parallel()
	}
	store := t.TempDir()
	c := kit.NewClusterOn(t, ownSessions{t}, 3, map[string]string{
		"remote.store.url":             "file://" + store,
		"bucket.write.min.bytes":       "0",
		"bucket.write.linger.ms":       "10",
		"bucket.write.retention.ms":    "20000",
		"bucket.write.adaptive.enable": "false", // the producer waits for each record
	})
	for range size - 3 {
		c.Add(nil)
	}
	for _, s := range c.InZones().Nodes {
		s.Build = previous
	}
	began := time.Now()
	done := func(step string) {
		t.Logf("%s: %.1f s", step, time.Since(began).Seconds())
		began = time.Now()
	}
	startByThrees(c)
	c.CreateTopic("t", 4*size, 3, kit.BucketTopic)
	done("form")

	w := startRoundRobin(t, c, 4*size)
	for id := size; id > 0; id-- { // broker 1 deletes the bundles, so the last release meets those of this build
		s := c.Node(id)
		if id == 1 && kit.Long() {
			requireSpreadBundlesAreDeleted(t, store)
		}
		require.Zero(t, s.Metric("strandline_bucket_bundles_total", `result="missing"`))
		s.Signal(syscall.SIGTERM)
		require.Zero(t, s.Wait(kit.ClusterTimeout))
		s.Build = ""
		c.Start(id)
		c.AwaitInSync("t")
		w.advance(2)
	}
	done("upgrade")

	first := c.Controller()
	survivor := first%3 + 1
	isLost := func(id int32) bool { return kit.Zone(id) == kit.Zone(first) }
	for id := first; id <= size; id += 3 {
		c.Node(id).Kill()
	}
	c.Await("the other zones lead", func(m *kmsg.MetadataResponse) bool {
		return !slices.ContainsFunc(kit.PartitionsOf(m, "t"), func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Leader < 0 || slices.ContainsFunc(p.ISR, isLost)
		})
	})
	done("lose a zone")
	w.advance(size)
	c.CreateTopic("uneven", 2*size, 2)
	warnings := 0
	for _, s := range c.Nodes {
		warnings += strings.Count(s.Log(), "cannot fetch from a leader")
	}
	require.LessOrEqual(t, warnings, int(size))
	done(fmt.Sprintf("write without it, after %d warnings about fetches", warnings))
	startByThrees(c)
	c.AwaitInSync("t")
	done("the zone returns")

	holders := func() int {
		var ids []int32
		for _, p := range kit.PartitionsOf(c.Metadata(survivor), "uneven") {
			ids = append(ids, p.Replicas...)
		}
		slices.Sort(ids)
		return len(slices.Compact(ids))
	}
	require.Less(t, holders(), int(size))
	_, stderr, code := c.Node(survivor).CLI("", "cluster", "rebalance", "--execute")
	require.Zero(t, code, stderr)
	c.AwaitInSync("t", "uneven")
	require.EqualValues(t, size, holders())
	done("rebalance")
	w.stopAndCheck()
	if kit.Long() {
		kit.Eventually(t, 2*kit.ClusterTimeout, "all bundles are deleted", func() bool {
			return len(bundlesIn(store, "*")) == 0
		})
	}
	logIdleCost(t, c)
}

// ownSessions runs each node in a session of its own in the long form too. Linux shares the processors
// by session, and on a busy machine one share is too little for 30 brokers.
type ownSessions struct{ t *testing.T }

func (o ownSessions) Site(int32) kit.Site {
	client, controller := kit.FreeAddr(o.t), kit.FreeAddr(o.t)
	site := kit.Site{
		Client:         client,
		BindClient:     client,
		Controller:     controller,
		BindController: controller,
		Admin:          "127.0.0.1",
	}
	if kit.Long() {
		site.Wrapper = []string{"setsid"}
	}
	return site
}

// startByThrees starts the nodes that do not run, few enough at a time for a small machine.
func startByThrees(c *kit.Cluster) {
	var stopped []int32
	for i, s := range c.Nodes {
		if !s.Running() {
			stopped = append(stopped, int32(i+1))
		}
	}
	for ids := range slices.Chunk(stopped, 3) {
		c.Start(ids...)
	}
}

func bundlesIn(store, minutes string) []string {
	files, _ := filepath.Glob(filepath.Join(store, "bundles", minutes, "[0-9]*")) // the pattern is valid
	return files
}

func requireSpreadBundlesAreDeleted(t *testing.T, store string) {
	spread := bundlesIn(store, "[3-9]*")
	require.NotEmpty(t, spread)
	kit.Eventually(t, 2*kit.ClusterTimeout, "a bundle under a further prefix is deleted", func() bool {
		_, err := os.Stat(spread[0])
		return os.IsNotExist(err)
	})
}

// logIdleCost prints, in the long form, what the mean broker and the controller use in 50 s without clients.
func logIdleCost(t *testing.T, c *kit.Cluster) {
	if !kit.Long() {
		return
	}
	const window = 50 * time.Second
	controller := c.Node(c.Controller())
	before := map[*kit.Server]time.Duration{}
	for _, s := range c.Nodes {
		before[s] = kit.ProcessOf(t, s.Pid()).CPU
	}
	kit.Pause(window)
	for name, nodes := range map[string][]*kit.Server{"mean broker": c.Nodes, "controller": {controller}} {
		var cpu, descriptors, bytes float64
		for _, s := range nodes {
			p := kit.ProcessOf(t, s.Pid())
			cpu, descriptors, bytes = cpu+float64(p.CPU-before[s]), descriptors+float64(p.Descriptors),
				bytes+float64(p.ResidentBytes)
		}
		n := float64(len(nodes))
		t.Logf("idle %s: %.1f %% of a core, %.0f descriptors, %.0f MB",
			name, 100*cpu/float64(window)/n, descriptors/n, bytes/1e6/n)
	}
}

// roundRobin writes the numbers from 0 on to the partitions of topic t in turn.
type roundRobin struct {
	t          *testing.T
	cluster    *kit.Cluster
	partitions int32
	writer     *kit.Workers
	stopped    atomic.Bool
	written    atomic.Int32
}

func startRoundRobin(t *testing.T, c *kit.Cluster, partitions int32) *roundRobin {
	w := &roundRobin{t: t, cluster: c, partitions: partitions, writer: kit.NewWorkers(t)}
	client := c.Client(kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ClientID("zone=b"))
	w.writer.Go(func() {
		defer client.Close()
		for pace := time.Tick(50 * time.Millisecond); !w.stopped.Load(); <-pace {
			n := w.written.Load()
			require.NoError(t, client.ProduceSync(t.Context(),
				&kgo.Record{Topic: "t", Partition: n % partitions, Value: fmt.Append(nil, n)}).FirstErr())
			w.written.Add(1)
		}
	})
	return w
}

func (rr *roundRobin) advance(records int32) {
	goal := rr.written.Load() + records
	kit.Eventually(rr.t, kit.ClusterTimeout, "writes go on", func() bool { return rr.written.Load() >= goal })
}

// stopAndCheck requires that each acknowledged number is at its offset.
func (rr *roundRobin) stopAndCheck() {
	rr.stopped.Store(true)
	rr.writer.Wait()
	client := rr.cluster.Client(kgo.ConsumeTopics("t"))
	defer client.Close()
	defer time.AfterFunc(kit.ClusterTimeout, client.Close).Stop()
	for left := rr.written.Load(); left > 0; {
		fetches := client.PollFetches(rr.t.Context())
		require.False(rr.t, fetches.IsClientClosed(), "%d records are missing", left)
		fetches.EachRecord(func(r *kgo.Record) {
			require.Equal(rr.t, fmt.Sprint(int32(r.Offset)*rr.partitions+r.Partition), string(r.Value))
			left--
		})
	}
}
