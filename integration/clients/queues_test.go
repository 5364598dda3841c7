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

// Each client works off a bucket topic in the zone of a follower.
func TestShareConsumersOfEveryClient(t *testing.T) {
	t.Parallel()
	c := kit.StartZones(t, quickQueues)
	jobs := []string{"accept 0", "release 1", "reject 2", "accept 3", "accept 4"}
	want := []string{
		"accept 0 #1", "release 1 #1", "reject 2 #1", "accept 3 #1", "accept 4 #1", "release 1 #2", "release 1 #3",
	}
	heard := func(worker *kit.Talk) (got []string) {
		for line := worker.Hear(time.Minute); line != "closed"; line = worker.Hear(time.Minute) {
			got = append(got, line)
		}
		return got
	}
	for name, work := range map[string]func(t *testing.T, args ...string) []string{
		"java": func(t *testing.T, args ...string) []string {
			return heard(kit.JavaClient(t, "testdata/Worker.java", args...))
		},
		"librdkafka": func(t *testing.T, args ...string) []string {
			return heard(kit.PythonProgram(t, "testdata/worker.py", args...))
		},
		"franz-go": func(t *testing.T, args ...string) (got []string) {
			client := c.Client(kgo.ShareGroup(args[1]), kgo.ConsumeTopics(args[1]), kgo.ClientID(args[2]))
			defer client.Close()
			soon, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			for len(got) < len(want) {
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
		},
	} {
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
				work(t, c.Node(leader).Addr, name, "zone="+kit.Zone(follower), fmt.Sprint(len(want))))
			c.RequireServedBy(name, follower)
			require.ElementsMatch(t, []string{"reject 2", "release 1"}, c.Read("dlq."+name, 0, 2))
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
