package cluster

import (
	"cmp"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// requireSteady disturbs three processes with default timers, while a producer writes as fast as it can and a consumer
// reads. No broker may be fenced, and no leader may move.
func requireSteady(t *testing.T, buffered int, policy string, disturb func(*kit.Cluster)) {
	kit.OnlyLong(t)
	c := kit.NewCluster(t, 3, map[string]string{
		"log.remote.storage.enable":       "false",
		"log.retention.check.interval.ms": "1000",
		"log.initial.task.delay.ms":       "0",
		"log.segment.delete.delay.ms":     "0",
		"log.cleaner.backoff.ms":          "100",
	}).WithDefaultTimeouts()
	c.Start()
	c.CreateTopic("t", 6, 3, "cleanup.policy="+policy, "segment.bytes=16777216", "segment.ms=3000",
		"retention.bytes=33554432")
	client := c.Client(kgo.ConsumeTopics("t"), kgo.MaxBufferedRecords(buffered),
		kgo.ProducerBatchCompression(kgo.NoCompression()))
	ctx, cancel := context.WithCancel(t.Context())
	var load sync.WaitGroup
	var written atomic.Int64
	defer load.Wait()
	defer cancel()
	load.Go(func() {
		for i, value := 0, make([]byte, 4000); ctx.Err() == nil; i++ {
			client.Produce(ctx, &kgo.Record{Topic: "t", Key: []byte(strconv.Itoa(i % 30)), Value: value},
				func(_ *kgo.Record, err error) {
					if err == nil {
						written.Add(int64(len(value)))
					}
				})
		}
	})
	load.Go(func() {
		for ctx.Err() == nil {
			client.PollFetches(ctx)
		}
	})
	disturb(c)
	cancel()
	t.Logf("%d MB written", written.Load()/1e6)
	require.Positive(t, written.Load())
	for _, s := range c.Nodes {
		require.NotRegexp(t, "broker (fenced|sidelined)", s.Log())
	}
	c.AwaitInSync("t")
	for _, p := range kit.PartitionsOf(c.Metadata(1), "t") {
		require.Zero(t, p.LeaderEpoch)
	}
}

func TestSteadyThroughPauses(t *testing.T) {
	requireSteady(t, 10, "delete", func(c *kit.Cluster) {
		pause := func(lasts time.Duration, nodes ...*kit.Server) {
			for _, s := range nodes {
				s.Signal(syscall.SIGSTOP)
			}
			kit.Pause(lasts)
			for _, s := range nodes {
				s.Signal(syscall.SIGCONT)
			}
			kit.Pause(5 * time.Second)
		}
		for _, all := range []time.Duration{3 * time.Second, 5 * time.Second, 20 * time.Second} {
			pause(all, c.Nodes...)
			pause(time.Second, c.Node(c.Controller()))
			pause(time.Second, c.Node(c.Controller()%3+1))
		}
	})
}

func TestSteadyWithSlowSyncsBesideCompaction(t *testing.T) {
	requireSteady(t, 10, "compact", func(c *kit.Cluster) {
		traces := t.TempDir()
		for i, s := range c.Nodes {
			strace := exec.CommandContext(t.Context(), kit.Tool(t, "strace"), "-f", "-p", strconv.Itoa(s.Pid()),
				"-o", filepath.Join(traces, strconv.Itoa(i)),
				"-e", "trace=fsync,fdatasync", "-e", "inject=fsync,fdatasync:delay_enter=150000")
			require.NoError(t, strace.Start())
			t.Cleanup(func() { _ = strace.Wait() }) // the test's context has killed it
		}
		kit.Pause(time.Minute)
		for i, s := range c.Nodes {
			trace, err := os.ReadFile(filepath.Join(traces, strconv.Itoa(i)))
			require.NoError(t, err)
			require.Contains(t, string(trace), "DELAYED")
			kit.Eventually(t, 3*time.Minute, "compaction removes records", func() bool {
				return s.Metric("strandline_compaction_records_removed_total") > 0
			})
		}
	})
}

// TEST_LOAD_FOR replaces the ten minutes.
func TestSteadyAtFullLoad(t *testing.T) {
	lasts, err := time.ParseDuration(cmp.Or(os.Getenv("TEST_LOAD_FOR"), "10m"))
	require.NoError(t, err)
	requireSteady(t, 10_000, "delete", func(*kit.Cluster) { kit.Pause(lasts) })
}
