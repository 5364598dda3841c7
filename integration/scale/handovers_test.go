package scale

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const (
	// busyLeader leads every partition before each step.
	busyLeader = 3
	// probedPartitions each get a write every probePace.
	probedPartitions = 20
	probePace        = 20 * time.Millisecond
)

// BenchmarkHandovers moves SCALE_PARTITIONS leaders of one broker, beside the previous release. For each step it
// prints the time, how long writes waited, and how many got another offset than was due, because a record was lost or
// doubled.
//
//	go test -v -run '^$' -bench Handovers -benchtime 1x -timeout 60m ./integration/scale
func BenchmarkHandovers(b *testing.B) {
	earlier, ok := kit.EarlierBuild(b, kit.PreviousRelease)
	require.True(b, ok, "run git fetch --unshallow")
	rows, drains := newTable(), map[string]time.Duration{}
	for _, build := range []struct{ name, binary string }{{"previous", earlier}, {"this", ""}} {
		b.Run(build.name, func(b *testing.B) {
			h := startHandovers(b, build.binary)
			h.put = func(row, text string) { rows.put(row, build.name, text) }
			drains[build.name] = h.run()
		})
	}
	if len(drains) == 2 {
		rows.put("drain: time", "ratio", fmt.Sprintf("%.2f", drains["this"].Seconds()/drains["previous"].Seconds()))
	}
	fmt.Printf("A wait is the longest of one partition: first the worst partition's, then the median one's.\n%v", rows)
}

// handovers is a cluster of one build, whose leaders move under writes.
type handovers struct {
	largeCluster
	binary string
	admin  *kadm.Client
	put    func(row, text string)
}

func startHandovers(b *testing.B, binary string) *handovers {
	c := limitedCluster(b, largeClusterOpenFiles)
	for _, s := range c.Nodes {
		s.Build = binary
		s.Set("auto.leader.rebalance.enable", "false")
	}
	c.Start()
	const perTopic = 50
	l := &life{
		fleet: newFleet(b, c.Addrs(), setting(b, "SCALE_PARTITIONS", 10_000)/perTopic, perTopic),
		nodes: slices.Clone(c.Nodes),
	}
	admin := kadm.NewClient(c.Client(kgo.RequestTimeoutOverhead(time.Minute)))
	admin.SetTimeoutMillis(60_000)
	return &handovers{largeCluster: largeCluster{l, c}, binary: binary, admin: admin}
}

// run returns the time of the drain.
func (h *handovers) run() time.Duration {
	h.create(partitionsPerRequest / h.perTopic)
	h.awaitInSync(3)
	h.written = h.spread(h.topics * h.perTopic / 10)
	h.write(h.written, 1000)
	h.prefer(busyLeader, h.all())
	h.elect(h.all())

	h.probe("no move", func() { kit.Pause(3 * time.Second) })
	one := h.all()[:1]
	h.prefer(1, one)
	h.probe("election of one", func() { h.elect(one) })
	h.prefer(busyLeader, one)
	h.elect(one)

	h.probe("stop", func() { stop(h.cluster.Node(busyLeader)) })
	h.cluster.Node(busyLeader).Spawn()
	h.awaitReady()
	h.awaitInSync(3)
	h.probe("election of all", func() { h.elect(h.all()) })

	fourth := h.cluster.Add(map[string]string{"auto.leader.rebalance.enable": "false"})
	fourth.Build = h.binary
	fourth.LimitOpenFiles(largeClusterOpenFiles)
	fourth.Spawn()
	h.awaitReady()
	h.nodes = append(h.nodes, fourth)
	return h.probe("drain", func() { h.command(fmt.Sprint("cluster drain ", busyLeader)) })
}

// prefer makes a broker the first replica of some partitions.
func (h *handovers) prefer(first int32, parts []partitionID) {
	var req kadm.AlterPartitionAssignmentsReq
	for _, p := range parts {
		others := []int32{first%3 + 1, (first+1)%3 + 1}
		req.Assign(p.topic, p.partition, []int32{first, others[p.partition%2], others[1-p.partition%2]})
	}
	results, err := h.admin.AlterPartitionAssignments(h.t.Context(), req)
	require.NoError(h.t, err)
	require.NoError(h.t, results.Error())
}

// elect repeats a preferred election until the first replica of each partition leads.
func (h *handovers) elect(parts []partitionID) {
	var set kadm.TopicsSet
	for _, p := range parts {
		set.Add(p.topic, p.partition)
	}
	kit.Eventually(h.t, waitTimeout, "the preferred replicas lead", func() bool {
		results, err := h.admin.ElectLeaders(h.t.Context(), kadm.ElectPreferredReplica, set)
		for _, topic := range results {
			for _, r := range topic {
				if r.Err != nil && !errors.Is(r.Err, kerr.ElectionNotNeeded) {
					err = r.Err
				}
			}
		}
		if err != nil {
			h.t.Log("repeating the election after:", err)
		}
		return err == nil
	})
}

// probe runs a step while some partitions get writes, enters what those saw, and returns the step's time.
func (h *handovers) probe(step string, work func()) time.Duration {
	h.awaitInSync(3)
	kit.Eventually(h.t, waitTimeout, "the brokers are quiet", func() bool {
		c := h.measure(func() { kit.Pause(2 * time.Second) })
		return c.cpu < c.wall/2
	})
	ctx, cancel := context.WithCancel(h.t.Context())
	defer cancel()
	var probes []*writeProbe
	writers := kit.NewWorkers(h.t)
	for _, id := range h.spread(probedPartitions) {
		p := &writeProbe{t: h.t, id: id, addrs: h.cluster.Addrs(), leader: h.leaders[id]}
		p.next = p.write() + 1
		probes = append(probes, p)
		writers.Go(func() { p.run(ctx) })
	}
	took := h.measure(work).wall
	kit.Pause(2 * time.Second) // a new leader may still be taking its roles
	cancel()
	writers.Wait()
	var waits []time.Duration
	misplaced := 0
	for _, p := range probes {
		waits = append(waits, p.longest)
		misplaced += p.misplaced
	}
	slices.Sort(waits)
	h.put(step+": time", fmt.Sprintf("%.2f s", took.Seconds()))
	h.put(
		step+": wait",
		fmt.Sprintf("%d ms, %d ms", slices.Max(waits).Milliseconds(), waits[len(waits)/2].Milliseconds()),
	)
	h.put(step+": lost or doubled", fmt.Sprint(misplaced))
	return took
}

// writeProbe writes to one partition with acks=all and without idempotence, on a connection of its own.
type writeProbe struct {
	t      testing.TB
	id     partitionID
	addrs  []string // of the brokers, by id
	leader string
	conn   *kit.Raw

	next      int64         // the offset that is due
	longest   time.Duration // from a write's first attempt until its acknowledgement
	misplaced int
}

func (p *writeProbe) run(ctx context.Context) {
	defer func() { _ = p.conn.Close() }()
	for ; ctx.Err() == nil; kit.Pause(probePace) {
		began := time.Now()
		offset := p.write()
		p.longest = max(p.longest, time.Since(began))
		if offset != p.next {
			p.misplaced++
		}
		p.next = offset + 1
	}
}

// write sends a record until it is acknowledged, and returns its offset. It follows the hint in a refusal, and asks the
// next broker after a broken connection.
func (p *writeProbe) write() int64 {
	b := recordbatch.NewBuilder(recordbatch.Options{})
	b.Add(time.Now().UnixMilli(), nil, []byte("probe"))
	req := kit.Produce(11, p.id.topic, p.id.partition, b.Build())
	for began := time.Now(); ; {
		require.Less(p.t, time.Since(began), waitTimeout, "%v takes no write", p.id)
		answer, err := p.send(req)
		at := slices.Index(p.addrs, p.leader)
		switch hint := int(answer.CurrentLeader.LeaderID); {
		case err != nil:
			p.turnTo(p.addrs[(at+1)%len(p.addrs)])
		case answer.ErrorCode == 0:
			return answer.BaseOffset
		case hint > 0 && hint != at+1:
			p.turnTo(p.addrs[hint-1])
		}
		kit.Pause(5 * time.Millisecond)
	}
}

func (p *writeProbe) send(req *kmsg.ProduceRequest) (answer kmsg.ProduceResponseTopicPartition, err error) {
	if p.conn == nil {
		if p.conn, err = kit.TryDial(p.t, p.leader); err != nil {
			return answer, err
		}
	}
	resp, err := p.conn.Try(req)
	if err != nil {
		return answer, err
	}
	return resp.(*kmsg.ProduceResponse).Topics[0].Partitions[0], nil
}

func (p *writeProbe) turnTo(addr string) {
	if p.conn != nil {
		_ = p.conn.Close()
	}
	p.conn, p.leader = nil, addr
}
