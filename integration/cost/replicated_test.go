package cost

import (
	"context"
	"encoding/binary"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/broker/storage/recordbatch"
	"strandline/integration/kit"
)

const (
	// A round runs each of the four loads once.
	replicatedRounds = 4
	// A load ends at the first of these bounds.
	loadTime, loadBytes = 3 * time.Second, 500e6
)

// trio is a cluster of three brokers. Node i is at index i-1.
type trio struct {
	*testing.B
	addrs   []string
	pids    []int
	figures figures
}

// BenchmarkReplicated measures three brokers at replication factor 3 and acks=all. It reports
// throughput, latency and CPU time for batches of 16 KiB, and the time from send to delivery.
// With -short it runs one round.
//
//	go test -run '^$' -bench Replicated -benchtime 1x ./integration/cost
func BenchmarkReplicated(b *testing.B) {
	t := startTrio(b)
	one, many := t.topic("one", 1), t.topic("many", 6)
	t.topic("stream", 1)
	var streamed int64
	for range roundsOf(replicatedRounds) {
		t.flood("one", one, 1)
		t.flood("many", many, 50)
		for _, perSecond := range []int{1000, 20_000} {
			streamed += t.stream("stream", streamed, perSecond)
		}
	}
	t.figures.report(b)
}

func startTrio(b *testing.B) *trio {
	t := &trio{B: b, figures: figures{}}
	for _, n := range kit.StartCluster(b, 3, map[string]string{"log.remote.storage.enable": "false"}).Nodes {
		t.addrs = append(t.addrs, n.Addr)
		t.pids = append(t.pids, n.Pid())
	}
	return t
}

func (t *trio) client(opts ...kgo.Opt) *kgo.Client {
	client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(t.addrs...), kgo.MetadataMinAge(100*time.Millisecond))...)
	require.NoError(t, err)
	return client
}

// topic creates a topic and returns the addresses of its partitions' leaders.
func (t *trio) topic(name string, partitions int32) (leaders []string) {
	client := t.client()
	defer client.Close()
	// With a minimum of 3, a follower that leaves the ISR fails the benchmark.
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, 3,
		map[string]*string{"min.insync.replicas": new("3")}, name)
	require.NoError(t, err)
	for p := range partitions {
		kit.Eventually(t, kit.ClusterTimeout, "the partition is led", func() bool {
			for _, addr := range t.addrs {
				conn := kit.Dial(t, addr)
				req := kit.Fetch(10, name, p, 0, 1) // followers refuse this version
				req.MaxWaitMillis = 0
				code := conn.Call(req).(*kmsg.FetchResponse).Topics[0].Partitions[0].ErrorCode
				_ = conn.Close()
				if code == 0 {
					leaders = append(leaders, addr)
					return true
				}
			}
			return false
		})
	}
	return leaders
}

func (t *trio) cpu() time.Duration { return processCPU(t, t.pids...) }

// flood produces as fast as the cluster acknowledges.
func (t *trio) flood(topic string, leaders []string, conns int) {
	p := rawProducer{
		topic:       topic,
		batch:       batch(150, recordbatch.Options{}),
		connections: conns,
		lasting:     loadTime,
		bytesMax:    loadBytes,
	}
	defer prepareLoad(t, 4*loadBytes)()
	before := t.cpu()
	all, took, err := p.run(leaders)
	require.NoError(t, err)
	cpu := t.cpu() - before
	gigabytes := float64(len(all)*len(p.batch)) / 1e9
	t.figures.note(fmt.Sprintf("%dconn-MB/s", conns), 1000*gigabytes/took.Seconds())
	t.figures.note(fmt.Sprintf("%dconn-p99-ms", conns), all[len(all)*99/100])
	t.figures.note(fmt.Sprintf("%dconn-CPU-s/GB", conns), cpu.Seconds()/gigabytes)
	kit.Run("sync") // its dirty pages do not fall into the next load
}

// stream sends records of 100 B at a fixed rate and returns their number.
func (t *trio) stream(topic string, from int64, perSecond int) int64 {
	records := perSecond * int(loadTime/time.Second)
	// The buffer holds every record, so a stall counts for each one that it delays.
	producer := t.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(records))
	defer producer.Close()
	consumer := t.client(kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().At(from)}}))
	defer consumer.Close()
	ctx, cancel := context.WithTimeout(t.Context(), kit.ClusterTimeout)
	defer cancel()
	// One record opens the connections before the clock starts.
	require.NoError(t, producer.ProduceSync(ctx, &kgo.Record{}).FirstErr())
	require.NoError(t, consumer.PollFetches(ctx).Err())
	start := time.Now()
	go func() {
		for i := 0; i < records && ctx.Err() == nil; i++ {
			if wait := time.Duration(i)*time.Second/time.Duration(perSecond) - time.Since(start); wait > 0 {
				kit.Pause(wait)
			}
			value := make([]byte, 100)
			binary.BigEndian.PutUint64(value, uint64(time.Since(start)))
			producer.Produce(ctx, &kgo.Record{Value: value}, nil)
		}
	}()
	late := make([]float64, 0, records)
	for len(late) < records {
		fetches := consumer.PollFetches(ctx)
		require.NoError(t, fetches.Err())
		fetches.EachRecord(func(r *kgo.Record) {
			late = append(late, (time.Since(start)-time.Duration(binary.BigEndian.Uint64(r.Value))).Seconds()*1000)
		})
	}
	slices.Sort(late)
	t.figures.note(fmt.Sprintf("%d/s-p50-ms", perSecond), late[records/2])
	t.figures.note(fmt.Sprintf("%d/s-p99-ms", perSecond), late[records*99/100])
	return int64(records + 1)
}
