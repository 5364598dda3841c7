package clients

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"strandline/integration/kit"
)

// quickQueues lets a member learn of its partitions soon.
var quickQueues = map[string]string{
	"group.share.min.heartbeat.interval.ms": "200",
	"group.share.heartbeat.interval.ms":     "200",
}

func setShareGroup(t *testing.T, addr, group string, settings ...string) {
	t.Helper()
	resource := kmsg.IncrementalAlterConfigsRequestResource{ResourceType: 32, ResourceName: group}
	for _, s := range append(settings, "share.auto.offset.reset=earliest") {
		key, value, _ := strings.Cut(s, "=")
		resource.Configs = append(resource.Configs,
			kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value})
	}
	resp := kit.Dial(t, addr).Call(&kmsg.IncrementalAlterConfigsRequest{
		Version:   1,
		Resources: []kmsg.IncrementalAlterConfigsRequestResource{resource},
	})
	require.Zero(t, resp.(*kmsg.IncrementalAlterConfigsResponse).Resources[0].ErrorCode)
}

// shareWorker does as each record's value says, and returns the values with their delivery counts. The topic and the
// group have the same name.
type shareWorker func(t *testing.T, addr, name, clientID string, deliveries int) []string

// shareWorkers returns a worker of each client. Java's and franz-go's lock three records at a time.
func shareWorkers() map[string]shareWorker {
	heard := func(worker *kit.Talk) (got []string) {
		for line := worker.Hear(time.Minute); line != "closed"; line = worker.Hear(time.Minute) {
			got = append(got, line)
		}
		return got
	}
	return map[string]shareWorker{
		"java": func(t *testing.T, addr, name, clientID string, deliveries int) []string {
			return heard(kit.JavaClient(t, "testdata/Worker.java", addr, name, clientID, fmt.Sprint(deliveries)))
		},
		"librdkafka": func(t *testing.T, addr, name, clientID string, deliveries int) []string {
			return heard(kit.PythonProgram(t, "testdata/worker.py", addr, name, clientID, fmt.Sprint(deliveries)))
		},
		"franz-go": franzShareWorker,
	}
}

func franzShareWorker(t *testing.T, addr, name, clientID string, deliveries int) (got []string) {
	client, err := kgo.NewClient(kgo.SeedBrokers(addr), kgo.ShareGroup(name), kgo.ConsumeTopics(name),
		kgo.ClientID(clientID), kgo.ShareMaxRecords(3), kgo.ShareMaxRecordsStrict())
	require.NoError(t, err)
	defer client.Close()
	soon, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	for len(got) < deliveries {
		fetches := client.PollFetches(soon)
		require.NoError(t, fetches.Err())
		for r := range fetches.RecordsAll() {
			r.Ack(map[string]kgo.AckStatus{
				"accept":  kgo.AckAccept,
				"release": kgo.AckRelease,
				"reject":  kgo.AckReject,
			}[strings.Fields(string(r.Value))[0]])
			got = append(got, fmt.Sprintf("%s #%d", r.Value, r.DeliveryCount()))
		}
		require.NoError(t, client.FlushAcks(soon))
	}
	return got
}

// Each client works off a bucket topic in the zone of a follower.
func TestShareConsumersOfEveryClient(t *testing.T) {
	t.Parallel()
	c := kit.StartZones(t, quickQueues)
	jobs := []string{"accept 0", "release 1", "reject 2", "accept 3", "accept 4"}
	want := []string{
		"accept 0 #1", "release 1 #1", "reject 2 #1", "accept 3 #1", "accept 4 #1", "release 1 #2", "release 1 #3",
	}
	for name, work := range shareWorkers() {
		t.Run(name, func(t *testing.T) {
			c.CreateTopic(name, 1, 3, kit.BucketTopic)
			c.CreateTopic("dlq."+name, 1, 3, kit.BucketTopic, "errors.deadletterqueue.group.enable=true")
			leader := c.Leader(name, 0)
			follower := leader%3 + 1
			setShareGroup(t, c.Node(leader).Addr, name,
				"share.delivery.count.limit=3", "errors.deadletterqueue.topic.name=dlq."+name,
				"errors.deadletterqueue.copy.record.enable=true")
			c.Write(name, 0, jobs...)
			require.ElementsMatch(t, want,
				work(t, c.Node(leader).Addr, name, "zone="+kit.Zone(follower), len(want)))
			c.RequireServedBy(name, follower)
			require.ElementsMatch(t, []string{"reject 2", "release 1"}, c.Read("dlq."+name, 0, 2))
		})
	}
}

// A worker gets a few records of a large batch without the others. librdkafka locks whole batches, so it gets that
// only for the records that it has released.
func TestWorkersGetOnlyTheirLockedRecords(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, quickQueues)
	for name, work := range shareWorkers() {
		t.Run(name, func(t *testing.T) {
			setShareGroup(t, s.Addr, name, "share.delivery.count.limit=3", "share.isolation.level=read_committed")
			var want []string
			var written int
			write := func(label string, client *kgo.Client) {
				var records []*kgo.Record
				for i := range 40 {
					value, deliveries := fmt.Sprintf("accept %s %01000d", label, i), 1
					if i == 20 {
						value, deliveries = "release "+label, 3
					}
					records = append(records, kgo.StringRecord(value))
					if label == "aborted" {
						continue
					}
					written += len(value)
					for n := range deliveries {
						want = append(want, fmt.Sprintf("%s #%d", value, n+1))
					}
				}
				require.NoError(t, client.ProduceSync(t.Context(), records...).FirstErr())
			}
			connect := func(opts ...kgo.Opt) *kgo.Client {
				client, err := kgo.NewClient(append(opts, kgo.SeedBrokers(s.Addr), kgo.DefaultProduceTopic(name),
					kgo.AllowAutoTopicCreation(), kgo.ProducerBatchCompression(kgo.NoCompression()))...)
				require.NoError(t, err)
				t.Cleanup(client.Close)
				return client
			}
			write("plain", connect())
			transactional := connect(kgo.TransactionalID(name))
			for _, label := range []string{"aborted", "committed"} {
				require.NoError(t, transactional.BeginTransaction())
				write(label, transactional)
				require.NoError(t, transactional.EndTransaction(t.Context(), label == "committed"))
			}
			before := s.Metric("strandline_fetch_bytes_total")
			require.ElementsMatch(t, want, work(t, s.Addr, name, "worker", len(want)))
			sent := s.Metric("strandline_fetch_bytes_total") - before
			require.InEpsilon(t, written, sent, 0.25, "whole batches would be at least three times as much")
		})
	}
}

func TestKafkaShareConsumerTools(t *testing.T) {
	t.Parallel()
	s := kit.Start(t, quickQueues)
	lines := strings.Join(kit.Numbered("job", 5000), "\n") + "\n"
	runKcat(t, s, lines, "-P", "-t", "jobs", "-p", "0", "-z", "lz4", "-X", "batch.num.messages=100")
	setShareGroup(t, s.Addr, "console")
	setShareGroup(t, s.Addr, "perf")
	require.Equal(t, lines, tool(t, s, "", "consumer.ConsoleShareConsumer", "--topic", "jobs", "--group", "console",
		"--max-messages", "5000", "--timeout-ms", "60000"))
	require.Contains(t, tool(t, s, "", "ShareConsumerPerformance", "--topic", "jobs", "--group", "perf",
		"--num-records", "5000", "--threads", "2", "--timeout", "60000"), ", 5000,")
}
