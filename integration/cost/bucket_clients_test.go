package cost

import (
	"bytes"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"

	"strandline/integration/kit"
)

const clientRecords = 60_000

// BenchmarkBucketClients has real clients write 60 MB to one partition: of an ordinary topic,
// of a bucket topic, and of a bucket topic with the settings of docs/bucket-topics.md.
//
//	make bench-bucket
func BenchmarkBucketClients(b *testing.B) {
	z := startZones(b, nil)
	z.store.Reset(farStore)
	brokers := strings.Join(z.cluster.Addrs(), ",")
	input := fileOf(b, strings.Repeat(strings.Repeat("x", zoneRecordBytes)+"\n", clientRecords))
	source := kit.Start(b, nil)
	// Each function starts a client with these producer settings.
	for _, client := range []struct {
		name  string
		start func(b *testing.B, topic string, settings []string)
	}{
		{"Java", func(b *testing.B, topic string, settings []string) {
			workers := kit.NewWorkers(b)
			b.Cleanup(workers.Wait)
			workers.Go(func() {
				kit.KafkaTool(b, "\n", "org.apache.kafka.tools.ProducerPerformance", "--topic", topic,
					"--num-records", fmt.Sprint(clientRecords),
					"--record-size", fmt.Sprint(zoneRecordBytes), "--throughput", "-1",
					"--command-config", fileOf(b, "bootstrap.servers="+brokers, prefixed("", settings)))
			})
		}},
		{"Connect", func(b *testing.B, topic string, settings []string) {
			const converter = "converter=org.apache.kafka.connect.storage.StringConverter"
			java := kit.KafkaConnect(b)
			background(b, "java", append(java[:len(java)-1], "org.apache.kafka.connect.cli.ConnectStandalone",
				fileOf(b, "bootstrap.servers="+brokers, "listeners=http://"+kit.FreeAddr(b), "key."+converter,
					"value."+converter,
					"plugin.discovery=service_load", "offset.storage.file.filename="+filepath.Join(b.TempDir(), "offsets")),
				fileOf(b, "name=file", "connector.class=FileStreamSource", "file="+input, "topic="+topic,
					prefixed("producer.override.", settings)))...)
		}},
		{"MirrorMaker", func(b *testing.B, topic string, settings []string) {
			_, stderr, code := kit.Kcat(b, "", "-P", "-b", source.Addr, "-t", topic, "-l", input)
			require.Zero(b, code, stderr)
			// The source is named like the topic, so each run has its own internal topics.
			background(b, "java",
				append(kit.MirrorMaker(b), fileOf(b, "clusters=target,"+topic, topic+".bootstrap.servers="+source.Addr,
					"target.bootstrap.servers="+brokers, topic+"->target.enabled=true", "topics="+topic,
					"offset-syncs.topic.location=target",
					"replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy",
					"plugin.discovery=service_load",
					"emit.heartbeats.enabled=false", "sync.topic.configs.enabled=false",
					prefixed("target.producer.", settings)))...)
		}},
		{"librdkafka", func(b *testing.B, topic string, settings []string) {
			background(b, "kcat", "-P", "-b", brokers, "-t", topic, "-F", fileOf(b, prefixed("", settings)), "-l", input)
		}},
		{"librdkafka-idempotent", func(b *testing.B, topic string, settings []string) {
			background(b, "kcat", "-P", "-b", brokers, "-t", topic,
				"-F", fileOf(b, "enable.idempotence=true", prefixed("", settings)), "-l", input)
		}},
	} {
		ordinary := 0.0
		for _, run := range [][]string{
			{"ordinary", "direct"}, {"default", "bucket"}, {"tuned", "bucket", "batch.size=1000000", "linger.ms=100"},
		} {
			b.Run(client.name+"/"+run[0], func(b *testing.B) {
				topic := client.name + run[0]
				z.cluster.CreateTopic(topic, 1, 3, "write.path="+run[1], untiered)
				before, follower := z.totals(), z.cluster.Leader(topic, 0)%3+1
				client.start(b, topic, append(run[2:], "client.id=zone="+kit.Zone(follower)))
				began := z.in(b).awaitOffset(topic, 1)
				rate := clientRecords * zoneRecordBytes / 1e6 / z.in(b).awaitOffset(topic, clientRecords).Sub(began).Seconds()
				b.ReportMetric(0, "ns/op")
				b.ReportMetric(rate, "MB/s")
				if run[1] == "direct" {
					ordinary = rate
					return
				}
				b.ReportMetric(rate/ordinary, "of-ordinary")
				b.ReportMetric((z.totals().direct-before.direct)/(clientRecords*zoneRecordBytes), "unbundled-B/B")
			})
		}
	}
}

// awaitOffset returns when a topic's only partition reached an end offset.
func (z zones) awaitOffset(topic string, offset int64) time.Time {
	admin := kadm.NewClient(z.cluster.Client())
	defer admin.Close()
	kit.Eventually(z.t, 3*time.Minute, "the records arrive", func() bool {
		ends, _ := admin.ListEndOffsets(z.t.Context(), topic)
		return ends[topic][0].Offset >= offset
	})
	return time.Now()
}

func prefixed(prefix string, settings []string) string {
	return prefix + strings.Join(settings, "\n"+prefix) + "\n"
}

func fileOf(b *testing.B, lines ...string) string {
	path := filepath.Join(b.TempDir(), "file")
	require.NoError(b, os.WriteFile(path, []byte(strings.Join(lines, "\n")), 0o600))
	return path
}

// background runs a tool until the benchmark ends, and returns its standard input.
func background(b *testing.B, tool string, args ...string) io.Writer {
	var output bytes.Buffer
	cmd := exec.Command(kit.Tool(b, tool), args...)
	cmd.Stdout, cmd.Stderr = &output, &output
	input, err := cmd.StdinPipe()
	require.NoError(b, err)
	require.NoError(b, kit.StartChild(cmd))
	b.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
		if b.Failed() {
			b.Log(output.String())
		}
	})
	return input
}
