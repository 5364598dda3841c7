package cost

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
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

// copyFromKafka copies one topic of random records from Apache Kafka into a tiered broker: as an archive, and with
// MirrorMaker 2 and its defaults.
func copyFromKafka(b *testing.B) {
	mirrorMaker := kit.MirrorMaker(b)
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

	b.Run("Archive", func(b *testing.B) {
		target := startArchive(b)
		_, stderr, code := target.CLI("", "mirror", "create", "old", "--source", kafka.Addr, "--own-retention")
		require.Zero(b, code, stderr)
		measureCopy(b, target, records)
	})
	b.Run("MirrorMaker", func(b *testing.B) {
		target := startArchive(b)
		properties := filepath.Join(b.TempDir(), "mirror-maker.properties")
		require.NoError(
			b,
			os.WriteFile(properties, fmt.Appendf(nil, mirrorMakerProperties, kafka.Addr, target.Addr), 0o600),
		)
		// The tests' flags make Java start quickly and run slowly. These are the flags of MirrorMaker's script.
		arguments := mirrorMaker[slices.Index(mirrorMaker, "-cp"):]
		java := exec.CommandContext(b.Context(), kit.Tool(b, "java"),
			slices.Concat([]string{"-Xms256M", "-Xmx2G", "-XX:+UseG1GC"}, arguments, []string{properties})...)
		require.NoError(b, kit.StartChild(java))
		b.Cleanup(func() { _ = java.Wait() })
		measureCopy(b, target, records, java.Process.Pid)
	})
}

const mirrorMakerProperties = `clusters=kafka,strandline
kafka.bootstrap.servers=%s
strandline.bootstrap.servers=%s
kafka->strandline.enabled=true
topics=orders
tasks.max=4
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
sync.topic.acls.enabled=false
replication.factor=1
offset-syncs.topic.replication.factor=1
checkpoints.topic.replication.factor=1
heartbeats.topic.replication.factor=1
offset.storage.replication.factor=1
config.storage.replication.factor=1
status.storage.replication.factor=1
`

func startArchive(b *testing.B) *kit.Server {
	return kit.Start(b, map[string]string{"log.retention.hours": "8760", "remote.store.url": "file://" + b.TempDir()})
}

// measureCopy measures from the arrival of a quarter of the records, which warms Java, to that of the last one. The CPU
// time is that of the target and the Java processes, without their compilers.
func measureCopy(b *testing.B, target *kit.Server, records int64, java ...int) {
	cpu := func() time.Duration {
		return processCPU(b, target.Pid()) + processCPU(b, java...) - compilerCPU(b, java...)
	}
	observer := connectTo(b, target.Addr)
	early := awaitRecords(b, observer, records/4, "orders")
	require.Less(b, early, records*3/4, "raise -mirror.mb")
	began, cpuBefore := time.Now(), cpu()
	require.Equal(b, records, awaitRecords(b, observer, records, "orders"))
	mb := float64(records-early) * mirrorRecordBytes / 1e6
	b.ReportMetric(0, "ns/op")
	b.ReportMetric(mb/time.Since(began).Seconds(), "MB/s")
	b.ReportMetric((cpu()-cpuBefore).Seconds()/mb*1000, "CPU-s/GB")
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
