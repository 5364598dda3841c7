package cost

import (
	"flag"
	"math/rand/v2"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
)

var (
	mirrorMB         = flag.Int("mirror.mb", 2000, "megabytes that BenchmarkMirror/Copy copies")
	mirrorIdleTopics = flag.Int("mirror.topics", 100, "topics of 100 partitions in BenchmarkMirror/Idle")
)

const mirrorRecordBytes = 1000

// BenchmarkMirror measures a mirror into one broker.
//
//	make bench-mirror
func BenchmarkMirror(b *testing.B) {
	b.Run("Copy", copyFromKafka)
	b.Run("Idle", idleMirror)
}

// copyFromKafka copies one topic of random records from Apache Kafka. Measuring begins when
// the first record arrives. CPU time is that of the target.
func copyFromKafka(b *testing.B) {
	kafka := kit.NewKafka(b, b.TempDir(), "1G", nil)
	kafka.Start()
	client := connectTo(b, kafka.Addr)
	_, err := kadm.NewClient(client).CreateTopic(b.Context(), 8, 1, nil, "orders")
	require.NoError(b, err)
	records, random := int64(*mirrorMB)*1e6/mirrorRecordBytes, rand.NewChaCha8([32]byte{})
	produced := kgo.AbortingFirstErrPromise(client)
	for i := range records {
		value := make([]byte, mirrorRecordBytes)
		_, _ = random.Read(value)
		client.Produce(b.Context(), &kgo.Record{Topic: "orders", Partition: int32(i % 8), Value: value}, produced.Promise())
	}
	require.NoError(b, produced.Err())

	target := kit.Start(b, nil)
	observer := connectTo(b, target.Addr)
	_, stderr, code := target.CLI("", "mirror", "create", "old", "--source", kafka.Addr)
	require.Zero(b, code, stderr)
	early := awaitRecords(b, observer, 1, "orders")
	require.Less(b, early, records/2, "raise -mirror.mb")
	began, cpuBefore := time.Now(), processCPU(b, target.Pid())
	require.Equal(b, records, awaitRecords(b, observer, records, "orders"))
	mb := float64(records-early) * mirrorRecordBytes / 1e6
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(mb/time.Since(began).Seconds(), "MB/s")
	b.ReportMetric((processCPU(b, target.Pid())-cpuBefore).Seconds()/mb*1000, "CPU-s/GB")
}

// idleMirror reports the CPU use of a broker with idle mirror partitions, beside that of a broker with as many
// ordinary ones. The source is a third broker. Each partition has one record.
func idleMirror(b *testing.B) {
	b.Setenv("TMPDIR", "/dev/shm")
	source, ordinary, mirror := kit.Start(b, nil), kit.Start(b, nil), kit.Start(b, nil)
	topics := kit.Numbered("idle-", *mirrorIdleTopics)
	for _, s := range []*kit.Server{source, ordinary} {
		client := connectTo(b, s.Addr)
		var records []*kgo.Record
		for _, topic := range topics {
			_, err := kadm.NewClient(client).CreateTopic(b.Context(), idlePartitionsPerTopic, 1, nil, topic)
			require.NoError(b, err)
			for p := range int32(idlePartitionsPerTopic) {
				records = append(records, &kgo.Record{Topic: topic, Partition: p, Value: []byte("value")})
			}
		}
		require.NoError(b, client.ProduceSync(b.Context(), records...).FirstErr())
		client.Close()
	}
	_, stderr, code := mirror.CLI("", "mirror", "create", "old", "--source", source.Addr)
	require.Zero(b, code, stderr)
	awaitRecords(b, connectTo(b, mirror.Addr), int64(len(topics)*idlePartitionsPerTopic), topics...)
	kit.Pause(idleSettles)
	servers := map[string]*kit.Server{"source": source, "ordinary": ordinary, "mirror": mirror}
	before := map[string]time.Duration{}
	for name, s := range servers {
		before[name] = kit.ProcessOf(b, s.Pid()).CPU
	}
	kit.Pause(time.Minute)
	b.ReportMetric(0, "ns/op")
	for name, s := range servers {
		b.ReportMetric(100*(kit.ProcessOf(b, s.Pid()).CPU-before[name]).Minutes(), name+"-%core")
	}
}

func connectTo(b *testing.B, addr string) *kgo.Client {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()), kgo.MetadataMinAge(10*time.Millisecond))
	require.NoError(b, err)
	b.Cleanup(client.Close)
	return client
}

// awaitRecords waits until the topics hold at least the given number of records, and returns how many they hold.
func awaitRecords(b *testing.B, client *kgo.Client, atLeast int64, topics ...string) (count int64) {
	kit.Eventually(b, 10*time.Minute, "the records are copied", func() bool {
		ends, _ := kadm.NewClient(client).ListEndOffsets(b.Context(), topics...)
		count = 0
		ends.Each(func(o kadm.ListedOffset) { count += max(o.Offset, 0) })
		return count >= atLeast
	})
	return count
}
