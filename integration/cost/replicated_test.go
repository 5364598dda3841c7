package cost

import (
	"bufio"
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"net"
	"os"
	"slices"
	"sync"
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
	// A round runs each of the four loads once.
	replicatedTurns, replicatedRounds, jvmWarmRounds = 2, 2, 4
	// A load ends at the first of these bounds.
	loadTime, loadBytes = 3 * time.Second, 500e6
	requestsInFlight    = 5
)

// trio is a cluster of three brokers. Node i is at index i-1.
type trio struct {
	*testing.B
	addrs   []string
	pids    []int
	figures *peer
}

// BenchmarkReplicated compares three brokers with three of Apache Kafka, at replication
// factor 3 and acks=all. Only one cluster runs at a time. It reports throughput, latency
// and CPU time for batches of 16 KiB, and the time from send to delivery. With -short
// it runs one cold round, which only shows that it works.
//
//	go test -run '^$' -bench Replicated -benchtime 1x ./integration/cost
func BenchmarkReplicated(b *testing.B) {
	triosInTurns(b, (*trio).turn)
	b.Run("DiskAlone", threeCopies)
}

// threeCopies writes and syncs three files at once, without a network or a broker. No
// cluster on this one disk can sustain a higher rate.
func threeCopies(b *testing.B) {
	t, disk := trio{B: b}, &peer{figures: map[string][]float64{}}
	block, dir := bytes.Repeat(batch(150, recordbatch.Options{}), 16), b.TempDir()
	for range replicatedTurns * replicatedRounds {
		release := prepareLoad(b, 4*loadBytes)
		start, writers := time.Now(), kit.NewWorkers(b)
		for range 3 {
			writers.Go(func() {
				f, err := os.CreateTemp(dir, "")
				for n := 0; err == nil && n < loadBytes; n += len(block) {
					_, err = f.Write(block)
				}
				require.NoError(b, errors.Join(err, f.Sync(), f.Close()))
			})
		}
		writers.Wait()
		disk.note("MB/s", loadBytes/1e6/time.Since(start).Seconds())
		release()
	}
	t.report(disk)
}

// triosInTurns calls run on a new cluster of each kind in turn.
func triosInTurns(b *testing.B, run func(t *trio, p *peer, warm, rounds int)) {
	ours, kafka := &peer{name: "Strandline", figures: map[string][]float64{}}, &peer{name: "Kafka", figures: map[string][]float64{}}
	turns, rounds, warm := replicatedTurns, replicatedRounds, jvmWarmRounds
	if testing.Short() {
		turns, rounds, warm = 1, 1, 0
	}
	for turn := range turns {
		b.Run(fmt.Sprint(ours.name, turn+1), func(b *testing.B) {
			t := trio{B: b}
			for _, n := range kit.StartCluster(b, 3, map[string]string{"log.remote.storage.enable": "false"}).Nodes {
				t.addrs, t.pids = append(t.addrs, n.Addr), append(t.pids, n.Pid())
			}
			run(&t, ours, 0, rounds)
		})
		b.Run(fmt.Sprint(kafka.name, turn+1), func(b *testing.B) {
			t := trio{B: b}
			for _, n := range kit.StartKafkaCluster(b, 3, "1G") {
				t.addrs, t.pids = append(t.addrs, n.Addr), append(t.pids, n.Pid())
			}
			run(&t, kafka, warm, rounds)
		})
	}
}

// turn runs rounds and reports the medians of all of p's rounds so far.
func (t *trio) turn(p *peer, warm, rounds int) {
	one, many := t.topic("one", 1), t.topic("many", 6)
	t.topic("stream", 1)
	var streamed int64
	for round := range warm + rounds {
		t.figures = p
		if round < warm {
			t.figures = &peer{figures: map[string][]float64{}}
		}
		t.flood("one", one, 1)
		t.flood("many", many, 50)
		for _, perSecond := range []int{1000, 20_000} {
			streamed += t.stream("stream", streamed, perSecond)
		}
	}
	t.report(p)
}

func (t *trio) report(p *peer) {
	t.ReportMetric(0, "ns/op")
	for _, unit := range slices.Sorted(maps.Keys(p.figures)) {
		all := slices.Sorted(slices.Values(p.figures[unit]))
		t.Logf("%s: %.2f", unit, p.figures[unit])
		t.ReportMetric((all[(len(all)-1)/2]+all[len(all)/2])/2, unit)
	}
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
	_, err := kadm.NewClient(client).CreateTopic(t.Context(), partitions, 3, map[string]*string{"min.insync.replicas": kmsg.StringPtr("3")}, name)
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

func (t *trio) cpu() (sum time.Duration) {
	for _, pid := range t.pids {
		sum += servingCPU(t, pid)
	}
	return sum
}

// flood produces as fast as the cluster acknowledges.
func (t *trio) flood(topic string, leaders []string, conns int) {
	records := batch(150, recordbatch.Options{})
	latencies, errs := make([][]float64, conns), make([]error, conns)
	var clients sync.WaitGroup
	defer prepareLoad(t, 4*loadBytes)()
	start, cpu := time.Now(), t.cpu()
	for i := range conns {
		req := kit.Produce(8, topic, int32(i%len(leaders)), records)
		req.Acks = -1
		clients.Go(func() { latencies[i], errs[i] = pipeline(leaders[i%len(leaders)], req, loadBytes/len(records)/conns) })
	}
	clients.Wait()
	took, cpu := time.Since(start), t.cpu()-cpu
	require.NoError(t, errors.Join(errs...))
	all := slices.Sorted(slices.Values(slices.Concat(latencies...)))
	gigabytes := float64(len(all)*len(records)) / 1e9
	t.figures.note(fmt.Sprintf("%dconn-MB/s", conns), 1000*gigabytes/took.Seconds())
	t.figures.note(fmt.Sprintf("%dconn-p99-ms", conns), all[len(all)*99/100])
	t.figures.note(fmt.Sprintf("%dconn-CPU-s/GB", conns), cpu.Seconds()/gigabytes)
	kit.Run("sync") // its dirty pages do not fall into the next load
}

// pipeline sends a request up to count times and returns the latencies in ms.
func pipeline(addr string, req *kmsg.ProduceRequest, count int) (latencies []float64, err error) {
	conn, err := net.Dial("tcp", addr)
	if err != nil {
		return nil, err
	}
	defer conn.Close()
	start := time.Now()
	_ = conn.SetDeadline(start.Add(kit.ClusterTimeout))
	frame, reader, resp := kmsg.NewRequestFormatter().AppendRequest(nil, req, 0), bufio.NewReader(conn), kmsg.ProduceResponse{Version: req.Version}
	var sent []time.Time
	for buffer := make([]byte, 4096); ; {
		for len(sent) < min(len(latencies)+requestsInFlight, count) && time.Since(start) < loadTime {
			sent = append(sent, time.Now())
			if _, err := conn.Write(frame); err != nil {
				return nil, err
			}
		}
		if len(latencies) == len(sent) {
			return latencies, nil
		}
		if _, err := io.ReadFull(reader, buffer[:8]); err != nil {
			return nil, err
		}
		body := buffer[:binary.BigEndian.Uint32(buffer)-4]
		if _, err := io.ReadFull(reader, body); err != nil {
			return nil, err
		}
		if err := resp.ReadFrom(body); err != nil {
			return nil, err
		}
		if err := kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode); err != nil {
			return nil, err
		}
		latencies = append(latencies, time.Since(sent[len(latencies)]).Seconds()*1000)
	}
}

// stream sends records of 100 B at a fixed rate and returns their number.
func (t *trio) stream(topic string, from int64, perSecond int) int64 {
	records := perSecond * int(loadTime/time.Second)
	// The buffer holds every record, so a stall counts for each one that it delays.
	producer := t.client(kgo.DefaultProduceTopic(topic), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(records))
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
				<-time.After(wait)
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
