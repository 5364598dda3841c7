package cluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/integration/kit/mirrorcheck"
)

// TestPlannedMovesAreExact moves all leaders in each planned way, also those of the coordinators. Meanwhile producers
// without idempotence write to an ordinary and a bucket topic, transactions run, a share group works, and a mirror
// copies into the cluster.
func TestPlannedMovesAreExact(t *testing.T) {
	t.Parallel()
	p := startPlannedMoves(t)
	source := kit.StartCluster(t, 1, nil)
	source.CreateTopic("copied", 1, 1)
	original := startSteadyWriter(t, source, producerKind{topic: "copied", idempotent: true}, "original")
	p.command("mirror create old --source " + source.Node(1).Addr)
	p.AwaitInSync("copied")
	transactions, queue := startSteadyTransactions(t, p.Cluster), startSteadyQueue(t, p.Cluster, p.admin)

	producers := []producerKind{
		{topic: "plain", leaderAck: true},
		{topic: "plain"},
		{topic: "bucket", zone: "b", leaderAck: true},
		{topic: "bucket", zone: "c"},
	}
	step := func(name string, move func()) {
		p.underWrites(name, producers, move)
		transactions.awaitProgress()
	}
	step("preferred elections", p.electOthers)
	step("reassignments that remove the leaders", p.replaceLeaders)
	for id := range int32(4) {
		step(fmt.Sprint("a restart of node ", id+1), func() {
			p.stop(id + 1)
			p.startAgain(id + 1)
			p.awaitWhole()
		})
	}
	step("a drain", func() { p.command("cluster drain 1") })
	p.command("cluster drain 1 --cancel")
	step("a rebalance", func() { p.command("cluster rebalance --execute") })
	step("cancellations under added leaders", p.cancelUnderAddedLeaders)

	transactions.stopAndCheck()
	queue.check()
	original.stop()
	kit.AwaitMirrored(t, source.Client(), p.Client(), "copied", mirrorcheck.Options{})
}

// TestStoppingAllBrokersAtOnceIsExact does what `docker compose restart` does. No leader finds a successor.
func TestStoppingAllBrokersAtOnceIsExact(t *testing.T) {
	t.Parallel()
	m := &maintained{Cluster: kit.StartCluster(t, 3, nil), t: t}
	m.CreateTopic("plain", 1, 3)
	for round := range 3 {
		m.AwaitInSync("plain")
		producers := []producerKind{{topic: "plain", leaderAck: true}, {topic: "plain"}}
		m.underWrites(fmt.Sprint("restart ", round+1), producers, func() {
			for _, s := range m.Nodes {
				s.Signal(syscall.SIGTERM)
			}
			for _, s := range m.Nodes {
				require.Zero(t, s.Wait(kit.ClusterTimeout))
				m.pastLogs += s.Log()
			}
			m.Start()
		})
	}
}

// plannedMoves is four brokers in three zones. Its moves apply to all partitions, which have three replicas each.
type plannedMoves struct {
	*maintained
	admin *kadm.Client
}

func startPlannedMoves(t *testing.T) plannedMoves {
	c := kit.NewCluster(t, 3, map[string]string{
		"remote.store.url":                     "file://" + t.TempDir(),
		"bucket.write.min.bytes":               "0",
		"bucket.write.linger.ms":               "20",
		"bucket.write.timeout.ms":              "20000",
		"bucket.write.adaptive.enable":         "false",
		"offsets.topic.num.partitions":         "1",
		"transaction.state.log.num.partitions": "1",
		"auto.leader.rebalance.enable":         "false",
		"group.share.record.lock.duration.ms":  "15000",
	})
	c.Add(nil)
	c.InZones().Start()
	c.CreateTopic("plain", 1, 3)
	c.CreateTopic("bucket", 1, 3, kit.BucketTopic)
	c.CreateTopic("once", 1, 3)
	return plannedMoves{&maintained{Cluster: c, t: t}, kadm.NewClient(c.Client())}
}

func (p plannedMoves) command(line string) {
	stdout, stderr, code := p.Node(2).CLI("", strings.Fields(line)...)
	require.Zero(p.t, code, "%s:\n%s%s", line, stdout, stderr)
}

// placement is a partition's leader and replicas.
type placement = kmsg.MetadataResponseTopicPartition

// awaitAll waits until each broker's metadata has a state of each topic's partition that satisfies ok.
func (p plannedMoves) awaitAll(what string, ok func(topic string, at placement) bool) {
	p.Await(what, func(m *kmsg.MetadataResponse) bool {
		return !slices.ContainsFunc(m.Topics, func(t kmsg.MetadataResponseTopic) bool {
			return len(t.Partitions) != 1 || !ok(*t.Topic, t.Partitions[0])
		})
	})
}

// awaitWhole returns the placements by topic, once each partition has three replicas in sync.
func (p plannedMoves) awaitWhole() map[string]placement {
	all := map[string]placement{}
	p.awaitAll("all partitions are whole", func(topic string, at placement) bool {
		all[topic] = at
		return at.Leader > 0 && len(at.Replicas) == 3 && len(at.ISR) == 3
	})
	return all
}

// reassign gives each partition the target that follows from its leader, its followers and the fourth broker.
func (p plannedMoves) reassign(target func(leader int32, followers []int32, spare int32) []int32) map[string][]int32 {
	targets := map[string][]int32{}
	var req kadm.AlterPartitionAssignmentsReq
	for topic, at := range p.awaitWhole() {
		followers := slices.DeleteFunc(slices.Clone(at.Replicas), func(id int32) bool { return id == at.Leader })
		spare := slices.DeleteFunc([]int32{1, 2, 3, 4}, func(id int32) bool { return slices.Contains(at.Replicas, id) })
		targets[topic] = target(at.Leader, followers, spare[0])
		req.Assign(topic, 0, targets[topic])
	}
	kit.Eventually(p.t, kit.ClusterTimeout, "the reassignments begin", func() bool {
		results, err := p.admin.AlterPartitionAssignments(p.t.Context(), req)
		return err == nil && results.Error() == nil
	})
	return targets
}

// electFirstOf waits until the first replica of each target is in sync, and has it lead.
func (p plannedMoves) electFirstOf(targets map[string][]int32) {
	p.awaitAll("the first replicas are in sync", func(topic string, at placement) bool {
		return at.Replicas[0] == targets[topic][0] && slices.Contains(at.ISR, at.Replicas[0])
	})
	for topic := range targets {
		kit.Eventually(p.t, kit.ClusterTimeout, "the first replica of "+topic+" is elected", func() bool {
			results, err := p.admin.ElectLeaders(p.t.Context(), kadm.ElectPreferredReplica, kadm.TopicsSet{topic: {0: {}}})
			return err == nil && isElected(results[topic][0].Err)
		})
	}
	p.awaitAll("the first replicas lead", func(topic string, at placement) bool { return at.Leader == targets[topic][0] })
}

func (p plannedMoves) electOthers() {
	for range 3 {
		p.electFirstOf(p.reassign(func(leader int32, followers []int32, _ int32) []int32 {
			return append(followers, leader)
		}))
	}
}

func (p plannedMoves) replaceLeaders() {
	targets := p.reassign(func(_ int32, followers []int32, spare int32) []int32 { return append(followers, spare) })
	p.awaitAll("the reassignments are complete", func(topic string, at placement) bool {
		return slices.Equal(at.Replicas, targets[topic])
	})
}

// cancelUnderAddedLeaders keeps the reassignments open with a fifth broker that is down.
func (p plannedMoves) cancelUnderAddedLeaders() {
	const absent = 5
	p.Add(map[string]string{"broker.rack": kit.Zone(absent)})
	p.Start(absent)
	p.stop(absent)
	targets := p.reassign(func(_ int32, followers []int32, spare int32) []int32 {
		return []int32{spare, absent, followers[0]}
	})
	p.electFirstOf(targets)
	for topic := range targets {
		kit.Eventually(p.t, kit.ClusterTimeout, "the reassignment of "+topic+" is cancelled", func() bool {
			results, err := p.admin.AlterPartitionAssignments(
				p.t.Context(),
				kadm.AlterPartitionAssignmentsReq{topic: {0: nil}},
			)
			return err == nil && (results.Error() == nil || errors.Is(results.Error(), kerr.NoReassignmentInProgress))
		})
	}
	for topic, at := range p.awaitWhole() {
		require.NotContains(p.t, at.Replicas, targets[topic][0])
	}
}

// steadyTransactions commits and aborts in turn on the topic "once". No transaction may fail.
type steadyTransactions struct {
	t         *testing.T
	cluster   *kit.Cluster
	worker    *kit.Workers
	stopped   atomic.Bool
	committed atomic.Int64
}

func startSteadyTransactions(t *testing.T, c *kit.Cluster) *steadyTransactions {
	s := &steadyTransactions{t: t, cluster: c, worker: kit.NewWorkers(t)}
	client := c.Client(
		kgo.DefaultProduceTopic("once"),
		kgo.TransactionalID("app"),
		kgo.TransactionTimeout(10*time.Minute),
	)
	s.worker.Go(func() {
		for ; !s.stopped.Load(); kit.Pause(20 * time.Millisecond) {
			kit.Transact(t, client, kgo.TryAbort, "aborted")
			kit.Transact(t, client, kgo.TryCommit, fmt.Sprint("committed-", s.committed.Load()))
			s.committed.Add(1)
		}
	})
	s.awaitProgress()
	return s
}

func (s *steadyTransactions) awaitProgress() {
	before := s.committed.Load()
	kit.Eventually(s.t, kit.ClusterTimeout, "a transaction commits", func() bool { return s.committed.Load() > before })
}

func (s *steadyTransactions) stopAndCheck() {
	s.stopped.Store(true)
	s.worker.Wait()
	require.Equal(s.t, kit.Numbered("committed", int(s.committed.Load())), readToEnd(s.t, s.cluster, "once", "end"))
}

// steadyQueue is a member of a share group that accepts each record of the topic "plain". A record may come again after
// a move, but not once its acceptance has been confirmed.
type steadyQueue struct {
	t         *testing.T
	cluster   *kit.Cluster
	admin     *kadm.Client
	delivered sync.Map    // by value
	refused   atomic.Bool // an acknowledgement of the present round has failed
}

func startSteadyQueue(t *testing.T, c *kit.Cluster, admin *kadm.Client) *steadyQueue {
	q, worker := &steadyQueue{t: t, cluster: c, admin: admin}, kit.NewWorkers(t)
	kit.Eventually(t, kit.ClusterTimeout, "the share group starts at 0", func() bool {
		resets, err := admin.AlterShareGroupOffsets(t.Context(), "workers", kadm.OffsetsList{{Topic: "plain"}}.Offsets())
		return err == nil && resets.Error() == nil
	})
	member := c.Client(kgo.ShareGroup("workers"), kgo.ConsumeTopics("plain"), kgo.FetchMaxWait(200*time.Millisecond),
		kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
			if results.Error() != nil {
				q.refused.Store(true)
			}
		}))
	worker.Go(func() { q.work(t.Context(), member) })
	return q
}

func (q *steadyQueue) work(ctx context.Context, member *kgo.Client) {
	confirmed := map[int64]bool{} // by offset
	for ; ctx.Err() == nil; kit.Pause(20 * time.Millisecond) {
		records := member.PollFetches(ctx).Records()
		q.refused.Store(false)
		for _, r := range records {
			assert.False(q.t, confirmed[r.Offset], "offset %d was delivered after its acceptance", r.Offset)
			q.delivered.Store(string(r.Value), true)
			r.Ack(kgo.AckAccept)
		}
		if member.FlushAcks(ctx) == nil && !q.refused.Load() {
			for _, r := range records {
				confirmed[r.Offset] = true
			}
		}
	}
}

// check requires that the queue drains, and has skipped no record.
func (q *steadyQueue) check() {
	values := readToEnd(q.t, q.cluster, "plain", "end")
	kit.Eventually(q.t, kit.ClusterTimeout, "the share group has accepted every record", func() bool {
		described, err := q.admin.DescribeShareGroupOffsets(q.t.Context(), "workers")
		return err == nil && described["workers"].Offsets["plain"][0].StartOffset > int64(len(values))
	})
	for _, value := range values {
		_, ok := q.delivered.Load(value)
		require.True(q.t, ok, "the share group skipped %s", value)
	}
}
