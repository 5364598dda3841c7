package age

import (
	"flag"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"strandline/integration/kit"
	"strandline/integration/kit/distant"
)

var youngHours = flag.Int("hours", 3000, "the lower of the two ages, in hourly uploads of each partition")

const (
	patience            = 10 * time.Minute
	measuredUploads     = 10
	hoursPerQuietUpload = 10
)

func TestMain(m *testing.M) { kit.Main(m) }

func BenchmarkAge(b *testing.B) {
	var results []result
	for _, hours := range []int{*youngHours, 10 * *youngHours} {
		b.Run(fmt.Sprint(hours, "-hours"), func(b *testing.B) { results = append(results, measureAge(b, hours)) })
	}
	if len(results) == 2 {
		require.NoError(b, printComparison(os.Stdout, results[0], results[1]))
	}
}

// agedCluster is a lone broker with an aged bucket, and the figures so far.
type agedCluster struct {
	result
	b      *testing.B
	bucket bucket
	broker *kit.Server
}

func measureAge(b *testing.B, hours int) result {
	a := &agedCluster{result: result{hours: hours}, b: b, bucket: newBucket(b, oldPartitions, hours, randomID)}
	set := a.bucket.Properties()
	set["remote.manifest.interval.ms"] = "2000"
	a.broker = kit.Start(b, set)

	a.measureCommand("recover", a.broker, "tier", "recover", "--execute", "--accept-loss") // the bucket has no snapshot
	a.run("tier", "resume")
	a.restart()
	a.metadataBytes = kit.FileBytes(b, filepath.Join(a.broker.Dir, "metadata", "state"), ".sst")
	listed := a.measureCommand("ls", a.broker, "tier", "ls", oldTopic, "-o", "json")
	require.Equal(b, oldPartitions*hours, strings.Count(listed, "\n"))
	a.restart()
	a.measureCommand("verify", a.broker, "tier", "verify", "--rate", "0")
	a.measureAttachAndUploads()
	a.measureMove()
	a.measureUndelete()
	a.measureTrim()
	a.measureQuietReplica()
	return a.result
}

func (a *agedCluster) newCost(operation string) *cost {
	c := &cost{operation: operation}
	a.costs = append(a.costs, c)
	return c
}

// measure adds what a broker and the store do during work to c.
func (a *agedCluster) measure(c *cost, broker *kit.Server, work func()) {
	a.bucket.Reset(distant.Link{})
	before := kit.ProcessOf(a.b, broker.Pid())
	work()
	after := kit.ProcessOf(a.b, broker.Pid())
	counts := a.bucket.Counts()
	c.cpu += after.CPU - before.CPU
	c.brokerPeak = after.PeakResidentBytes
	c.requests += counts.Requests
	c.listed += counts.Listed
	c.downloaded += counts.Downloaded
}

func (a *agedCluster) measureCommand(operation string, broker *kit.Server, args ...string) (out string) {
	c := a.newCost(operation)
	a.measure(c, broker, func() { out = c.runCommand(a.b, against(broker, args...)...) })
	return out
}

func against(broker *kit.Server, args ...string) []string {
	return append(args, "-b", broker.Addr, "--timeout", patience.String())
}

// run runs a command whose own cost does not count.
func (a *agedCluster) run(args ...string) string {
	return new(cost).runCommand(a.b, against(a.broker, args...)...)
}

// restart gives the next operation a new process, which has already written its first manifests.
func (a *agedCluster) restart() {
	a.broker.Restart(false)
	a.run("tier", "flush")
}

func (a *agedCluster) client(broker *kit.Server) *kgo.Client {
	client, err := kgo.NewClient(
		kgo.SeedBrokers(broker.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0))
	require.NoError(a.b, err)
	return client
}

// upload writes one record for each of the last hours to a topic's first partition, and waits for the manifest.
// It returns the end offset.
func (a *agedCluster) upload(topic string, hours int) (end int64) {
	producer := a.client(a.broker)
	defer producer.Close()
	for left := hours - 1; left >= 0; left-- {
		r := &kgo.Record{Topic: topic, Value: []byte("new"), Timestamp: hoursAgo(left)}
		require.NoError(a.b, producer.ProduceSync(a.b.Context(), r).FirstErr())
		end = r.Offset + 1
	}
	a.run("tier", "flush")
	return end
}

func (a *agedCluster) awaitEnd(broker *kit.Server, end int64) {
	admin := kadm.NewClient(a.client(broker))
	defer admin.Close()
	kit.Eventually(a.b, patience, "the follower has the upload", func() bool {
		ends, err := admin.ListEndOffsets(a.b.Context(), oldTopic)
		return err == nil && ends[oldTopic][0].Offset == end
	})
}

func (a *agedCluster) measureAttachAndUploads() {
	a.restart()
	set := a.bucket.Properties()
	set["remote.attach.url"] = set["remote.store.url"]
	set["remote.attach.interval.ms"] = "100"
	delete(set, "remote.store.url")
	follower := kit.Start(a.b, set)
	defer follower.Kill()
	a.measureCommand("attach", follower, "tier", "attach", "--execute")
	follower.Restart(false)
	a.awaitEnd(follower, a.upload(oldTopic, 1)) // the first after a start may read everything

	uploading := a.newCost(fmt.Sprint(measuredUploads, " uploads"))
	following := a.newCost("following them")
	for range measuredUploads {
		var end int64
		follower.Freeze() // the store cannot tell the two brokers' requests apart
		a.measure(uploading, a.broker, func() { end = a.upload(oldTopic, 1) })
		a.measure(following, follower, func() {
			follower.Signal(syscall.SIGCONT)
			a.awaitEnd(follower, end)
		})
	}
}

func (a *agedCluster) measureMove() {
	a.restart()
	args := []string{"tier", "move", "s3://" + distant.Bucket + "/moved"}
	for key, value := range a.bucket.Properties() {
		args = append(args, "--set", key+"="+value)
	}
	c := a.newCost("move")
	a.measure(c, a.broker, func() { c.runCommand(a.b, args...) })
	require.Equal(a.b, a.bucket.segments("tier/"), a.bucket.segments("moved/"))
}

func (a *agedCluster) measureUndelete() {
	a.broker.Set("remote.recovery.window.ms", "3600000")
	a.restart()
	a.run("topic", "create", "small")
	a.upload("small", 1)
	a.run("topic", "delete", "small")
	a.measureCommand("undelete a small topic", a.broker, "tier", "recover", "--topic", "small", "--execute")
	require.Equal(a.b, "new\n", a.run("consume", "small", "--count", "1"))
	a.run("tier", "resume")
	a.broker.Set("remote.recovery.window.ms", "0")
}

// measureTrim removes all the old records, and waits until their objects are deleted.
func (a *agedCluster) measureTrim() {
	a.broker.Set("remote.object.delete.delay.ms", "1000")
	a.broker.Set("remote.log.manager.task.interval.ms", "300")
	a.broker.Set("log.initial.task.delay.ms", "300")
	a.restart()
	kept := a.bucket.segments("tier/") - oldPartitions*a.hours
	c := a.newCost("trim")
	a.measure(c, a.broker, func() {
		c.runCommand(a.b, against(a.broker, "topic", "trim", oldTopic, "--before", fmt.Sprint(a.hours), "--execute")...)
		pace := time.Tick(500 * time.Millisecond) // counting takes CPU time from the broker
		kit.Eventually(a.b, patience, "the objects are deleted", func() bool {
			<-pace
			return a.bucket.segments("tier/") <= kept
		})
	})
}

// measureQuietReplica seals one segment for each record, because their timestamps are more than segment.ms apart.
func (a *agedCluster) measureQuietReplica() {
	a.broker.Set("log.retention.check.interval.ms", "300")
	a.broker.Set("log.segment.delete.delay.ms", "300")
	a.restart()
	a.run("topic", "create", "quiet", "--config", "retention.ms=-1", "--config", "segment.ms=1800000")
	a.measure(a.newCost("quiet replica"), a.broker, func() {
		a.upload("quiet", a.hours/hoursPerQuietUpload)
		pace := time.Tick(3 * time.Second)
		kit.Eventually(a.b, patience, "local retention has removed what it will", func() bool {
			<-pace
			before := a.replicaFiles
			a.replicaFiles = len(kit.Files(a.b, filepath.Join(a.broker.Dir, "logs", "quiet-0"), ""))
			return a.replicaFiles == before
		})
	})
	require.Positive(a.b, a.replicaFiles)
}
