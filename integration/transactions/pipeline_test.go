package transactions

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kversion"

	"strandline/integration/kit"
)

const (
	stageVariable      = "TEST_PIPELINE_STAGE"
	pipelineGroup      = "pipeline"
	pipelineKeys       = 40
	pipelinePartitions = 4
)

// stage is a process that consumes, transforms and produces.
type stage struct {
	Addrs           []string
	TransactionalID string
	InstanceID      string // empty for a dynamic member
	FirstProtocol   bool   // of transactions
	ConsumerGroup   bool   // the group protocol of KIP-848

	cmd *exec.Cmd
}

func (s *stage) options() []kgo.Opt {
	opts := []kgo.Opt{
		kgo.SeedBrokers(s.Addrs...), kgo.MetadataMinAge(50 * time.Millisecond), kgo.FetchMaxWait(100 * time.Millisecond),
		kgo.RetryBackoffFn(func(int) time.Duration { return 50 * time.Millisecond }),
		kgo.TransactionalID(s.TransactionalID), kgo.TransactionTimeout(3 * time.Second), kgo.DefaultProduceTopic("output"),
		kgo.ConsumerGroup(pipelineGroup), kgo.ConsumeTopics("input"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.SessionTimeout(2 * time.Second), kgo.HeartbeatInterval(200 * time.Millisecond),
		kgo.RebalanceTimeout(5 * time.Second),
	}
	if s.InstanceID != "" {
		opts = append(opts, kgo.InstanceID(s.InstanceID))
	}
	if s.FirstProtocol {
		opts = append(opts, kgo.MaxVersions(kversion.V3_8_0()))
	}
	if s.ConsumerGroup {
		opts = append(opts, kgo.ServerSideBalancer())
	}
	return opts
}

// work runs in the stage's process until an error. It aborts some transactions on purpose.
func (s *stage) work(ctx context.Context) error {
	session, err := kgo.NewGroupTransactSession(s.options()...)
	if err != nil {
		return err
	}
	defer session.Close()
	// This aborts the predecessor's transaction, which may hold the group's offsets.
	if _, _, err := session.Client().ProducerID(ctx); err != nil {
		return err
	}
	for {
		fetched := session.PollRecords(ctx, 200)
		if err := errors.Join(fetched.Err(), session.Begin()); err != nil {
			return err
		}
		var out []*kgo.Record
		// The new key sends each input partition's records to all output partitions.
		fetched.EachRecord(func(r *kgo.Record) {
			out = append(out, kgo.KeyStringRecord("seen-"+string(r.Key), string(r.Value)))
		})
		produced := session.ProduceSync(ctx, out...).FirstErr()
		if _, err := session.End(ctx, produced == nil && rand.IntN(8) > 0); err != nil || produced != nil {
			return errors.Join(produced, err)
		}
	}
}

func (s *stage) start(t *testing.T, stderr *os.File) {
	input, err := json.Marshal(s)
	require.NoError(t, err)
	cmd := exec.Command(os.Args[0], "-test.run=^TestPipelineThroughKills$")
	cmd.Env, cmd.Stderr = append(os.Environ(), stageVariable+"="+string(input)), stderr
	require.NoError(t, kit.StartChild(cmd))
	s.cmd = cmd
}

func (s *stage) kill() {
	_ = s.cmd.Process.Kill()
	_ = s.cmd.Wait()
}

// pipelineOrder counts the records of each key. A key's values are 0, 1, 2 and so on.
type pipelineOrder map[string]int

func (o pipelineOrder) see(t *testing.T, r *kgo.Record) {
	require.Equal(t, fmt.Sprint(o[string(r.Key)]), string(r.Value),
		"key %s at offset %d of output-%d, by producer %d/%d", r.Key, r.Offset, r.Partition, r.ProducerID, r.ProducerEpoch)
	o[string(r.Key)]++
}

type pipeline struct {
	bed
	cluster   *kit.Cluster
	stages    []*stage
	stderr    *os.File
	fed, seen atomic.Int64
}

// TestPipelineThroughKills: three processes of one group copy a topic in transactions of
// both protocols, while they and the brokers are killed at random. The tiered output
// has each input record once, in order for each key, during the kills and after them.
func TestPipelineThroughKills(t *testing.T) {
	if input := os.Getenv(stageVariable); input != "" {
		var s stage
		require.NoError(t, json.Unmarshal([]byte(input), &s))
		for range time.Tick(50 * time.Millisecond) {
			log.Println(s.TransactionalID, "starts again:", s.work(t.Context()))
		}
	}
	t.Parallel()
	kills := map[string]int{"classic": 10}
	if kit.Long() {
		kills = map[string]int{"classic": 200, "consumer": 100}
	}
	for protocol, count := range kills {
		t.Run(protocol, func(t *testing.T) {
			t.Parallel()
			startPipeline(t, protocol == "consumer").run(count)
		})
	}
}

func startPipeline(t *testing.T, consumerGroup bool) *pipeline {
	c := kit.StartCluster(t, 3, map[string]string{
		"offsets.topic.num.partitions":                                "1",
		"transaction.state.log.num.partitions":                        "3",
		"offsets.topic.segment.bytes":                                 "30000",
		"transaction.state.log.segment.bytes":                         "30000",
		"log.cleaner.backoff.ms":                                      "1000",
		"transaction.abort.timed.out.transaction.cleanup.interval.ms": "200",

		"group.initial.rebalance.delay.ms":         "0",
		"group.min.session.timeout.ms":             "1000",
		"group.consumer.min.session.timeout.ms":    "1000",
		"group.consumer.session.timeout.ms":        "2000",
		"group.consumer.min.heartbeat.interval.ms": "100",
		"group.consumer.heartbeat.interval.ms":     "200",

		"remote.store.url":                    "file://" + t.TempDir(),
		"remote.log.manager.task.interval.ms": "200",
		"log.retention.check.interval.ms":     "500",
		"log.initial.task.delay.ms":           "100",
	})
	c.CreateTopic("input", pipelinePartitions, -1)
	c.CreateTopic("output", pipelinePartitions, -1, "internal.segment.bytes=8000", "local.retention.bytes=8000")
	stderr, err := os.Create(filepath.Join(t.TempDir(), "stages"))
	require.NoError(t, err)
	t.Cleanup(func() {
		if text, err := os.ReadFile(stderr.Name()); err == nil {
			t.Logf("the stages' last errors:\n%s", text[max(0, len(text)-6000):])
		}
		_ = stderr.Close()
	})
	p := &pipeline{bed: bed{t, c.Addrs()}, cluster: c, stderr: stderr}
	for i := range 3 {
		s := &stage{Addrs: c.Addrs(), TransactionalID: fmt.Sprint("stage-", i), ConsumerGroup: consumerGroup}
		if i > 0 && !consumerGroup {
			s.InstanceID, s.FirstProtocol = s.TransactionalID, i == 1
		}
		s.start(t, stderr)
		t.Cleanup(s.kill)
		p.stages = append(p.stages, s)
	}
	return p
}

func (p *pipeline) run(kills int) {
	feeding, stop := context.WithCancel(p.t.Context())
	defer stop()
	feeder, input := kit.NewWorkers(p.t), pipelineOrder{}
	// a kill may hit a new connection
	producer := p.cluster.Client(kgo.DefaultProduceTopic("input"), kgo.AlwaysRetryEOF())
	feeder.Go(func() { p.feed(feeding, producer, input) })
	reader := p.cluster.Client(kgo.ConsumeTopics("output"), kgo.FetchIsolationLevel(kgo.ReadCommitted()),
		kgo.FetchMaxWait(100*time.Millisecond))
	kit.NewWorkers(p.t).Go(func() {
		for order := (pipelineOrder{}); p.t.Context().Err() == nil; {
			reader.PollFetches(p.t.Context()).EachRecord(func(r *kgo.Record) {
				order.see(p.t, r)
				p.seen.Add(1)
			})
		}
	})
	for i := range kills {
		// Every second kill meets a working pipeline, and the others meet its recovery.
		if i%2 == 0 {
			p.awaitOutput(p.seen.Load() + 1)
		}
		kit.Pause(rand.N(200 * time.Millisecond))
		p.kill(i)
	}
	p.awaitOutput(p.fed.Load() + 1)
	// The feeder still runs, because a short run may not have filled two segments yet.
	kit.Eventually(p.t, kit.ClusterTimeout, "some of the output is only in the tier", func() bool {
		status, _, _ := p.cluster.Node(1).CLI("", "tier", "status", "output", "-o", "json")
		return slices.ContainsFunc(kit.JSONFields(status, "localStartOffset"), func(offset string) bool {
			return offset != "0" && offset != "-1"
		})
	})
	stop()
	feeder.Wait()
	p.awaitOutput(p.fed.Load())
	for _, s := range p.stages {
		s.kill()
	}
	p.check(input)
}

func (p *pipeline) feed(ctx context.Context, producer *kgo.Client, input pipelineOrder) {
	for ; ctx.Err() == nil; kit.Pause(20 * time.Millisecond) {
		var records []*kgo.Record
		for range 8 {
			key := fmt.Sprint(rand.IntN(pipelineKeys))
			records = append(records, kgo.KeyStringRecord(key, fmt.Sprint(input["seen-"+key])))
			input["seen-"+key]++
		}
		require.NoError(p.t, producer.ProduceSync(p.t.Context(), records...).FirstErr())
		p.fed.Add(int64(len(records)))
	}
}

func (p *pipeline) awaitOutput(count int64) {
	p.t.Helper()
	kit.Eventually(p.t, kit.ClusterTimeout, fmt.Sprintf("the output has %d records", count), func() bool {
		require.False(p.t, p.t.Failed())
		return p.seen.Load() >= count
	})
}

// kill ends a stage, a broker or all brokers, and starts them without waiting.
func (p *pipeline) kill(number int) {
	for i, node := range p.cluster.Nodes {
		require.True(p.t, node.Running(), "node %d ended by itself", i+1)
	}
	switch choice, which := rand.IntN(20), rand.IntN(3); {
	case choice < 10:
		s := p.stages[which]
		s.kill()
		if choice == 0 { // only the timeout ends the old transaction
			s.TransactionalID = fmt.Sprintf("stage-%d-%d", which, number)
		}
		s.start(p.t, p.stderr)
	case choice < 19:
		p.cluster.Nodes[which].Kill()
		p.cluster.Nodes[which].Spawn()
	default:
		p.cluster.KillAll()
		for _, node := range p.cluster.Nodes {
			node.Spawn()
		}
	}
}

func (p *pipeline) check(input pipelineOrder) {
	p.cluster.AwaitInSync("output", "__consumer_offsets", "__transaction_state")
	output, written := pipelineOrder{}, int64(0)
	for partition := range int32(pipelinePartitions) {
		p.settledEnd("output", partition)
		for _, r := range p.records("output", partition, kgo.ReadCommitted()) {
			if !r.Attrs.IsControl() {
				output.see(p.t, r)
			}
		}
		written += int64(len(p.values("output", partition, kgo.ReadUncommitted())))
	}
	require.Equal(p.t, input, output)
	require.Equal(p.t, p.fed.Load(), p.consumed(pipelineGroup, pipelinePartitions))
	require.Greater(p.t, written, p.fed.Load(), "read_uncommitted shows the aborted records")
	p.t.Logf("%d records copied, %d more aborted", p.fed.Load(), written-p.fed.Load())
}
