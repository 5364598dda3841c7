package cost

import (
	"context"
	"crypto/rand"
	"fmt"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

const (
	drainTopic      = "drained"
	drainPartitions = 12
	drainedBroker   = 4
)

// BenchmarkDrain empties one of four brokers, which has three quarters of a topic with
// three replicas. Latency compares a producer's p99 with and without a drain at the
// default rate. Tiered times the drain of a topic that is 95 % in the tier. It needs 13 GiB
// of disk. With -short it only shows that it works.
//
//	go test -run '^$' -bench Drain -benchtime 1x ./integration/cost
func BenchmarkDrain(b *testing.B) {
	size, rounds := int64(3<<30), 3
	if testing.Short() {
		size, rounds = 96<<20, 1
	}
	b.Run("Latency", func(b *testing.B) {
		d := startDrained(b, map[string]string{"log.remote.storage.enable": "false"})
		d.fill(size/3, nil)
		for range rounds {
			alone := d.p99While(func() { kit.Pause(loadTime * time.Duration(rounds)) })
			draining := d.p99While(func() { d.figures.note("drain-s", d.drain()) })
			d.figures.note("alone-p99-ms", alone)
			d.figures.note("draining-p99-ms", draining)
			d.figures.note("p99-ratio", draining/alone)
			d.refill()
		}
		d.figures.report(b)
	})
	b.Run("Tiered", func(b *testing.B) {
		d := startDrained(b, map[string]string{
			"remote.store.url":                    "file://" + b.TempDir(),
			"remote.log.manager.task.interval.ms": "200",
			"log.retention.check.interval.ms":     "200",
			"log.initial.task.delay.ms":           "0",
			"log.segment.delete.delay.ms":         "0",
		})
		percent := size / drainPartitions / 100
		d.fill(size, map[string]*string{
			"remote.storage.enable":  new("true"),
			"internal.segment.bytes": new(fmt.Sprint(percent)),
			"local.retention.bytes":  new(fmt.Sprint(percent * 9 / 2)),
		})
		held := float64(size) * 3 / 4
		kit.Eventually(b, kit.ClusterTimeout, "the tier has the records", func() bool { return d.localBytes() < 0.06*held })
		d.figures.note("local-%", 100*d.localBytes()/held)
		for range rounds {
			d.figures.note("unthrottled-s", d.drain("--rate", "0"))
			d.refill()
			d.figures.note("default-rate-s", d.drain())
			d.refill()
		}
		d.figures.report(b)
	})
}

// drained is a cluster of four brokers.
type drained struct {
	trio
	admin   *kadm.Client
	cluster *kit.Cluster
}

func startDrained(b *testing.B, set map[string]string) *drained {
	c := kit.NewCluster(b, 3, set)
	c.Add(nil)
	c.Start()
	d := &drained{trio: trio{B: b, addrs: c.Addrs(), figures: figures{}}, cluster: c}
	d.admin = kadm.NewClient(d.client())
	b.Cleanup(d.admin.Close)
	return d
}

func (d *drained) producer(opts ...kgo.Opt) *kgo.Client {
	return d.client(append(opts, kgo.DefaultProduceTopic(drainTopic), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.UnknownTopicRetries(-1),
		kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }))...)
}

// fill creates the topic with that many bytes.
func (d *drained) fill(bytes int64, configs map[string]*string) {
	_, err := d.admin.CreateTopic(d.Context(), drainPartitions, 3, configs, drainTopic)
	require.NoError(d, err)
	producer := d.producer(kgo.MaxBufferedBytes(64<<20),
		kgo.ProducerBatchMaxBytes(int32(min(1e6, max(32<<10, bytes/drainPartitions/200)))))
	defer producer.Close()
	value := make([]byte, 16<<10)
	_, _ = rand.Read(value)
	sent := kgo.AbortingFirstErrPromise(producer)
	for i := range bytes / int64(len(value)) {
		producer.Produce(d.Context(), &kgo.Record{Partition: int32(i % drainPartitions), Value: value}, sent.Promise())
	}
	require.NoError(d, sent.Err())
	kit.Run("sync")
}

func (d *drained) localBytes() float64 {
	dirs, err := d.admin.DescribeBrokerLogDirs(d.Context(), drainedBroker, nil)
	require.NoError(d, err)
	return float64(dirs.Size())
}

func (d *drained) command(args ...string) {
	out, stderr, code := d.cluster.Node(1).CLI("", append([]string{"cluster"}, args...)...)
	require.Zero(d, code, out+stderr)
}

// drain returns the seconds that the command took.
func (d *drained) drain(flags ...string) float64 {
	began := time.Now()
	d.command(append([]string{"drain", fmt.Sprint(drainedBroker)}, flags...)...)
	return time.Since(began).Seconds()
}

// refill gives the drained broker its share again.
func (d *drained) refill() {
	d.command("drain", fmt.Sprint(drainedBroker), "--cancel")
	d.command("rebalance", "--execute", "--rate", "0")
	kit.Run("sync")
}

// p99While sends 1,000 records of 1 KiB a second to all partitions while work runs. It
// returns the 99th percentile of the milliseconds until their acknowledgement.
func (d *drained) p99While(work func()) float64 {
	producer, value := d.producer(kgo.ProducerLinger(0)), make([]byte, 1<<10)
	defer producer.Close()
	for p := range int32(drainPartitions) { // opens the connections
		require.NoError(d, producer.ProduceSync(d.Context(), &kgo.Record{Partition: p}).FirstErr())
	}
	var mu sync.Mutex
	var waits []float64
	working, stop := context.WithCancel(d.Context())
	defer stop()
	sender := kit.NewWorkers(d)
	sender.Go(func() {
		for i, began := 0, time.Now(); working.Err() == nil; i++ {
			kit.Pause(time.Duration(i)*time.Millisecond - time.Since(began))
			sent := time.Now()
			producer.Produce(d.Context(), &kgo.Record{Partition: int32(i % drainPartitions), Value: value},
				func(_ *kgo.Record, err error) {
					mu.Lock()
					defer mu.Unlock()
					waits = append(waits, time.Since(sent).Seconds()*1000)
					if err != nil {
						d.Error(err)
					}
				})
		}
	})
	work()
	stop()
	sender.Wait()
	require.NoError(d, producer.Flush(d.Context()))
	mu.Lock()
	defer mu.Unlock()
	slices.Sort(waits)
	return waits[len(waits)*99/100]
}
