package cost

import (
	"context"
	"encoding/binary"
	"fmt"
	"maps"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

const (
	zonePartitions = 64
	// A batch of 16 KiB holds 16 records.
	zoneBatchBytes, zoneBatchRecords, zoneRecordBytes = 16 << 10, 16, 1000
	zoneBytesPerSecond                                = 10 * mib
	// tunedLinger spreads a producer's five requests in flight over the time that one takes.
	tunedLinger = 100 * time.Millisecond
	// untiered keeps the uploads of one load out of the next load's requests.
	untiered = "remote.storage.enable=false"
)

// farStore is about as slow as S3 with objects of a megabyte.
var farStore = distant.Link{
	Delay:          50 * time.Millisecond,
	PutDelay:       150 * time.Millisecond,
	BytesPerSecond: distant.Cloud.BytesPerSecond,
}

// TestBucketTopicStaysInItsZones counts the bytes on every socket between two zones.
func TestBucketTopicStaysInItsZones(t *testing.T) {
	// On a busy machine, bundles are small and late. Neither may send them direct here.
	z := startZones(t, map[string]string{
		"bucket.write.min.bytes":       "0",
		"bucket.write.timeout.ms":      "20000",
		"bucket.write.adaptive.enable": "false",
	})
	ordinary, bucket := z.steady("direct", 2*time.Second), z.steady("bucket", 2*time.Second)
	t.Logf("bytes between zones for each byte written: %.4f, and %.4f for an ordinary topic",
		bucket.crossedShare(), ordinary.crossedShare())
	require.Greater(t, ordinary.crossedShare(), 2.6, "two copies, and two thirds of the producers' bytes")
	require.InEpsilon(t, ordinary.crossedShare(), ordinary.metered/float64(ordinary.written.Load()), 0.05,
		"the brokers' meter")
	require.LessOrEqual(t, bucket.crossedShare(), 0.05*ordinary.crossedShare())
}

// BenchmarkBucket compares a bucket topic with an ordinary one, on three brokers in three zones
// behind a distant store. It then finds the highest rate of tuned producers.
//
//	make bench-bucket
func BenchmarkBucket(b *testing.B) {
	const lasting, flooding = 25 * time.Second, 6 * time.Second
	z := startZones(b, nil)
	crossed := map[string]float64{}
	for _, path := range []string{"direct", "bucket"} {
		b.Run(path, func(b *testing.B) {
			defer prepareLoad(b, 4*zoneBytesPerSecond*int(lasting.Seconds()))()
			r := z.in(b).steady(path, lasting)
			crossed[path] = r.crossedShare()
			r.report(b)
			r.reportBill(b, zoneBytesPerSecond, r.crossedShare())
			if path == "bucket" && crossed["direct"] > 0 {
				b.ReportMetric(100*crossed["bucket"]/crossed["direct"], "%-of-direct")
			}
		})
	}
	for _, requestMiB := range []int32{1, 4} {
		b.Run(fmt.Sprintf("tuned-%dMiB", requestMiB), func(b *testing.B) {
			defer prepareLoad(b, 2<<30)()
			z.in(b).flood(requestMiB*mib, flooding).report(b)
		})
	}
}

// zones is a cluster with one broker in each zone, and the counts of its sockets. Brokers reach
// each other through proxies. Clients count their own sockets.
type zones struct {
	t       testing.TB
	cluster *kit.Cluster
	links   *kit.Links
	store   *distant.Store
	// clientBytes have passed between a client and the broker of another zone.
	clientBytes *atomic.Int64
}

func startZones(t testing.TB, set map[string]string) zones {
	z := zones{t: t, links: kit.NewLinks(t), store: distant.Start(t), clientBytes: new(atomic.Int64)}
	all := z.store.Properties()
	all["replica.selector.class"] = "org.apache.kafka.common.replica.RackAwareReplicaSelector"
	maps.Copy(all, set)
	z.cluster = kit.NewClusterOn(t, z.links, 3, all).InZones()
	z.cluster.Start()
	return z
}

func (z zones) in(t testing.TB) zones {
	z.t = t
	return z
}

// countedConn adds the bytes of both directions to a sum.
type countedConn struct {
	net.Conn
	sum *atomic.Int64
}

func (c countedConn) Read(p []byte) (int, error) {
	n, err := c.Conn.Read(p)
	c.sum.Add(int64(n))
	return n, err
}

func (c countedConn) Write(p []byte) (int, error) {
	n, err := c.Conn.Write(p)
	c.sum.Add(int64(n))
	return n, err
}

// client returns a client in the zone of a broker. With client.rack, it reads an ordinary topic
// in its zone too.
func (z zones) client(home int32, opts ...kgo.Opt) *kgo.Client {
	return z.cluster.Client(append(opts, kgo.ClientID("zone="+kit.Zone(home)), kgo.Rack(kit.Zone(home)),
		kgo.Dialer(func(ctx context.Context, network, addr string) (net.Conn, error) {
			id := int32(slices.Index(z.cluster.Addrs(), addr) + 1)
			conn, err := new(net.Dialer).DialContext(ctx, network, z.cluster.Site(id).BindClient)
			if err != nil || id == home {
				return conn, err
			}
			return countedConn{conn, z.clientBytes}, nil
		}))...)
}

// totals are counts since the cluster's start.
type totals struct {
	// Bytes between zones. A connection to a proxy from an unknown sender counts as between brokers.
	betweenBrokers, ofClients int64
	// metered is the brokers' own count of those bytes, and direct that of the bytes without a bundle.
	metered, direct float64
	cpu             time.Duration
}

func (z zones) totals() totals {
	sum := totals{ofClients: z.clientBytes.Load()}
	for from := range int32(4) {
		for to := range int32(4) {
			if from != to {
				sum.betweenBrokers += z.links.Carried(from, to)
			}
		}
	}
	for _, s := range z.cluster.Nodes {
		sum.metered += s.Metric("strandline_zone_bytes_total")
		sum.direct += s.Metric("strandline_bucket_direct_bytes_total")
		sum.cpu += kit.ProcessOf(z.t, s.Pid()).CPU
	}
	return sum
}

// samples collects latencies from many goroutines.
type samples struct {
	mu  sync.Mutex
	all []time.Duration
}

func (s *samples) add(d time.Duration) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.all = append(s.all, d)
}

func (s *samples) report(b *testing.B, name string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	slices.Sort(s.all)
	if len(s.all) > 0 {
		b.ReportMetric(s.all[len(s.all)/2].Seconds()*1000, name+"-p50-ms")
		b.ReportMetric(s.all[len(s.all)*99/100].Seconds()*1000, name+"-p99-ms")
	}
}

// zoneRun is one load and its results. It is also the hook of the load's producers.
type zoneRun struct {
	totals
	store   distant.Counts
	took    time.Duration
	measure atomic.Bool
	// written is the size of the acknowledged batches.
	written, batches atomic.Int64
	// request is the time of a Produce on the wire. The other two count from a record's planned send.
	request, acknowledged, delivered samples
}

func (r *zoneRun) OnBrokerE2E(_ kgo.BrokerMetadata, key int16, e kgo.BrokerE2E) {
	if key == kmsg.Produce.Int16() && r.measure.Load() {
		r.request.add(e.DurationE2E())
	}
}

func (r *zoneRun) OnProduceBatchWritten(_ kgo.BrokerMetadata, _ string, _ int32, m kgo.ProduceBatchMetrics) {
	const batchHeaderBytes = 61
	if r.measure.Load() {
		r.written.Add(int64(m.CompressedBytes + batchHeaderBytes))
		r.batches.Add(1)
	}
}

func (r *zoneRun) crossedShare() float64 {
	return float64(r.betweenBrokers+r.ofClients) / float64(r.written.Load())
}

// producers returns one producer for each zone. Each has written a record to every partition.
func (z zones) producers(r *zoneRun, topic string, opts ...kgo.Opt) (all []*kgo.Client) {
	workers := kit.NewWorkers(z.t)
	for id := int32(1); id <= 3; id++ {
		producer := z.client(id, append(opts, kgo.DefaultProduceTopic(topic),
			kgo.RecordPartitioner(kgo.ManualPartitioner()),
			kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MaxBufferedRecords(1<<20), kgo.WithHooks(r))...)
		all = append(all, producer)
		workers.Go(func() {
			var records []*kgo.Record
			for p := range int32(zonePartitions) {
				records = append(records, &kgo.Record{Partition: p})
			}
			require.NoError(z.t, producer.ProduceSync(z.t.Context(), records...).FirstErr())
		})
	}
	workers.Wait()
	return all
}

// measure runs load for each zone at once, and fills in r.
func (z zones) measure(r *zoneRun, load func(zone int, start time.Time)) {
	z.store.Reset(farStore)
	r.measure.Store(true)
	before, start, workers := z.totals(), time.Now(), kit.NewWorkers(z.t)
	for zone := range 3 {
		workers.Go(func() { load(zone, start) })
	}
	workers.Wait()
	r.took, r.store = time.Since(start), z.store.Counts()
	after := z.totals()
	r.totals = totals{
		after.betweenBrokers - before.betweenBrokers, after.ofClients - before.ofClients,
		after.metered - before.metered, after.direct - before.direct, after.cpu - before.cpu,
	}
}

// steady writes 10 MiB/s to a new topic. Each zone has a producer that writes to all partitions
// in turn, and a consumer that reads a third of them.
func (z zones) steady(path string, lasting time.Duration) *zoneRun {
	z.cluster.CreateTopic(path, zonePartitions, 3, "write.path="+path, untiered)
	r, linger := new(zoneRun), time.Duration(0)
	if path == "bucket" {
		linger = tunedLinger
	}
	producers := z.producers(r, path, kgo.ProducerLinger(linger), kgo.ProducerBatchMaxBytes(zoneBatchBytes))
	ctx, cancel := context.WithTimeout(z.t.Context(), lasting+waitTimeout)
	defer cancel()
	var consumers []*kgo.Client
	var owned []int
	for zone := range 3 {
		partitions := map[int32]kgo.Offset{}
		for p := zone * zonePartitions / 3; p < (zone+1)*zonePartitions/3; p++ {
			partitions[int32(p)] = kgo.NewOffset().AtStart()
		}
		consumer := z.client(int32(zone+1), kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{path: partitions}),
			kgo.FetchMaxWait(500*time.Millisecond))
		defer consumer.Close()
		defer producers[zone].Close()
		for read := 0; read < 3*len(partitions); read += consumer.PollFetches(ctx).NumRecords() {
			require.NoError(z.t, ctx.Err())
		}
		consumers, owned = append(consumers, consumer), append(owned, len(partitions))
	}
	const every = 3 * time.Second * zoneBatchBytes / zoneBytesPerSecond // between two batches of a producer
	rounds := int(lasting / every / zonePartitions)
	z.measure(r, func(zone int, start time.Time) {
		reader := kit.NewWorkers(z.t)
		reader.Go(func() {
			for left := 3 * rounds * owned[zone] * zoneBatchRecords; left > 0; {
				fetches := consumers[zone].PollFetches(ctx)
				require.NoError(z.t, fetches.Err())
				now := time.Since(start)
				fetches.EachRecord(func(record *kgo.Record) {
					if left--; left%zoneBatchRecords == 0 {
						r.delivered.add(now - time.Duration(binary.BigEndian.Uint64(record.Value)))
					}
				})
			}
		})
		var failed atomic.Pointer[error]
		for i := range rounds * zonePartitions {
			planned := time.Duration(i) * every
			kit.Pause(planned - time.Since(start))
			value := binary.BigEndian.AppendUint64(make([]byte, 0, zoneRecordBytes), uint64(planned))[:zoneRecordBytes]
			for n := range zoneBatchRecords {
				producers[zone].Produce(ctx, &kgo.Record{Partition: int32((i + 21*zone) % zonePartitions), Value: value},
					func(_ *kgo.Record, err error) {
						if err != nil {
							failed.Store(&err)
						} else if n == 0 {
							r.acknowledged.add(time.Since(start) - planned)
						}
					})
			}
		}
		require.NoError(z.t, producers[zone].Flush(ctx))
		require.Nil(z.t, failed.Load())
		reader.Wait()
	})
	return r
}

// flood writes to a new bucket topic as fast as each zone's producer can, without consumers.
func (z zones) flood(requestBytes int32, lasting time.Duration) *zoneRun {
	topic, r := fmt.Sprint("tuned-", requestBytes), new(zoneRun)
	z.cluster.CreateTopic(topic, zonePartitions, 3, kit.BucketTopic, untiered)
	producers := z.producers(r, topic, kgo.ProducerLinger(tunedLinger), kgo.BrokerMaxWriteBytes(requestBytes),
		kgo.MaxBufferedBytes(8*int(requestBytes)))
	value := make([]byte, zoneRecordBytes)
	z.measure(r, func(zone int, start time.Time) {
		defer producers[zone].Close()
		var failed atomic.Pointer[error]
		for i := 0; time.Since(start) < lasting; i++ {
			record := &kgo.Record{Partition: int32(i / zoneBatchRecords % zonePartitions), Value: value}
			producers[zone].Produce(z.t.Context(), record, func(_ *kgo.Record, err error) {
				if err != nil {
					failed.Store(&err)
				}
			})
		}
		require.NoError(z.t, producers[zone].Flush(z.t.Context()))
		require.Nil(z.t, failed.Load())
	})
	return r
}

func (r *zoneRun) report(b *testing.B) {
	written := float64(r.written.Load())
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(written/mib/r.took.Seconds(), "MiB/s")
	b.ReportMetric(written/mib/r.took.Seconds()/3, "MiB/s/broker")
	b.ReportMetric(written/1024/float64(r.batches.Load()), "KiB/batch")
	b.ReportMetric(r.cpu.Seconds()/(written/1e9), "CPU-s/GB")
	b.ReportMetric(r.crossedShare(), "crossed-B/B")
	b.ReportMetric(float64(r.ofClients)/written, "crossed-by-clients-B/B")
	b.ReportMetric(r.metered/written, "metered-B/B")
	b.ReportMetric(r.direct/written, "unbundled-B/B")
	r.request.report(b, "request")
	r.acknowledged.report(b, "produce")
	r.delivered.report(b, "end-to-end")
}

// reportBill scales the counts to a month at a rate, with the prices of docs/sizing.md.
func (r *zoneRun) reportBill(b *testing.B, bytesPerSecond, crossedShare float64) {
	const month, gib = 730 * 3600, 1 << 30
	seconds := float64(r.written.Load()) / bytesPerSecond
	puts, gets := float64(r.store.Requests-r.store.Gets)/seconds, float64(r.store.Gets)/seconds
	b.ReportMetric(puts, "PUT-or-LIST/s")
	b.ReportMetric(gets, "GET/s")
	b.ReportMetric((puts*5+gets*0.4)*month/1e6, "$-requests")
	b.ReportMetric(crossedShare*bytesPerSecond*month/gib*0.02, "$-between-zones")
}
