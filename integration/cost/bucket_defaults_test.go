package cost

import (
	"fmt"
	"io"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

// This is the small example of docs/sizing.md.
const defaultsBytesPerSecond, defaultsPartitions = 10e6, 30

// BenchmarkBucketDefaults prices what a topic's settings save if the producers set only their zone.
//
//	make bench-bucket LOAD=Defaults
func BenchmarkBucketDefaults(b *testing.B) {
	const zstd = "compression.type=zstd"
	for _, client := range []string{"Java", "librdkafka"} {
		for _, keyed := range []bool{false, true} {
			lines := newEventLines(keyed)
			for _, topic := range []struct {
				name    string
				configs []string
			}{
				{"ordinary", []string{untiered}},
				{"zstd", []string{untiered, zstd}},
				{"bucket-zstd", []string{untiered, zstd, kit.BucketTopic}},
			} {
				b.Run(fmt.Sprintf("%s/keys=%t/%s", client, keyed, topic.name), func(b *testing.B) {
					z := startZones(b, nil)
					z.cluster.CreateTopic(topic.name, defaultsPartitions, 3, topic.configs...)
					z.produceWithDefaults(b, client, topic.name, lines)
				})
			}
		}
	}
}

func (z zones) produceWithDefaults(b *testing.B, client, topic string, lines eventLines) {
	const warmUp, lasting = 10 * time.Second, 12 * time.Second
	z.store.Reset(farStore)
	r, workers := new(zoneRun), kit.NewWorkers(b)
	for id := int32(1); id <= 3; id++ {
		input := z.startDefaultProducer(b, client, topic, kit.Zone(id))
		workers.Go(func() { lines.feed(input, defaultsBytesPerSecond/3) })
	}
	z.sampleDelivery(workers, r, topic)
	z.awaitOffset(topic, 1)
	kit.Pause(warmUp)

	// The logs give the rate, because a producer accepts records that it cannot send yet.
	before, began := z.countRecords(topic), time.Now()
	z.measure(r, func(int, time.Time) { kit.Pause(lasting) })
	r.measure.Store(false)
	written := float64(z.countRecords(topic)-before) * lines.recordBytes
	r.written.Store(int64(written))

	b.ReportMetric(0, "ns/op")
	b.ReportMetric(rate(int(written), time.Since(began)), "MB/s")
	b.ReportMetric(r.cpu.Seconds()/(written/1e9), "CPU-s/GB")
	b.ReportMetric(r.metered/written, "metered-B/B")
	r.delivered.report(b, "end-to-end")
	r.reportBill(b, defaultsBytesPerSecond, r.metered/written)
}

// startDefaultProducer returns the input of a producer, which takes a record on each line.
func (z zones) startDefaultProducer(b *testing.B, client, topic, zone string) io.Writer {
	brokers, id := strings.Join(z.cluster.Addrs(), ","), "zone="+zone
	if client == "Java" {
		return background(b, "java", append(kit.JavaClass(b, "testdata/ProduceLines.java"), brokers, topic, id)...)
	}
	return background(b, "kcat", "-P", "-b", brokers, "-t", topic, "-K", "\t", "-X", "client.id="+id)
}

// sampleDelivery reads three partitions until the benchmark ends, and notes the age of each record.
func (z zones) sampleDelivery(workers *kit.Workers, r *zoneRun, topic string) {
	start := kgo.NewOffset().AtStart()
	consumer := z.client(1, kgo.FetchMaxWait(500*time.Millisecond),
		kgo.ConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: start, 1: start, 2: start}}))
	ctx := z.t.Context()
	workers.Go(func() {
		for ctx.Err() == nil {
			consumer.PollFetches(ctx).EachRecord(func(record *kgo.Record) {
				if r.measure.Load() {
					r.delivered.add(time.Since(record.Timestamp))
				}
			})
		}
	})
}

func (z zones) countRecords(topic string) (count int64) {
	admin := kadm.NewClient(z.cluster.Client())
	defer admin.Close()
	ends, err := admin.ListEndOffsets(z.t.Context(), topic)
	require.NoError(z.t, err)
	require.NoError(z.t, ends.Error())
	ends.Each(func(end kadm.ListedOffset) { count += end.Offset })
	return count
}

// eventLines has far more JSON events than a batch, so that compression finds no repeats.
type eventLines struct {
	lines       [][]byte
	recordBytes float64 // the mean size of a key and its value
}

func newEventLines(keyed bool) eventLines {
	const count = 300_000
	var e eventLines
	random, now := rand.New(rand.NewPCG(1, 1)), time.Now().UnixMilli()
	for range count {
		line := jsonEvent(random, now)
		bytes := len(line)
		if keyed {
			key := fmt.Sprint("user-", random.IntN(1_000_000))
			bytes += len(key)
			line = append([]byte(key+"\t"), line...)
		}
		e.lines = append(e.lines, append(line, '\n'))
		e.recordBytes += float64(bytes) / count
	}
	return e
}

// feed writes lines at a steady rate until the producer ends. It does not make up for more than 100 ms of delay.
func (e eventLines) feed(producer io.Writer, bytesPerSecond float64) {
	each := time.Duration(e.recordBytes / bytesPerSecond * float64(time.Second))
	var chunk []byte
	due, next := time.Now(), 0
	for range time.Tick(2 * time.Millisecond) {
		now := time.Now()
		due = now.Add(max(due.Sub(now), -100*time.Millisecond))
		for chunk = chunk[:0]; due.Before(now); due = due.Add(each) {
			chunk = append(chunk, e.lines[next%len(e.lines)]...)
			next++
		}
		if _, err := producer.Write(chunk); err != nil {
			return
		}
	}
}
